package replica

import (
	"context"
	"errors"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// correctUndos restores the edits among received commits that an undo of this node has overridden. A failure is only
// logged, since the commits are stored. The caller holds the turn.
func (d *Doc) correctUndos(ctx context.Context, applied []block.Block) {
	ctx = context.WithoutCancel(ctx) // the commits do not arrive again
	crossed := false
	err := d.useInTurn(ctx, func(s *state) error {
		crossed = s.core.CrossesUndo(applied) && s.core.Role(d.replica.author) >= commit.Write
		return nil
	})
	if crossed {
		_, err = d.commitEdit(ctx, nil, func(core *crdt.Doc) error { return core.CorrectUndos(applied) })
	}
	if err != nil {
		d.replica.log.Warn("restore edits that are concurrent with an undo", "doc", d.id, "err", err)
	}
}

// retire erases the content of deleted items, and names a horizon.
func (c *change) retire() error {
	core := c.state.core
	if core.Role(commit.AuthorOf(c.key)) >= commit.Manage {
		err := core.EraseDeleted()
		if errors.Is(err, crdt.ErrEpoch) {
			err = errors.Join(c.prepareEdit(), core.EraseDeleted())
		}
		if err == nil {
			_, err = c.sealAll()
		}
		if err != nil {
			return err
		}
	}
	blocks, _, err := core.Retire(c.key, c.now)
	c.add(blocks...)
	return err
}
