package replica

import (
	"context"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// AmendmentBlocks returns the document's amendments.
func (d *Doc) AmendmentBlocks(ctx context.Context) []block.Block {
	list, _ := stored.Query(ctx, &d.stored, func(s *stored.State) []block.Block { return s.Core.Amendments() })
	return list
}

// Expect adds a document without commits.
func (r *Replica) Expect(ctx context.Context, id commit.ID, private bool) (*Doc, error) {
	d, _, err := r.ensure(ctx, id, "", store.History{Private: private})
	return d, err
}
