package undo

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/causal"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// A supposed history lists all undos since the target, so each of a run of undos would cost more than the last. Most
// undos need none: their targets have only typed and deleted, and a revert of each text or list is all there is to write.

// direct returns the edits that undo some commits, or nil if that takes a supposed history.
func (u *Undoer) direct(targets []int) ([]edit.Edit, error) {
	read := u.doc.Reader()
	var touched state.WriteSet
	for _, n := range targets {
		read.Fail(touched.Load(u.doc, append([]int{n}, u.doc.History.Undos[n]...)...))
	}
	before, _ := u.doc.History.Graph.Base(targets[0])
	isDirect := touched.OnlyOrdered() && targets[0] > u.doc.Rules.Named() && u.ledger().areInPlaceFrom(read, before+1)
	if !isDirect || read.Err != nil {
		return nil, read.Err
	}

	tx := edit.NewTx(u.doc)
	for _, path := range sequencesIn(&touched, nil) {
		// A text that appears or disappears may do so beside another kind of value, or take its map along.
		o := u.doc.State.Root.Descend(path)
		if !o.IsThere() || !slices.ContainsFunc(targets, o.Sequence().Edited) {
			return nil, nil
		}
		length, err := u.doc.Rollback(u.doc.Rules.Tips(), targets[0]).LenAfterRevert(o, targets)
		if err != nil || length == 0 {
			return nil, err
		}
		tx.Add(tx.PathOf(path), commit.Op{Code: commit.OpRevert})
	}
	return tx.Edits, tx.Err
}

// sequencesIn returns the paths of the touched texts and lists in the map at a path.
func sequencesIn(t *state.WriteSet, path []state.Name) (list [][]state.Name) {
	for _, n := range t.Names(nil, nil) {
		at := append(slices.Clip(path), n)
		if n.Ordered() {
			list = append(list, at)
		} else {
			list = append(list, sequencesIn(t.At(n), at)...)
		}
	}
	return list
}

// areInPlaceFrom reports whether the commits from first on hold no erasure, no correction, and no undo that has written copies.
func (l *ledger) areInPlaceFrom(read *core.Reader, first int) bool {
	known := &l.inPlace
	if known.End < first {
		*known = causal.Span{First: first, End: first}
	}
	for known.End < l.count && l.keepsPlaces(read, known.End) {
		known.End++
	}
	for known.First > first && l.keepsPlaces(read, known.First-1) {
		known.First--
	}
	return known.First <= first && known.End == l.count
}

// keepsPlaces reports whether commit n is no undo, or one that has only reverted texts and lists and written other values.
func (l *ledger) keepsPlaces(read *core.Reader, n int) bool {
	if l.doc.History.Undos[n] == nil {
		return true
	}
	var reverted state.WriteSet
	for path, op := range read.Edits(n) {
		name := path[len(path)-1]
		switch {
		case op.Code == commit.OpRevert:
			reverted.Reach(path)
		case op.Code == commit.OpMake:
		case name.Ordered() && !reverted.Covers(path), name.Kind == commit.Map && l.clearsUnreverted(n, path):
			return false
		}
	}
	return read.Err == nil && !l.doc.IsUpkeep(n)
}

// clearsUnreverted reports whether commit n, which clears a map, has deleted from a text or list in it that it does not revert.
func (l *ledger) clearsUnreverted(n int, path []state.Name) (found bool) {
	if m := l.doc.State.Root.Descend(path); m != nil {
		m.Walk(func(o *state.Object) {
			found = found || (o.Name.Ordered() && o.Sequence().Edited(n) && !o.Sequence().Reverts(n))
		})
	}
	return found
}
