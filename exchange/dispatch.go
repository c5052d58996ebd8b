package exchange

import (
	"context"
	"slices"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/swap"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
)

// deliver hands a block on, and tags its sender so that the connection manager trims others first.
func (d *driver) deliver(b received, from peer.ID, sessions []uint64) {
	if d.x.failIfDenied(b.Cid()) {
		return
	}
	d.kept += d.x.deliver(b, from, sessions)
	if r := d.remotes[from]; r != nil && !r.tagged {
		r.tagged = true
		d.x.host.ConnManager().TagPeer(from, connTag, connValue)
	}
}

// deliverAndCancel delivers a block of the swarm, and cancels swap's wants for it.
func (d *driver) deliverAndCancel(ctx context.Context, a swarm.Deliver) {
	b := received{a.Block, d.buffer, a.Mixed}
	for _, id := range d.x.sessionsFor(b.Cid()) {
		d.stepSwap(ctx, swap.Drop{Session: id, Cids: []cid.Cid{b.Cid()}})
	}
	d.deliver(b, a.From, a.IDs)
}

// deliverStored hands out a block that reached the store without the exchange, and cancels the wants for it.
func (d *driver) deliverStored(ctx context.Context, b block.Block) {
	for _, w := range d.x.takeWaiting(b.Cid()) {
		d.stepSwap(ctx, swap.Drop{Session: w.s.id, Cids: []cid.Cid{b.Cid()}})
		w.wake(result{b: b, unproven: true})
	}
}

// noteRootProvider tells the swarm machine when a member's bitswap message shows that it has the root of a DAG.
func (d *driver) noteRootProvider(ctx context.Context, e swap.Received) {
	if d.members[e.Peer] == nil {
		return
	}
	name := func(c cid.Cid) {
		if d.swarm.Seeks(c) {
			d.stepSwarm(ctx, swarm.Provider{Peer: e.Peer, Root: c})
		}
	}
	for _, b := range e.Blocks {
		name(b.Cid())
	}
	for _, c := range e.Haves {
		name(c)
	}
}

// want routes blocks to the swarm machine if it claims them, and to swap if not. They are parked
// while it has not decided.
func (d *driver) want(ctx context.Context, e swap.Want) {
	var claimed, soon, byCID []cid.Cid
	// Blocks that were delivered since the request must not be fetched again.
	for _, c := range d.x.stillWanted(e.Cids) {
		switch d.swarm.Claim(e.Session, c) {
		case swarm.Claimed:
			if d.x.isAwaited(c) {
				claimed = append(claimed, c)
			} else {
				soon = append(soon, c)
			}
		case swarm.Undecided:
			d.parked[e.Session] = append(d.parked[e.Session], c)
		case swarm.Unclaimed:
			byCID = append(byCID, c)
			soon = append(soon, c) // a swarm peer that has it may still come
		}
	}
	if len(claimed) > 0 {
		d.stepSwarm(ctx, swarm.Hurry{ID: e.Session, Cids: claimed, Soon: d.orders[e.Session] == swarm.Rarest})
	}
	if len(soon) > 0 {
		d.stepSwarm(ctx, swarm.Hurry{ID: e.Session, Cids: soon, Soon: true})
	}
	d.wantByCID(ctx, e.Session, byCID)
}

// reroute routes the sessions' wants again, after the swarm machine has changed its claims.
func (d *driver) reroute(ctx context.Context, sessions []uint64) {
	for _, id := range sessions {
		parked := d.parked[id]
		delete(d.parked, id)
		wanted := d.x.wantedBy(id)
		// The blocks that were requested by CID and that the swarm now claims.
		claimed := slices.DeleteFunc(slices.Clone(wanted), func(c cid.Cid) bool { return d.swarm.Claim(id, c) != swarm.Claimed })
		if len(claimed) > 0 {
			d.stepSwap(ctx, swap.Drop{Session: id, Cids: claimed})
		}
		parked = append(parked, claimed...)
		if len(parked) > 0 {
			d.want(ctx, swap.Want{Session: id, Cids: parked})
		}
		d.stepSwarm(ctx, swarm.Hurry{ID: id, Cids: wanted, Soon: true})
	}
}

// handOverToSwap hands the leaves that no swarm peer has over to swap.
func (d *driver) handOverToSwap(ctx context.Context, a swarm.Lack) {
	for _, id := range a.IDs {
		if cids := d.x.stillWanted(slices.Clone(a.Cids)); len(cids) > 0 {
			d.wantByCID(ctx, id, cids)
			if slices.Contains(cids, a.First) {
				d.wantByCID(ctx, id, []cid.Cid{a.First}) // a repeated want goes before all others
			}
		}
	}
}

// failWant fails the waits for a block that swap has given up, except in sessions whose swarm or HTTP providers may
// still deliver it.
func (d *driver) failWant(ctx context.Context, a swap.Fail) {
	var stillTrying []uint64
	for _, id := range d.x.sessionsFor(a.Cid) {
		if d.webMayDeliver(ctx, id, a.Cid) {
			stillTrying = append(stillTrying, id)
		} else {
			d.stepSwarm(ctx, swarm.Missing{ID: id, Cid: a.Cid})
		}
	}
	d.x.fail(a, func(id uint64) bool {
		return slices.Contains(stillTrying, id) || d.swarm.Claim(id, a.Cid) != swarm.Unclaimed
	})
}

// sessionOpen reports whether a session is open, so that its CloseSession is still to come.
func (x *Exchange) sessionOpen(id uint64) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.sessions[id] != nil
}

// sessionsFor lists the sessions that wait for a block.
func (x *Exchange) sessionsFor(c cid.Cid) (ids []uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, w := range x.waiting[c] {
		if !slices.Contains(ids, w.s.id) {
			ids = append(ids, w.s.id)
		}
	}
	return ids
}

// wantedBy lists the blocks that a session waits for.
func (x *Exchange) wantedBy(id uint64) (cids []cid.Cid) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for c, list := range x.waiting {
		if slices.ContainsFunc(list, func(w *waiter) bool { return w.s.id == id }) {
			cids = append(cids, c)
		}
	}
	return cids
}
