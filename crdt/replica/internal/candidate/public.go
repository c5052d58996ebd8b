package candidate

import (
	"context"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// absorbPublic absorbs a history of version 1, whose horizon excludes every commit that does not follow it.
func absorbPublic(ctx context.Context, turn stored.Turn, from peer.ID, b *Candidate, h store.History) (applied int, err error) {
	var how relation
	var tip store.Tip
	look := func(s *stored.State) error { how, tip = b.relationTo(s.Core), s.Tip; return nil }
	if err := turn.Use(ctx, look); err != nil {
		return 0, err
	}
	switch how {
	case overlapping:
		report, err := turn.Integrate(ctx, from, h.Blocks, h.Heads)
		return len(report.Applied), err
	case newer:
		return len(h.Blocks), turn.Replace(context.WithoutCancel(ctx), tip, h, stored.Compacted) // a cancellation must not leave it half done
	}
	return 0, nil
}

func (b *Candidate) relationTo(local *crdt.Doc) relation {
	if b.Base == nil || local.Has(b.Base.At) {
		return overlapping
	}
	if origin, err := local.Origin(); err == nil && b.Core.Has(origin.At) {
		return overlapping
	}
	if b.Core.Outranks(local) {
		return newer
	}
	return older
}
