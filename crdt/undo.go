package crdt

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/base/marks"
)

// Undo reverts the author's latest commit that is not yet undone, in a new open commit that the
// caller must seal. Later edits by others stay, and no change is reverted twice. An undone
// commit counts as never made, so several authors can undo in any order.
//
//   - Its surviving insertions in a text or list are deleted. Content that it alone deleted is
//     reinserted in place.
//   - A register that still has its value gets the previous one.
//   - Its additions to a counter are subtracted.
//   - Set elements that it alone added are removed, and those that it alone removed are added.
//   - Map entries that it removed or replaced by another kind are restored, unless that would
//     hide a later write to the key.
//
// Roles and migrations are not undone. Edits must be sealed first; [ErrMissing] means that there is nothing to
// undo. If the undo exceeds one commit, call Seal until it returns the zero Block; until then
// Update returns [ErrFull].
//
// Undo reads the later commits and the deleted content. It reads the whole history for an old
// value of a counter, register, set or map, and on the first call after Restore, but applies only
// the operations on the objects that it needs.
//
// An undo consists of ordinary edits, so it can override a concurrent edit until [Doc.CorrectUndos] is called.
// Concurrent undos merge like edits, and each may restore content that the other removes. Reinserted text is a copy,
// which later undos recognize by its content until it is deleted too: text that was deleted, restored and deleted again
// may come back with another undo.
func (d *Doc) Undo() error {
	h := d.history
	undone := h.undone()
	return d.undo(func(mine []int, i int) (targets []int, done bool, err error) {
		n := mine[i]
		if h.undos[n] != nil || undone[n] || len(d.withoutMigrations(mine[i:i+1])) == 0 {
			return nil, false, nil
		}
		edits, err := d.edited(n)
		if !edits {
			return nil, false, err
		}
		first, err := d.firstOfTransaction(mine, i)
		return d.withoutMigrations(mine[first : i+1]), true, err
	})
}

// Redo reverts the author's latest Undo that is not yet redone. The error is [ErrMissing] if
// there is none, or if the author has edited since. Seal as for Undo.
func (d *Doc) Redo() error {
	h := d.history
	undone := h.undone()
	return d.undo(func(mine []int, i int) (targets []int, done bool, err error) {
		n := mine[i]
		if h.undos[n] == nil {
			edits, err := d.edited(n)
			return nil, edits && len(d.withoutMigrations(mine[i:i+1])) > 0, err
		}
		if undone[n] || d.isUpkeep(n) || slices.ContainsFunc(h.undos[n], func(t int) bool { return h.undos[t] != nil }) {
			return nil, false, nil
		}
		// An Undo that needed several commits is redone as a whole.
		first := i
		for first > 0 && !undone[mine[first-1]] && slices.ContainsFunc(h.undos[mine[first-1]], func(t int) bool { return slices.Contains(h.undos[n], t) }) {
			first--
		}
		return mine[first : i+1], true, nil
	})
}

// undo passes the author's commits to choose, the newest first, until it returns targets or done. It reverts the
// targets.
func (d *Doc) undo(choose func(mine []int, i int) (targets []int, done bool, err error)) error {
	if err := d.checkSealed("undo in"); err != nil {
		return err
	}
	h := d.history
	mine := h.commitsBy(d.author)
	for i, n := range slices.Backward(mine) {
		if n == 0 {
			break // nothing before it is here
		}
		if h.isVoid(h.graph.Heads(), n) {
			continue
		}
		targets, done, err := choose(mine, i)
		if err != nil {
			return fmt.Errorf("undo in %s: %w", d.id, err)
		}
		if len(targets) > 0 {
			return d.revert(targets)
		}
		if done {
			break
		}
	}
	if d.base != nil {
		return fmt.Errorf("undo in %s: %w, or %w", d.id, ErrMissing, ErrBeforeHorizon)
	}
	return fmt.Errorf("undo in %s: %w", d.id, ErrMissing)
}

// edited reports whether a commit has any edits.
func (d *Doc) edited(n int) (bool, error) {
	_, ops, err := d.source(nil).commit(d.history.ids[n])
	return err == nil && ops.Edits(), err
}

// revert makes edits that undo some commits by the author.
func (d *Doc) revert(targets []int) error {
	if err := d.writable(); err != nil {
		return err
	}
	h := d.history
	f := &rollback{doc: d, touched: new(writeSet), version: h.tips(), from: d.source(nil), first: targets[0], transition: d.transition(targets)}
	for _, n := range targets {
		f.touch(f.touched, n)
	}
	f.fail(f.touchHidden())
	f.touchErased(f.transition.from.skipped, func(live []name) bool { return f.touched.covers(live) && !d.root.descend(live).isThere() })
	edits, err := (&reverting{rollback: f, targets: targets}).inverse(targets)
	if err != nil {
		return fmt.Errorf("undo in %s: %w", d.id, err)
	}
	d.backlog = &backlog{edits: edits, undone: h.named(targets)}
	if err := d.openBacklog(nil); err != nil {
		d.backlog = nil
		return err
	}
	return nil
}

// touch adds the objects of a commit, and those of the commits that it undoes.
func (f *rollback) touch(t *writeSet, n int) {
	f.fail(t.load(f.from, append([]int{n}, f.doc.history.undos[n]...)...))
}

// reverting makes the edits that return the touched objects to their earlier state.
type reverting struct {
	*rollback
	targets []int // the commits that are undone
}

// inverse returns the edits that give the touched objects their state without the undos from r.first on, and without
// the commits that are undone or about to be.
func (r *reverting) inverse(undone []int) ([]edit, error) {
	d, h := r.doc, r.doc.history
	wanted := h.without(r.first, undone)
	// An undo of the latest edit restores the state that was shown. Any other goes back until no old value stems from
	// an undo that may have overridden an edit; doubling the distance keeps that linear.
	latest := len(undone) > 0 && h.undos[undone[0]] == nil && slices.Equal(r.version, undone[len(undone)-1:])
	for r.findIn(wanted); r.err == nil && !latest; {
		u := h.oldestCrossedUndo(r.root)
		if u >= r.first {
			break
		}
		r.findIn(h.without(max(1, min(u, 2*r.first-h.graph.Len())), undone))
	}
	if r.err != nil {
		return nil, r.err
	}
	r.judge, r.first = wanted, wanted.skipped[0] // texts keep the copies of earlier undos
	tx := newTx(d)
	r.keys(tx.Keys, r.touched, d.root, r.root)
	r.revertMarks(tx)
	return tx.edits, cmp.Or(tx.err, r.err)
}

// findIn finds the state of the touched objects in a history that skips some commits.
func (f *rollback) findIn(wanted *history) {
	d := f.doc
	f.judge, f.first = wanted, wanted.skipped[0]
	if d.rollbackLog.absent && f.first < d.rollbackLog.since && !f.touched.onlyOrdered() {
		f.fail(d.extendRollbackLog(f.first))
	}
	f.fail(f.find())
}

// keys reverts the touched children of a map. The objects may be nil.
func (r *reverting) keys(at Keys, t *writeSet, now, then *object) {
	for _, n := range t.names(now, then) {
		p := at.child(n.key, n.kind)
		if !r.wouldHide(p, t, now, then) {
			r.object(p, at, t.at(n), now.child(n), then.child(n))
		}
	}
}

// object reverts an object, which is in the map at.
func (r *reverting) object(p *path, at Keys, t *writeSet, now, then *object) {
	tx, is := at.tx, now != nil && now.live()
	if !r.live(p.name, now, then, t) {
		if r.transition == nil && p.name.kind == commit.Map {
			r.keys(at.Map(p.name.key), t, now, then) // a correction clears each object by name, so that it can be corrected in turn
		} else if is {
			tx.clear(p)
		}
		return
	}
	v := newRevision(p.name, now, then, t)
	if t.made && len(v.then.made) > 0 && len(v.now.made) == 0 {
		tx.add(p, commit.Op{Code: commit.OpMake})
	}
	v.now.content.revert(r, tx, p, v)
}

// replace calls its argument for each passage of a text or list that must be replaced, from front to back.
func replace[E comparable](r *reverting, was *inserted[E], now func(pos, n int) []E, replace func(pos int, old, new []E)) {
	hunks, err := was.hunks()
	r.fail(err)
	by := 0 // the change in length before the hunk
	for _, k := range hunks {
		old, new := now(k.pos, k.n), k.back
		from, end := kept(r, old, new)
		replace(k.pos+by+from, old[from:len(old)-end], new[from:len(new)-end])
		by += len(new) - len(old)
	}
}

// kept returns how many elements at either end of a replaced passage can stay. All embeds are the same character, so one
// stays only where a correction finds copies of the same ones.
func kept[E comparable](r *reverting, old, new []E) (front, back int) {
	front, back = same(old, new)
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

func isEmbed[E comparable](e E) bool   { return any(e) == any(marks.EmbedRune) }
func isNoEmbed[E comparable](e E) bool { return !isEmbed(e) }
