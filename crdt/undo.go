package crdt

import (
	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/undo"
)

// Undo reverts the author's latest commit that is not yet undone, in a new open commit that the
// caller must seal. Later edits by others stay, and no change is reverted twice. An undone
// commit counts as never made, so several authors can undo in any order, and an item that it
// has inserted disappears with their edits of it.
//
//   - Its insertions in a text or list are hidden. The elements that it alone deleted show again,
//     with their marks and cursors.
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
// In texts and lists an undo merges with all concurrent edits and undos. Release 0.6.0 refuses its commit. Only if a
// horizon was named since the undone commit does it insert copies instead. Other values get ordinary edits, which can
// override a concurrent edit until [Doc.CorrectUndos] is called.
func (d *Doc) Undo() error { return d.undos.Undo() }

// Redo reverts the author's latest Undo that is not yet redone. The error is [ErrMissing] if
// there is none, or if the author has edited since. Seal as for Undo.
func (d *Doc) Redo() error { return d.undos.Redo() }

// RevertMax is the maximum number of commits that [Doc.Revert] takes: one commit must list them all.
const RevertMax = undo.RevertMax // 2,048

// Revert is like Undo for chosen commits of the author, which need not be the latest. Reverting the commits of a revert
// redoes it. Commits that are undone, void or compacted are ignored, like migrations; [ErrMissing] means that none is left.
func (d *Doc) Revert(commits ...commit.ID) error { return d.undos.Revert(commits...) }

// CrossesUndo reports whether any of the commits that Apply has just applied is concurrent with an undo or a migration
// of the author, or whether a removal or a new key may call for the correction of a migration. Then call CorrectUndos.
// Some corrections wait for others, so after sealing them ask again, without commits.
func (d *Doc) CrossesUndo(applied []block.Block) bool { return d.corrections.IsDue(applied) }

// CorrectUndos makes the edits that the author's undos would have made, had the applied commits arrived before them.
// It corrects registers, sets and erased items, and the author's migrations too: see [Tx.Migrate]. If all is right, it
// does nothing. Seal as for Undo; Undo and Redo pass over these commits.
func (d *Doc) CorrectUndos(applied []block.Block) error { return d.corrections.Correct(applied) }

// EraseDeleted removes the content that deleted items of lists and trees have kept for an undo, so that a later horizon
// drops it. An undo then restores a copy. Without such content it does nothing. Seal as for Undo.
func (d *Doc) EraseDeleted() error { return d.undos.EraseDeleted() }
