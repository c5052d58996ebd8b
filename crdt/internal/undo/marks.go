package undo

import (
	"maps"
	"slices"
	"unicode"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/anchor"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/richtext"
	"github.com/p2pnode/p2pnode/crdt/internal/sequence"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
	"github.com/p2pnode/p2pnode/internal/base/marks"
)

// revertMarks replaces an undo's edits of marks by those of whole maps, which follow any copies. The Tx takes no further edits.
func (r *reverting) revertMarks(tx *edit.Tx) {
	fixed := edit.NewTx(r.doc)
	r.revertMarksBelow(tx, fixed, nil)
	tx.Edits = slices.DeleteFunc(tx.Edits, func(e edit.Edit) bool {
		return e.Target.Name.HoldsMarks() || e.Target.Parent.Known().Name.HoldsMarks()
	})
	tx.Edits = append(tx.Edits, fixed.Edits...)
	r.Fail(fixed.Err)
}

func (r *reverting) revertMarksBelow(tx, fixed *edit.Tx, parent *edit.Path) {
	children := tx.Children(parent)
	for _, n := range slices.SortedFunc(maps.Keys(children), state.Name.Compare) {
		text, marked := n.MarkedText()
		if n.Kind == commit.Text && children[state.MarksName(n.Key)] == nil {
			text = n
			marked = r.texts.HadMarks(tx.Find(children[n]))
		}
		if marked {
			richtext.Write(fixed, fixed.ImportPath(parent), state.MarksName(text.Key), r.marksAfter(tx, tx.Path(parent, text))...)
		} else if n.Kind == commit.Map {
			r.revertMarksBelow(tx, fixed, children[n])
		}
	}
}

func (r *reverting) marksAfter(tx *edit.Tx, p *edit.Path) []anchor.Write {
	h := r.doc.History
	o := tx.Find(p)
	if o == nil {
		return nil
	}

	// Compute the ideal history, in which the undone commits were never made, and how its text differs from the present
	// one.
	at := append(o.Parent.Names(), state.MarksName(p.Name.Key))
	ideal, idealRegisters := r.marksUnder(o, r.Judge, r.First)
	idealRegisters = r.withoutMovedMarks(at, idealRegisters)
	if r.isInPlace(o) {
		return anchor.Restore(richtext.Registers(h, o.Marks()), idealRegisters)
	}
	letters := state.TextElements(ideal, o)
	hunks, err := letters.Hunks()
	r.Fail(err)
	x, err := r.texts.Index(o)
	r.Fail(err)

	// Collect the undo's operations on the text. Clearing it counts as deleting all of it.
	t := o.Content.(*state.Text)
	ops := tx.Ops(p)
	if p.Cleared {
		ops = slices.Insert(ops, 0, commit.Op{Code: commit.OpDelete, Count: t.Len()})
	}

	idealText := letters.Earlier(hunks)
	undos := slices.DeleteFunc(slices.Clone(r.Judge.Void(r.Version)), func(n int) bool { return len(h.Undos[n]) == 0 })

	return x.Undo(anchor.Undo{
		Text:           t.String(),
		Registers:      richtext.Registers(h, o.Marks()),
		Losers:         richtext.Losers(h, o.Marks()),
		Ops:            ops,
		Runs:           runsOf(hunks, t.Len()),
		Version:        r.Version,
		Ideal:          r.Judge,
		IdealText:      string(idealText),
		IdealRegisters: idealRegisters,
		SawUndo: func(n int) bool {
			return slices.ContainsFunc(undos, func(undo int) bool { return h.Graph.Contains([]int{n}, undo) })
		},
		IsUndo:       func(n int) bool { return n >= r.First && len(h.Undos[n]) > 0 },
		IsCorrection: r.doc.IsUpkeep,
	})
}

// runsOf returns the runs that lead from an earlier text to the present one, of this length.
func runsOf(hunks []state.Hunk[rune], length int) (runs []sequence.Run) {
	pos := 0
	for _, k := range hunks {
		runs = append(runs, sequence.Run{N: k.Pos - pos, Is: true, Was: true}, sequence.Run{N: k.N, Is: true}, sequence.Run{N: len(k.Back), Was: true})
		pos = k.End()
	}
	return append(runs, sequence.Run{N: length - pos, Is: true, Was: true})
}

// marksUnder returns the registers that a text's map of marks would have in another history.
func (r *reverting) marksUnder(o *state.Object, judge sequence.Judge, first int) (*state.Rollback, []anchor.Register) {
	at := append(o.Parent.Names(), state.MarksName(o.Name.Key))
	other := r.doc.Rollback(r.Version, first)
	other.Judge = judge
	*other.Touched.Reach(at) = state.WriteSet{Edited: true, Cleared: true, Made: true}
	r.Fail(other.Find())
	return other, richtext.Registers(r.doc.History, other.Root.Descend(at))
}

// embedNames returns a function that tells the embeds of a text apart in a transition, where the copy of one must be
// matched with its original. It gives each a value beyond all code points.
func (r *reverting) embedNames(o *state.Object) func(c rune, at anchor.Locus) rune {
	var ids map[anchor.Locus]string
	values := make(map[string]rune)
	return func(c rune, at anchor.Locus) rune {
		if c != marks.EmbedRune {
			return c
		}
		if ids == nil {
			x, err := r.texts.Index(o)
			r.Fail(err)
			h := r.doc.History
			_, before := r.marksUnder(o, r.transition.from, r.transition.first)
			ids = x.Embeds(slices.Concat(before, richtext.Registers(h, o.Marks()), richtext.Losers(h, o.Marks())))
		}

		id := ids[at]
		if values[id] == 0 {
			values[id] = unicode.MaxRune + 1 + rune(len(values))
		}
		return values[id]
	}
}

// withoutMovedMarks drops the marks of undone edits that a repair has moved, and so has written as its own.
func (r *reverting) withoutMovedMarks(at []state.Name, registers []anchor.Register) []anchor.Register {
	isMoved := func(m anchor.Register) bool { return m.Value != "" && marker.IsRepair(r.markerOf(m.Commit)) }
	if !slices.ContainsFunc(registers, isMoved) {
		return registers
	}

	undone := make(map[string]bool)
	for _, n := range r.Judge.Void(r.Version) {
		if len(r.doc.History.Undos[n]) > 0 || r.doc.Rules.IsVoid(r.Version, n) {
			continue
		}
		for path, op := range r.Edits(n) {
			if op.Code == commit.OpSet && slices.Equal(path[:len(path)-1], at) {
				undone[path[len(at)].Key] = true
			}
		}
	}
	return slices.DeleteFunc(registers, func(m anchor.Register) bool { return isMoved(m) && undone[m.ID] })
}

// markerOf returns the marker of a commit. One that cannot be read fails the undo.
func (r *reverting) markerOf(n int) string {
	found, err := r.doc.Marker(n)
	r.Fail(err)
	return found
}
