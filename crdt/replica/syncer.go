package replica

import (
	"context"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/syncer"
)

// forSyncer returns the document as its syncer sees it.
func (d *Doc) forSyncer() syncer.Doc {
	return syncer.Doc{ID: d.id, Begun: d.stored.Begun(), Gone: d.stored.Gone(), Proven: &d.proven, Local: local{d}}
}

// local implements syncer.Local. On Doc itself these methods would be public API.
type local struct{ doc *Doc }

func (l local) Has(ctx context.Context, ids ...commit.ID) (bool, error) {
	return l.doc.stored.Has(ctx, ids...)
}

func (l local) Read(ctx context.Context, f func(*crdt.Doc, store.Tip)) error {
	return l.doc.stored.Use(ctx, func(s *stored.State) error { f(s.Core, s.Tip); return nil })
}

func (l local) Pull(ctx context.Context, from peer.ID) (int, error) { return l.doc.pull(ctx, from) }

func (l local) Receive(ctx context.Context, from peer.ID, blocks []block.Block, heads []crdt.Head) (crdt.Report, error) {
	return l.doc.stored.Receive(ctx, from, blocks, heads)
}

func (l local) GuardPeer(ctx context.Context, from peer.ID, f func(context.Context) error) error {
	return l.doc.stored.GuardPeer(ctx, from, f)
}
