package carrier

import (
	"context"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/packer"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// pullPlan is the answer to a pull, taken from one consistent state.
type pullPlan struct {
	tip       store.Tip
	count     uint64      // commits after the horizon
	missing   []commit.ID // the commits that the peer lacks
	peerAhead bool        // the peer has named unknown commits
	base      *crdt.Base  // to send first, or nil
}

// plan chooses the commits to send to a peer that has named these landmarks.
func (d *Doc) plan(ctx context.Context, have []commit.ID) (p pullPlan, err error) {
	look := func(s *stored.State) (err error) {
		p = pullPlan{tip: s.Tip, count: uint64(s.Core.Recent()), missing: s.Core.Since(store.IDs(s.Tip.Heads), have)}
		p.peerAhead = slices.ContainsFunc(have, func(id commit.ID) bool { return !s.Core.Has(id) })
		if s.Core.Compacted() && !slices.ContainsFunc(have, s.Core.Has) {
			p.base = new(crdt.Base)
			*p.base, err = s.Core.Origin()
		}
		return err
	}
	if err := d.stored.Use(ctx, look); err != nil || p.base == nil {
		return p, err
	}
	// While Compact writes, the base is in memory before the commits that prove it are on disk.
	turn, err := d.stored.TakeTurn(ctx)
	if err != nil {
		return p, err
	}
	defer turn.End()
	err = turn.Use(ctx, look)
	return p, err
}

// Send answers a pull with the stored commits that the peer lacks. If the request names unknown
// commits, it also schedules a pull from that peer.
func (d *Doc) Send(ctx context.Context, st *stream.Stream, to peer.ID, req wire.Request) error {
	ctx, cancel := context.WithDeadline(ctx, st.End)
	defer cancel()
	x, err := d.plan(ctx, req.Have)
	if err != nil {
		return err
	}
	if st.Admitted != nil && !st.Admitted() { // the plan may hold commits that follow the peer's removal
		st.Reply(wire.Busy)
		return nil
	}

	if x.peerAhead && x.base == nil { // with a base, the unknown commits precede the horizon
		d.syncer.PullSoon(to)
	}
	// If the peer may have many of the commits that seem missing, it is told to reconcile first.
	if x.base == nil && needsSurvey(req.Commits, x.count-min(x.count, uint64(len(x.missing))), len(x.missing)) {
		st.Reply(wire.Unclear)
		return nil
	}

	if _, err := st.Write([]byte{byte(wire.OK)}); err != nil {
		return err
	}
	p := packer.Packer{Store: d.set.Store, Doc: d.stored.ID(), Key: d.set.Key, Live: d.liveHeads, Bundle: wire.NewBundleWriter(st)}
	if x.base != nil {
		if err := p.Bundle.Base(*x.base); err != nil {
			return err
		}
	}
	if err := p.Pack(ctx, x.tip, x.missing); err != nil {
		return err
	}
	return p.Bundle.Close()
}

// liveHeads returns those heads that are still part of the document.
func (d *Doc) liveHeads(ctx context.Context, heads []crdt.Head) ([]crdt.Head, error) {
	return stored.Query(ctx, d.stored, func(s *stored.State) []crdt.Head {
		return slices.DeleteFunc(slices.Clone(heads), func(h crdt.Head) bool { return !s.Core.Has(h.ID) })
	})
}
