package undo

import (
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
)

// ReapplyEdits makes the edits that a recovery has voided again, as this author's.
func (u *Undoer) ReapplyEdits() error {
	if err := u.doc.History.CheckSealed("apply lost edits to"); err != nil {
		return err
	}
	e, err := u.doc.Rules.LostEdits(u.doc.Ops)
	if err != nil || len(e.Pending) == 0 {
		return err
	}
	if err := u.copyEdits(e); err != nil {
		u.editor.Discard()
		return fmt.Errorf("apply lost edits to %s: %w", u.doc.ID, err)
	}
	return nil
}

// copyEdits turns the pending edits on, as an undo turns edits off. Earlier copies give way to their originals, on which
// the pending edits build.
func (u *Undoer) copyEdits(e rules.LostEdits) error {
	h := u.doc.History
	if slices.ContainsFunc(e.Pending, u.doc.Rules.IsLocked) {
		return rules.ErrLocked
	}
	if err := u.editor.Writable(); err != nil {
		return err
	}

	// The edits to make are the difference between two histories. Both have the originals in place of the earlier
	// copies, and the second has the pending edits too.
	from, to := u.skipping(e.Copies), u.skipping(e.Copies)
	from.revived = slices.Sorted(slices.Values(e.Copied))
	to.revived = slices.Sorted(slices.Values(slices.Concat(e.Copied, e.Pending)))
	first := to.revived[0]
	r := u.newReverting(first, e.Pending, &transition{from: from, to: to, first: first})
	r.Judge = to
	if err := r.Touched.Load(r.doc, e.Pending...); err != nil {
		return err
	}
	if err := r.Find(); err != nil {
		return err
	}

	tx := edit.NewTx(u.doc)
	r.keys(tx, nil, r.Touched, u.doc.State.Root, r.Root)
	r.revertMarks(tx)
	r.Fail(tx.Err)
	if r.Err != nil {
		return r.Err
	}

	// The new commits name the latest pending edits, by which LostEdits recognises them as copies.
	var latest []int
	for _, n := range slices.Backward(e.Pending) {
		if !h.Graph.Contains(latest, n) {
			latest = slices.Insert(latest, 0, n)
		}
	}
	return u.editor.Write(edit.Backlog{Edits: tx.Edits, Undone: h.Named(latest)})
}
