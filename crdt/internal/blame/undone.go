package blame

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// An undo that shows the original characters or items again has written nothing. It and its targets then count as never
// made. One that has written any value stays the last change, and its author is unknown.

func (f *Finder) isUndo(n int) bool { return len(f.doc.History.Undos[n]) > 0 }

// creatorOf returns the commit that has written a register. For the one that makes an item exist, it looks behind undos.
func (f *Finder) creatorOf(o *state.Object) (int, error) {
	h := f.doc.History
	n := o.WrittenBy(h)
	for o.Name == state.LiveName() && o.Parent.IsItem() && f.isUndo(n) {
		before := h.Graph.Parents(nil, slices.Min(h.Undos[n]))
		first, ok := f.doc.ChangedFrom(before)
		if !ok || len(before) == 0 {
			break
		}
		back := f.doc.Rollback(before, first)
		back.Touched.Reach(o.Names()).Edited = true
		if err := back.Find(); err != nil {
			return 0, err
		}
		earlier := back.Root.Descend(o.Names())
		if !earlier.IsThere() {
			break
		}
		n = earlier.WrittenBy(h)
	}
	return n, nil
}

// standing is changes without the commits that undos have taken back, and without those undos.
func (f *Finder) standing(parts [][]state.Name, first int) ([]int, error) {
	if err := f.removals.read(f.doc, first); err != nil {
		return nil, err
	}

	// A commit is listed once for each object, and stays if it has left a trace in any.
	traces := make(map[int]int)
	undone := make(map[int]bool)
	var removers []int
	for _, part := range parts {
		o := f.doc.State.Root.Descend(part)
		for _, n := range o.AppendWriters(nil) {
			traces[n]++
		}
		for _, n := range f.doc.State.AppendLapsed(nil, o) {
			traces[n]--
			undone[n] = true
		}
		if err := f.unhideItems(o, traces, undone); err != nil {
			return nil, err
		}
		removers = f.removals.root.appendAffecting(removers, part)
	}

	commits := slices.DeleteFunc(removers, func(n int) bool { return undone[n] && !f.isUndo(n) })
	for n, count := range traces {
		if count > 0 {
			commits = append(commits, n)
		}
	}
	void := f.doc.Rules.Void(f.doc.History.Graph.Heads())
	return slices.DeleteFunc(commits, func(n int) bool { return history.Has(void, n) }), nil
}

// unhideItems credits the items that undos have shown again, in an object that may be nil, to their creators.
func (f *Finder) unhideItems(o *state.Object, traces map[int]int, undone map[int]bool) error {
	if o == nil || o.Name.Kind != commit.Map {
		return nil
	}
	h := f.doc.History
	if live := o.Child(state.LiveName()); o.IsItem() && live.IsThere() && f.isUndo(live.WrittenBy(h)) {
		undo := live.WrittenBy(h)
		creator, err := f.creatorOf(live)
		if err != nil {
			return err
		}
		traces[undo]--
		traces[creator]++
		for _, target := range h.Undos[undo] {
			undone[target] = true
		}
	}
	for _, child := range o.Children() {
		if child.Name.Kind != commit.Map || !slices.ContainsFunc(child.AppendWriters(nil), f.isUndo) {
			continue
		}
		if err := f.unhideItems(child, traces, undone); err != nil {
			return err
		}
	}
	return nil
}

// lastStanding is lastOfMerged for a value whose last change is an undo.
func (f *Finder) lastStanding(parts [][]state.Name, undo int) (Result, error) {
	changes, err := f.standing(parts, undo)
	if err != nil {
		return Result{}, err
	}
	if len(changes) == 0 && f.doc.History.Compacted() {
		return Result{Unknown: Compacted}, nil
	}
	if len(changes) == 0 {
		return Result{Unknown: Rewritten}, nil
	}

	seen, _ := f.doc.History.Graph.Base(slices.Max(changes))
	if changes, err = f.standing(parts, seen+1); err != nil {
		return Result{}, err
	}
	return f.lastOf(changes)
}
