package replica

import (
	"context"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/spaces"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// ErrPending means that edits are still being written, and will take effect unless the process
// or the disk fails. A retry may apply them twice.
var ErrPending = stored.ErrPending

// Update applies the edits of f atomically. It returns their commit's ID once that is on disk,
// or the zero ID if there were no edits. After an error nothing has changed, except for
// [ErrPending]: ctx ended during the write, and the ID is returned if known.
//
// Each Update is one commit and one step of Undo, unless Options.Window combines them. f runs
// with the document locked, and may run more than once. It may call View, Get and similar
// reads, which do not show its edits; changing or waiting for the same document returns
// [ErrInUpdate].
func (d *Doc) Update(ctx context.Context, f func(*crdt.Tx) error) (commit.ID, error) {
	return spaces.WhenReleased(ctx, d.place, func() (commit.ID, error) { return d.stored.Update(ctx, f) })
}

// Gather is like Update for edits that need no separate Undo. Edits that arrive while the disk
// is busy share one commit, which is cheaper.
func (d *Doc) Gather(ctx context.Context, f func(*crdt.Tx) error) (commit.ID, error) {
	return spaces.WhenReleased(ctx, d.place, func() (commit.ID, error) { return d.stored.Gather(ctx, f) })
}

// ErrInUpdate means that the function passed to Update tried to edit the same document, wait
// for it or read its history. View, Get and similar reads work there, and do not show the
// function's edits.
var ErrInUpdate = stored.ErrInUpdate
