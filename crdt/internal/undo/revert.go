package undo

import (
	"cmp"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
	"github.com/p2pnode/p2pnode/internal/base/marks"
)

// reverting makes the edits that return the touched objects to their earlier state.
type reverting struct {
	*Undoer
	*state.Rollback
	targets    []int       // the commits that are undone
	transition *transition // which texts and lists follow instead of the rollback's judge; nil for a correction

	crossesHorizon bool                   // a target precedes a horizon, or is one
	leftOut        []int                  // the commits that any of its supposed histories skips
	inPlace        map[*state.Object]bool // the results of isInPlace
}

// newReverting returns a reverting of the version that the state shows, back to commit first. t may be nil.
func (u *Undoer) newReverting(first int, targets []int, t *transition) *reverting {
	r := &reverting{Undoer: u, Rollback: u.doc.Rollback(u.doc.Rules.Tips(), first), targets: targets, transition: t}
	r.inPlace = make(map[*state.Object]bool)
	if t != nil {
		r.Align = r.align
		r.crossesHorizon = targets[0] <= u.doc.Rules.Named()
		r.leftOut = t.from.skipped
	}
	return r
}

// touch adds the objects of a commit, and those of the commits that it undoes.
func (r *reverting) touch(t *state.WriteSet, n int) {
	r.Fail(t.Load(r.doc, append([]int{n}, r.doc.History.Undos[n]...)...))
}

// inverse returns the edits that give the touched objects their state without the undos from r.First on, and without
// the commits that are undone or about to be.
func (r *reverting) inverse(undone []int) ([]edit.Edit, error) {
	h := r.doc.History
	wanted := r.without(r.First, undone)
	// An undo of the latest edit restores the state that was shown. Any other goes back until no old value stems from
	// an undo that may have overridden an edit; doubling the distance keeps that linear.
	latest := len(undone) > 0 && h.Undos[undone[0]] == nil && slices.Equal(r.Version, undone[len(undone)-1:])
	for r.findIn(wanted); r.Err == nil && !latest; {
		undo := min(r.oldestCrossedUndo(r.Root), r.oldestUndoForCounters(wanted.skipped))
		if undo >= r.First {
			break
		}
		r.findIn(r.without(max(1, min(undo, 2*r.First-h.Graph.Len())), undone))
	}
	if r.Err != nil {
		return nil, r.Err
	}

	r.Judge = wanted
	r.First = wanted.skipped[0] // texts keep the copies of earlier undos
	r.leftOut = slices.Concat(r.leftOut, wanted.skipped)
	tx := edit.NewTx(r.doc)
	r.keys(tx, nil, r.Touched, r.doc.State.Root, r.Root)
	r.revertMarks(tx)
	return revertsFirst(tx.Edits), cmp.Or(tx.Err, r.Err)
}

func revertsFirst(edits []edit.Edit) []edit.Edit {
	var reverts, others []edit.Edit
	for _, e := range edits {
		if e.Op.Code == commit.OpRevert {
			reverts = append(reverts, e)
		} else {
			others = append(others, e)
		}
	}
	return append(reverts, others...)
}

// findIn finds the state of the touched objects in a history that skips some commits.
func (r *reverting) findIn(wanted *supposition) {
	r.Judge = wanted
	r.First = wanted.skipped[0]
	r.Fail(r.ExtendLog())
	r.Fail(r.Find())
}

// oldestCrossedUndo returns the oldest undo that has a value in an object's registers and is concurrent with any commit,
// or else the length of the history.
func (u *Undoer) oldestCrossedUndo(o *state.Object) int {
	h := u.doc.History
	oldest := h.Graph.Len()
	switch c := o.Content.(type) {
	case *state.Map:
		for _, child := range c.All() {
			oldest = min(oldest, u.oldestCrossedUndo(child))
		}
	case *state.Register:
		for _, d := range c.Dots {
			if _, critical := h.Graph.Critical(d.Commit); len(h.Undos[d.Commit]) > 0 && !critical {
				oldest = min(oldest, d.Commit)
			}
		}
	}
	return oldest
}

// keys reverts the touched children of the map at a path. The objects may be nil.
func (r *reverting) keys(tx *edit.Tx, at *edit.Path, t *state.WriteSet, now, then *state.Object) {
	for _, n := range t.Names(now, then) {
		p := tx.Path(at, n)
		if !r.wouldHide(p, t, now, then) {
			r.object(tx, p, t.At(n), now.Child(n), then.Child(n))
		}
	}
}

// object reverts the object at a path.
func (r *reverting) object(tx *edit.Tx, p *edit.Path, t *state.WriteSet, now, then *state.Object) {
	if !r.Live(p.Name, now, then, t) {
		if r.transition == nil && p.Name.Kind == commit.Map {
			r.keys(tx, p, t, now, then) // a correction clears each object by name, so that it can be corrected in turn
		} else {
			r.remove(tx, p, t, now)
		}
		return
	}

	v := state.NewRevision(p.Name, now, then, t)
	if t.Made && len(v.Then.Made) > 0 && len(v.Now.Made) == 0 {
		tx.Add(p, commit.Op{Code: commit.OpMake})
	}

	if p.Name.Ordered() && r.revertInPlace(tx, p, v.Now) {
		return
	}
	switch c := v.Now.Content.(type) {
	case *state.Map:
		r.keys(tx, p, t, v.Now, v.Then)
	case *state.Text:
		replace(r, state.TextElements(r.Rollback, v.Now), c.Part, func(pos int, old, new []rune) {
			tx.Delete(p, pos, len(old))
			tx.InsertPieces(c, p, pos, []byte(string(new)))
		})
	case *state.List:
		replace(r, state.ListElements(r.Rollback, v.Now), c.Part, func(pos int, old, new []string) {
			tx.Delete(p, pos, len(old))
			tx.InsertPieces(c, p, pos, []byte(strings.Join(new, "")))
		})
	case state.Plain:
		for _, op := range c.Revert(r.doc.History, v) {
			isMoved := op.Code == commit.OpSet && r.moveBack(tx, p, v.Now, op.Data)
			if !isMoved {
				tx.Do(p, op)
			}
		}
	}
}

// replace calls its argument for each passage of a text or list that must be replaced, from front to back.
func replace[E comparable](r *reverting, was *state.Elements[E], now func(pos, n int) []E, replace func(pos int, old, new []E)) {
	hunks, err := was.Hunks()
	r.Fail(err)
	by := 0 // the change in length before the hunk
	for _, k := range hunks {
		old, new := now(k.Pos, k.N), k.Back
		from, end := kept(r, old, new)
		replace(k.Pos+by+from, old[from:len(old)-end], new[from:len(new)-end])
		by += len(new) - len(old)
	}
}

// kept returns how many elements at either end of a replaced passage can stay. All embeds are the same character, so one
// stays only where a correction finds copies of the same ones.
func kept[E comparable](r *reverting, old, new []E) (front, back int) {
	front, back = state.Same(old, new)
	count := func(list []E) int { return len(slices.DeleteFunc(slices.Clone(list), isNoEmbed)) }
	if !slices.ContainsFunc(old, isEmbed) || (r.transition == nil && count(old) == count(new)) {
		return front, back
	}

	if i := slices.IndexFunc(old[:front], isEmbed); i >= 0 {
		front = i
	}
	for i := range back {
		if isEmbed(old[len(old)-1-i]) {
			return front, i
		}
	}
	return front, back
}

func isEmbed[E comparable](e E) bool { return any(e) == any(marks.EmbedRune) }

func isNoEmbed[E comparable](e E) bool { return !isEmbed(e) }
