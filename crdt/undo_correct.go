package crdt

import (
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/sequence"
)

// An undo merges as ordinary edits, so the old value that it writes can win over a concurrent edit, and the text that it
// copies misses one. The merge rules are fixed. So the undo's author corrects it when such an edit arrives.

// CrossesUndo reports whether any of the commits that Apply has just applied is concurrent with an undo or a migration
// of the author, or whether a removal or a new key may call for the correction of a migration. Then call CorrectUndos.
// Some corrections wait for others, so after sealing them ask again, without commits.
func (d *Doc) CrossesUndo(applied []block.Block) bool {
	late, undos := d.crossed(applied)
	f := &rollback{doc: d, from: d.source(nil)}
	if len(f.toReview(late)) > 0 || f.err != nil {
		return true
	}
	d.history.reviewed = d.history.membershipVersion()
	return len(d.postponed) > 0 || slices.ContainsFunc(undos, d.isOwnUndo)
}

func (d *Doc) isOwnUndo(n int) bool {
	return len(d.history.undos[n]) > 0 && d.history.authorOf(n) == d.author
}

// crossed returns the numbers of the applied and the postponed commits, and the earlier undos that any of them had not
// seen, ascending.
func (d *Doc) crossed(applied []block.Block) (late, undos []int) {
	h := d.history
	if _, hasEdited := h.known[d.author]; !hasEdited {
		return nil, nil
	}
	ids := make([]commit.ID, len(applied))
	for i, b := range applied {
		ids[i], _ = commit.IDOf(b.Cid())
	}

	for _, arrival := range [][]commit.ID{d.postponed, ids} {
		numbers := d.knownNumbers(arrival)
		late = append(late, numbers...)
		undos = append(undos, h.missedBy(numbers, func(n int) bool { return len(h.undos[n]) > 0 })...)
	}
	slices.Sort(undos)
	return late, slices.Compact(undos)
}

// missedBy returns the wanted ones among the earlier commits that any of the late ones had not seen, ascending.
func (h *history) missedBy(late []int, wanted func(n int) bool) (missed []int) {
	for _, n := range late {
		parents := h.graph.Parents(nil, n)
		if len(parents) == 0 || slices.Max(parents) >= late[0] {
			continue // it has seen all that its parent has
		}
		for _, s := range h.unseen(h.graph.Prefix(late[0]), parents) {
			for u := s.First; u < s.End; u++ {
				if wanted(u) {
					missed = append(missed, u)
				}
			}
		}
	}
	slices.Sort(missed)
	return slices.Compact(missed)
}

// CorrectUndos makes the edits that the author's undos would have made, had the applied commits arrived before them.
// It corrects registers, erased items, and restored texts and lists that have not been edited since; in the others it
// repeats deletions. It corrects the author's migrations too: see [Tx.Migrate]. If all is right, it does nothing. Seal as for Undo; Undo and Redo pass over
// these commits.
func (d *Doc) CorrectUndos(applied []block.Block) error {
	if d.open != nil {
		return fmt.Errorf("correct undos in %s: %w", d.id, ErrOpen)
	}

	// Compute both kinds of corrections. Whenever those of migrations cannot be made, reviewed is reset, so that a
	// later call reviews them all.
	late, undos := d.crossed(applied)
	migrated, err := d.correctMigrations(late)
	if err != nil {
		return fmt.Errorf("correct migrations in %s: %w", d.id, err)
	}
	undone, err := d.correctCrossed(late, undos)
	if err != nil {
		d.history.reviewed = 0
		d.postponed = nil
		return fmt.Errorf("correct undos in %s: %w", d.id, err)
	}

	if len(migrated) == 0 {
		d.postponed = nil
		return d.upkeep(undone)
	}
	if err := d.writable(); err != nil {
		d.history.reviewed = 0
		return err
	}

	// Both were computed from the present state, so only one may edit an object.
	d.postponed = nil
	if shareAnObject(migrated, undone) {
		d.postponed = d.history.named(late)
		undone = nil
	}
	d.backlog = &backlog{edits: migrated, then: undone}
	return d.openBacklog(nil)
}

// shareAnObject reports whether two lists of edits change one object. Marks count as their text, whose positions they name.
func shareAnObject(a, b []edit) bool {
	var changed writeSet
	for _, e := range a {
		changed.reach(formattedText(e.target.names()))
	}
	return slices.ContainsFunc(b, func(e edit) bool {
		return e.target.name.kind != commit.Map && changed.covers(formattedText(e.target.names()))
	})
}

// correctCrossed returns the corrections of the author's undos among those that the late commits cross.
func (d *Doc) correctCrossed(late, undos []int) ([]edit, error) {
	if len(undos) == 0 {
		return nil, nil
	}
	h := d.history
	f := &rollback{doc: d, touched: new(writeSet), version: h.tips(), from: d.source(nil), first: undos[0]}
	f.touchCrossed(late, undos, h.without(f.first, nil).skipped)
	f.touchErased(late, func(live []name) bool { return d.showsOwnUndo(live) || f.isHollow(live, late, undos) })
	return (&reverting{rollback: f, targets: undos[:1]}).inverse(nil)
}

// isHollow reports whether a late undo shows an erased item without its content. Its author had seen the erasure, and
// so corrects nothing. That falls to the author of the last crossed undo of the item. Edits of the blank item, such as a
// move, do not change that.
func (f *rollback) isHollow(live []name, late, undos []int) bool {
	d, h, o := f.doc, f.doc.history, f.doc.root.descend(live)
	if !o.isThere() {
		return false
	}
	writes := func(n int, path []name) bool {
		var t writeSet
		for at := range f.edits(n) {
			t.reach(at)
		}
		return t.covers(path)
	}
	shown := []int{o.content.(*register).sorted(h)[0].commit}
	sawErasure := func(n int) bool { return d.isUpkeep(n) && h.graph.Contains(shown, n) && writes(n, live[:len(live)-1]) }
	for _, u := range slices.Backward(undos) {
		if writes(u, live) {
			return d.isOwnUndo(u) && slices.ContainsFunc(late, sawErasure)
		}
	}
	return false
}

// showsOwnUndo reports whether an undo of the author has written the value of the register at a path.
func (d *Doc) showsOwnUndo(path []name) bool {
	o := d.root.descend(path)
	return o.isThere() && o.name.kind == commit.Register && d.isOwnUndo(o.content.(*register).sorted(d.history)[0].commit)
}

// oldestCrossedUndo returns the oldest undo that has a value in an object's registers and is concurrent with any commit,
// or else the length of the history.
func (h *history) oldestCrossedUndo(o *object) int {
	oldest := h.graph.Len()
	switch c := o.content.(type) {
	case *mapping:
		for _, child := range c.children {
			oldest = min(oldest, h.oldestCrossedUndo(child))
		}
	case *register:
		for _, d := range c.dots {
			if _, critical := h.graph.Critical(d.commit); len(h.undos[d.commit]) > 0 && !critical {
				oldest = min(oldest, d.commit)
			}
		}
	}
	return oldest
}

// touchCrossed touches the objects that both the author's undos and the late commits were about.
func (f *rollback) touchCrossed(late, undos, skipped []int) {
	d := f.doc
	var theirs writeSet
	for _, n := range late {
		if !d.isUpkeep(n) { // or two authors could correct each other for ever
			f.touch(&theirs, n)
		}
	}

	// Where the late commits have edited an object of an undo, a register is corrected if the author's undo has written
	// it. A text or list into which that undo has inserted copies is collected in copied.
	copied := make(map[*object][]int)
	for _, u := range undos {
		own, upkeep := d.isOwnUndo(u), d.isUpkeep(u)
		for path, op := range f.edits(u) {
			if own && op.Code == commit.OpInsert {
				f.touchMarksOf(path, &theirs)
			}
			switch {
			case !theirs.covers(path):
			case d.showsOwnUndo(path), own && upkeep && path[len(path)-1].kind == commit.Register: // a correction may have cleared it
				f.touched.reach(path).edited = true
			case op.Code == commit.OpInsert && own && !upkeep:
				copied[d.root.descend(path)] = nil
			}
		}
	}

	// Copies that can still be replaced are made anew. The others stay, and only the late deletions are repeated in
	// them.
	edited := slices.Collect(maps.Keys(copied))
	f.touchCopies(copied, skipped)
	for _, o := range edited {
		if _, isReplaced := copied[o]; o != nil && !isReplaced {
			f.repeatDeletions(o, late, skipped)
		}
	}
}

// repeatDeletions makes the correction delete the copies of the elements that the late commits have deleted. It is for a
// text or list whose copies were edited, and so must stay.
func (f *rollback) repeatDeletions(o *object, late, skipped []int) {
	h := f.doc.history
	t := &transition{from: h.skipping(slices.Concat(skipped, late)), to: h.skipping(skipped)}
	t.first = t.from.skipped[0]

	// Only the elements that the undone commits had deleted have copies.
	t.isCopied = make(map[int]bool)
	for _, c := range o.order().seq.Contrasts(&h.graph, h, h.skipping(late), t.from, t.first) {
		for k := 0; k < c.N && !c.Is && !c.From; k++ {
			t.isCopied[c.First+k] = true
		}
	}

	arrival := &rollback{doc: f.doc, version: f.version, from: f.from, transition: t}
	parts := o.content.(sequenceContent).afterTransition(arrival, o)
	f.fail(arrival.err)

	parts = slices.DeleteFunc(parts, func(p sequence.Part) bool { return !p.Is })
	if !slices.ContainsFunc(parts, func(p sequence.Part) bool { return !p.Was }) {
		return
	}
	if f.parts == nil {
		f.parts = make(map[*object][]sequence.Part)
	}
	f.parts[o] = parts
	f.touched.reach(o.names()).edited = true
}

// touchCopies touches those of some texts and lists whose copies can be replaced: only the author has made any, and no
// edit or format that stays has seen them. The map collects the undos that have made them.
func (f *rollback) touchCopies(copied map[*object][]int, skipped []int) {
	d, h := f.doc, f.doc.history
	delete(copied, nil)
	for n := skipped[0]; n < h.graph.Len() && len(copied) > 0; n++ {
		isSkipped := sortedHas(skipped, n)
		for path, op := range f.edits(n) {
			o := d.root.descend(formattedText(path))
			copiers, ok := copied[o]
			switch copies := len(h.undos[n]) > 0 && op.Code == commit.OpInsert; {
			case !ok:
			case copies && d.isOwnUndo(n):
				copied[o] = append(copiers, n)
			case copies, !isSkipped && len(copiers) > 0 && h.graph.Contains([]int{n}, copiers[0]):
				delete(copied, o)
			}
		}
	}
	for o := range copied {
		f.touched.reach(o.names()).edited = true
	}
}

// formattedText returns the path of the text that a mark belongs to, and any other path unchanged.
func formattedText(path []name) []name {
	if at := len(path) - 2; at >= 0 {
		if text, ok := path[at].markedText(); ok {
			return append(path[:at:at], text)
		}
	}
	return path
}

// edits yields a commit's operations on objects, with their paths.
func (f *rollback) edits(n int) iter.Seq2[[]name, commit.Op] {
	return func(yield func([]name, commit.Op) bool) {
		_, ops, err := f.from.commit(f.doc.history.ids[n])
		if err != nil {
			f.fail(err)
			return
		}
		for op := range ops.All() {
			if op.Object >= 0 && !yield(namesOf(ops.Objects, op.Object), op) {
				return
			}
		}
	}
}

// upkeep opens the commits for edits that no user has made. They are written as the undo of an empty commit, because
// every release leaves an undo out when it computes the changes of an earlier commit.
func (d *Doc) upkeep(edits []edit) error {
	if len(edits) == 0 {
		return nil
	}
	if err := d.writable(); err != nil {
		return err
	}
	d.begin(d.history.tips())
	d.backlog = &backlog{edits: edits, upkeep: true}
	return nil
}

// isUpkeep reports whether a commit has edits of upkeep.
func (d *Doc) isUpkeep(n int) bool {
	h := d.history
	undone := h.undos[n]
	if len(undone) != 1 {
		return false
	}
	for slices.Equal(h.undos[n], undone) {
		n = h.graph.Parents(nil, n)[0]
	}
	if n != undone[0] {
		return false
	}
	edits, err := d.edited(n)
	return err == nil && !edits
}
