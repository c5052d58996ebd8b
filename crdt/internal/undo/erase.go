package undo

import (
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/anchor"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/richtext"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// EraseDeleted removes the content that deleted items have kept for an undo, and the marks of deleted text.
func (u *Undoer) EraseDeleted() error {
	if err := u.doc.History.CheckSealed("erase deleted items of"); err != nil {
		return err
	}
	tx := edit.NewTx(u.doc)
	u.erase(tx, nil, u.doc.State.Root)
	return u.editor.Upkeep(tx.Edits)
}

// erase erases within the map m, which is at a path.
func (u *Undoer) erase(tx *edit.Tx, at *edit.Path, m *state.Object) {
	for _, o := range m.Children() {
		switch {
		case o.IsDeleted(u.doc.History):
			tx.Clear(tx.Path(at, o.Name))
		case o.Name.HoldsMarks():
			u.eraseMarks(tx, at, o)
		case o.Name.Kind == commit.Map:
			u.erase(tx, tx.Path(at, o.Name), o)
		}
	}
}

// eraseMarks removes the marks whose characters are all deleted, so that a later horizon drops them.
func (u *Undoer) eraseMarks(tx *edit.Tx, at *edit.Path, m *state.Object) {
	found, _ := u.texts.Find(m) // the others stay
	for _, mark := range found {
		if mark.IsEmpty() {
			richtext.Write(tx, at, m.Name, anchor.Clear(mark.ID))
		}
	}
}

// touchErased makes an undo restore the whole of some items that these commits have erased. wanted gets the path of an
// item's live key.
func (r *reverting) touchErased(commits []int, wanted func(live []state.Name) bool) {
	for _, n := range commits {
		if !r.doc.IsUpkeep(n) {
			continue
		}
		for path, op := range r.Edits(n) {
			if op.Code == commit.OpClear && path[len(path)-1].Kind == commit.Map && wanted(append(path, state.LiveName())) {
				*r.Touched.Reach(path), r.First = state.WriteSet{Edited: true, Cleared: true, Made: true, Hidden: true}, min(r.First, n)
			}
		}
	}
}
