package crdt

import (
	"maps"
	"slices"
	"unicode"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/anchor"
	"github.com/p2pnode/p2pnode/crdt/internal/repair"
	"github.com/p2pnode/p2pnode/crdt/sequence"
	"github.com/p2pnode/p2pnode/internal/base/marks"
)

// SetEditor names the source of the edits, for an author that has several with undo histories of their own. An undo of one
// then leaves the formats of text that another has typed. The name is stored with each format, so it should be short.
func (tx *Tx) SetEditor(name string) {
	if !tx.detached() {
		tx.editor = name
	}
}

// FormatAt is SpliceAt, and also writes the difference between two sets of marks of the version after the splices. It
// must be the text's last edit in a Tx of [Doc.Transact].
func (t Text) FormatAt(version []commit.ID, old, new Marks, splices ...Splice) {
	if t.tx.detached() {
		return
	}
	r := t.tx.rebase(t.at, version)
	typed := t.endLine(r, splices, new)
	t.splice(r, typed)

	h := t.tx.doc.history
	at := marksName(t.at.name.key)
	slices.Reverse(r.after)
	e := anchor.Edit{
		Old:     old,
		New:     new,
		Runs:    append(r.before, r.after...),
		Splices: movesOf(typed),
		Author:  t.tx.doc.author,
		Editor:  t.tx.editor,
		Heads:   h.named(h.tips()),
	}
	e.Exists = func(id string) bool { return t.tx.holds(t.tx.path(t.at.parent, at), name{id, commit.Register}) }
	t.tx.writeMarks(t.at.parent, at, e.Writes()...)
}

func movesOf(splices []Splice) []marks.Splice {
	moves := make([]marks.Splice, len(splices))
	for i, s := range splices {
		moves[i] = marks.Splice{Pos: s.Pos, Old: utf8.RuneCountInString(s.Old), New: utf8.RuneCountInString(s.New)}
	}
	return moves
}

// endLine makes the splice, if any, that gives the text's last line a "\n" to hold its format, and returns the others.
// Members may do that concurrently for one line, so the "\n" is a migration. The other splices keep their positions: the
// earlier ones lie before it.
func (t Text) endLine(r *rebase, splices []Splice, formats Marks) []Splice {
	i := formattedLineEnd(r.length, splices, formats)
	isNew := t.at.cleared || (t.at.length == 0 && !t.tx.find(t.at).isThere())
	if i < 0 || isNew || t.tx.mark != "" || t.tx.err != nil {
		return splices
	}

	// The runs are reversed. The text that has been added at the end since the version comes first.
	text := []rune(t.String())
	added := 0
	known := r.after
	for len(known) > 0 && !known[0].Was {
		added += known[0].N
		known = known[1:]
	}
	end := len(text) - added
	if len(known) > 0 && known[0].N > 0 && (!known[0].Is || text[end-1] == '\n') {
		return splices // the splice begins another line
	}

	// Use the first "\n" in the added text, and insert one only if there is none.
	before := slices.Index(text[end:], '\n')
	if before < 0 {
		before = added
		added++
		t.tx.mark = repair.LineEndMark
		t.tx.insert(t.at, len(text), 1, []byte{'\n'})
		t.tx.mark = ""
	}

	// From now on that "\n" counts as part of the version, so the splice is no longer needed.
	runs := []sequence.Run{{N: added - before - 1, Is: true}, {N: 1, Is: true, Was: true}, {N: before, Is: true}}
	r.after = slices.DeleteFunc(append(runs, known...), func(run sequence.Run) bool { return run.N == 0 })
	r.length++
	return slices.Delete(slices.Clone(splices), i, i+1)
}

// formattedLineEnd returns the index of the first splice that appends a "\n" to a text of this length, if that gets a mark
// of its own, or else -1.
func formattedLineEnd(length int, splices []Splice, formats Marks) int {
	moves := movesOf(splices)
	for i, s := range moves {
		if s.Old > 0 && s.Pos+s.Old == length {
			break // the "\n" belongs before the deleted end, to which marks may stick
		}
		if s.Pos != length || splices[i].New != "\n" {
			length += s.New - s.Old
			continue
		}
		at := marks.Of([]marks.Mark{marks.New(new(marks.Style), s.Pos, s.Pos+1)}).Moved(moves[i+1:]...).All()[0]
		isOnIt := func(m marks.Mark) bool { return m.Start == at.Start && m.End == at.End && m.Value != "" }
		if !at.IsEmpty() && slices.ContainsFunc(formats.Touching(at.Start.Pos, at.End.Pos), isOnIt) {
			return i
		}
		break
	}
	return -1
}

func (tx *Tx) writeMarks(parent *path, at name, writes ...anchor.Write) {
	for _, w := range writes {
		tx.add(tx.path(tx.path(parent, at), name{w.ID, commit.Register}), w.Op)
	}
}

func (n name) holdsMarks() bool {
	_, ok := n.markedText()
	return ok
}

// isDraft reports whether the edit writes a mark that has yet to get its version.
func (e edit) isDraft() bool {
	return e.target != nil && e.target.parent != nil && e.target.parent.name.holdsMarks() && anchor.IsDraft(e.op)
}

// draftsLast orders edits so that the marks of all texts need only one further commit.
func draftsLast(edits []edit) []edit {
	var drafts []edit
	for _, e := range edits {
		if e.isDraft() {
			drafts = append(drafts, e)
		}
	}
	return append(slices.DeleteFunc(edits, edit.isDraft), drafts...)
}

// stamped returns an edit's operation for the commit of this Tx. ok is false for a mark whose text that commit changes.
func (tx *Tx) stamped(e edit) (op commit.Op, ok bool) {
	if !e.isDraft() {
		return e.op, true
	}
	h := tx.doc.history
	text, _ := e.target.parent.name.markedText()
	p := tx.path(tx.importPath(e.target.parent.parent), text)
	return anchor.Stamp(e.op, h.named(h.byID(h.tips()))), !p.edited && !p.cleared
}

// revertMarks replaces an undo's edits of marks by ones that follow the restored characters. The Tx takes no further edits.
func (r *reverting) revertMarks(tx *Tx) {
	fixed := newTx(r.doc)
	r.revertMarksBelow(tx, fixed, nil)
	tx.edits = slices.DeleteFunc(tx.edits, func(e edit) bool {
		return e.target.name.holdsMarks() || e.target.parent.known().name.holdsMarks()
	})
	tx.edits = append(tx.edits, fixed.edits...)
	r.fail(fixed.err)
}

func (r *reverting) revertMarksBelow(tx, fixed *Tx, parent *path) {
	children := *tx.below(parent)
	for _, n := range slices.SortedFunc(maps.Keys(children), name.compare) {
		text, marked := n.markedText()
		if n.kind == commit.Text && children[marksName(n.key)] == nil {
			text = n
			marked = r.hadMarks(tx.find(children[n]))
		}
		if marked {
			fixed.writeMarks(fixed.importPath(parent), marksName(text.key), r.marksAfter(tx, tx.path(parent, text))...)
		} else if n.kind == commit.Map {
			r.revertMarksBelow(tx, fixed, children[n])
		}
	}
}

// hadMarks reports whether a text, which may be nil, has marks or had any since it was loaded.
func (r *reverting) hadMarks(o *object) bool {
	return o != nil && (o.marks() != nil || r.doc.history.marks.byText[o] != nil)
}

func (r *reverting) marksAfter(tx *Tx, p *path) []anchor.Write {
	d := r.doc
	h := r.doc.history
	o := tx.find(p)
	if o == nil {
		return nil
	}

	// Compute the ideal history, in which the undone commits were never made, and how its text differs from the present
	// one.
	at := append(o.parent.names(), marksName(p.name.key))
	ideal, idealRegisters := r.marksUnder(o, r.judge, r.first)
	hunks, err := ideal.letters(o).hunks()
	r.fail(err)
	x, err := d.markIndex(o)
	r.fail(err)

	// Collect the undo's operations on the text. Clearing it counts as deleting all of it.
	t := o.content.(*text)
	ops := tx.ops(p)
	if p.cleared {
		ops = slices.Insert(ops, 0, commit.Op{Code: commit.OpDelete, Count: t.seq.Len()})
	}

	idealText := (&edits[rune]{list: hunks, read: t.part}).whole(t.seq.Len())
	undos := slices.DeleteFunc(slices.Clone(r.judge.Void(r.version)), func(n int) bool { return len(h.undos[n]) == 0 })

	return x.Undo(anchor.Undo{
		Text:           t.rope.String(),
		Registers:      h.marksIn(o.marks()),
		Losers:         h.losersIn(o.marks()),
		Ops:            ops,
		Runs:           runsOf(hunks, t.seq.Len()),
		Version:        r.version,
		Ideal:          r.judge,
		IdealText:      string(idealText),
		IdealRegisters: r.withoutMovedMarks(at, idealRegisters),
		SawUndo: func(n int) bool {
			return slices.ContainsFunc(undos, func(u int) bool { return h.graph.Contains([]int{n}, u) })
		},
		IsUndo:       func(n int) bool { return n >= r.first && len(h.undos[n]) > 0 },
		IsCorrection: d.isUpkeep,
	})
}

// runsOf returns the runs that lead from an earlier text to the present one, of this length.
func runsOf(hunks []hunk[rune], length int) (runs []sequence.Run) {
	pos := 0
	for _, k := range hunks {
		runs = append(runs, sequence.Run{N: k.pos - pos, Is: true, Was: true}, sequence.Run{N: k.n, Is: true}, sequence.Run{N: len(k.back), Was: true})
		pos = k.end()
	}
	return append(runs, sequence.Run{N: length - pos, Is: true, Was: true})
}

// marksUnder returns the registers that a text's map of marks would have in another history.
func (f *rollback) marksUnder(o *object, judge sequence.Judge, first int) (*rollback, []anchor.Register) {
	at := append(o.parent.names(), marksName(o.name.key))
	other := &rollback{doc: f.doc, touched: new(writeSet), judge: judge, version: f.version, first: first, from: f.from}
	*other.touched.reach(at) = writeSet{edited: true, cleared: true, made: true}
	f.fail(other.find())
	return other, f.doc.history.marksIn(other.root.descend(at))
}

// embedNames returns a function that tells the embeds of a text apart in a transition, where the copy of one must be
// matched with its original. It gives each a value beyond all code points.
func (f *rollback) embedNames(o *object) func(c rune, at anchor.Locus) rune {
	var ids map[anchor.Locus]string
	values := make(map[string]rune)
	return func(c rune, at anchor.Locus) rune {
		if c != marks.EmbedRune {
			return c
		}
		if ids == nil {
			x, err := f.doc.markIndex(o)
			f.fail(err)
			h := f.doc.history
			_, before := f.marksUnder(o, f.transition.from, f.transition.first)
			ids = x.Embeds(slices.Concat(before, h.marksIn(o.marks()), h.losersIn(o.marks())))
		}

		id := ids[at]
		if values[id] == 0 {
			values[id] = unicode.MaxRune + 1 + rune(len(values))
		}
		return values[id]
	}
}

// withoutMovedMarks drops the marks of undone edits that a repair has moved, and so has written as its own.
func (r *reverting) withoutMovedMarks(at []name, registers []anchor.Register) []anchor.Register {
	isMoved := func(m anchor.Register) bool { return m.Value != "" && repair.IsRepair(r.markOf(m.Commit)) }
	if !slices.ContainsFunc(registers, isMoved) {
		return registers
	}

	undone := make(map[string]bool)
	for _, n := range r.judge.Void(r.version) {
		if len(r.doc.history.undos[n]) > 0 || r.doc.history.isVoid(r.version, n) {
			continue
		}
		for path, op := range r.edits(n) {
			if op.Code == commit.OpSet && slices.Equal(path[:len(path)-1], at) {
				undone[path[len(at)].key] = true
			}
		}
	}
	return slices.DeleteFunc(registers, func(m anchor.Register) bool { return isMoved(m) && undone[m.ID] })
}

// touchMarksOf makes a correction look at the marks of a text that late commits have edited. Their marks must move to an
// undo's copies, and the text that they have typed among the originals must keep its marks.
func (f *rollback) touchMarksOf(text []name, late *writeSet) {
	last := len(text) - 1
	at := append(slices.Clone(text[:last]), marksName(text[last].key))
	isEdited := late.covers(at) || late.covers(text)
	if isEdited && f.doc.root.descend(at) != nil {
		f.touched.reach(at)
	}
}

// eraseMarks removes the marks whose characters are all deleted, so that a later horizon drops them.
func (d *Doc) eraseMarks(at Keys, m *object) {
	found, _ := d.findMarks(m) // the others stay
	for _, mark := range found {
		if mark.IsEmpty() {
			at.tx.writeMarks(at.at, m.name, anchor.Clear(mark.ID))
		}
	}
}

// marks copies the marks of the texts that are copied and sealed.
func (c *copying) marks(original *Doc) {
	version := []commit.ID{c.head.ID}
	for _, m := range c.marked {
		found, err := original.findMarks(m)
		if err != nil {
			c.err = err
		}
		for _, mark := range found {
			if !mark.IsEmpty() {
				op := anchor.Stamp(anchor.Draft(mark.ID, mark).Op, version)
				c.add(append(m.names(), name{mark.ID, commit.Register}), op)
			}
		}
	}
	c.seal()
}

// MoveMarks implements repair.Editor.
func (r repairing) MoveMarks(path []repair.Name, to map[int]anchor.Place) {
	p := r.tx.pathOf(namesIn(path))
	o := r.tx.find(p)
	if o.marks() == nil {
		return
	}
	x, err := r.doc.markIndex(o)
	r.fail(err)
	r.tx.writeMarks(p.parent, o.marks().name, x.Carry(r.doc.history.marksIn(o.marks()), r.tx.ops(p), to)...)
}
