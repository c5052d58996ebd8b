package exchange

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	libp2pswarm "github.com/libp2p/go-libp2p/p2p/net/swarm"

	"github.com/p2pnode/p2pnode/exchange/swap"
	"github.com/p2pnode/p2pnode/internal/cause"
)

// find begins a search for providers.
func (d *driver) find(ctx context.Context, a swap.Find) {
	search, cancel := context.WithTimeout(ctx, findTime)
	d.finds[a.Cid] = cancel
	by := d.x.searchName(a)
	d.async(ctx, func() any {
		defer cancel()
		// The search may be stopped, but the machine still waits for its end.
		return d.x.find(search, a.Cid, by)
	})
}

// searchName is what a search names, to the Finder and so to strangers: the block, unless a session
// has another name for all that it fetches. It is undefined if all sessions are restricted or closed.
func (x *Exchange) searchName(a swap.Find) (name cid.Cid) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, id := range a.Sessions {
		switch s := x.sessions[id]; {
		case s == nil:
		case s.by.Defined():
			return s.by
		case s.may == nil:
			name = a.Cid
		}
	}
	return name
}

// find searches for providers of c by a name.
func (x *Exchange) find(ctx context.Context, c, by cid.Cid) swap.Found {
	e := swap.Found{Cid: c}
	if !by.Defined() {
		return e
	}
	for info, err := range x.o.Finder.FindProviders(ctx, by) {
		if err != nil {
			e.Err = err
			x.findErr.Store(&err)
			x.log.Debug("find providers", "cid", c, "err", err)
			break
		}
		if info.ID == x.host.ID() || info.ID == "" || x.isBanned(info.ID) {
			continue
		}
		if len(info.Addrs) > 0 {
			x.host.Peerstore().AddAddrs(info.ID, info.Addrs, addrTime)
		}
		if x.post(ctx, swap.Provider{Cid: c, Peer: info.ID}) != nil {
			break
		}
	}
	return e
}

// dial connects to a provider.
func (x *Exchange) dial(ctx context.Context, p peer.ID) swap.DialFailed {
	if err := x.dials.Acquire(ctx, 1); err != nil {
		return swap.DialFailed{Peer: p, Err: err}
	}
	defer x.dials.Release(1)
	began := time.Now()
	err := x.connect(ctx, p)
	// Retry a dial that failed at once. The peer may have dialled too, and closed one connection or
	// given its dial up; or libp2p is backing off after somebody else's attempt.
	retry := err != nil && time.Since(began) <= dialAgainDelay && len(x.host.Peerstore().Addrs(p)) > 0
	if retry && sleep(dialAgainDelay, ctx.Done()) {
		first := err
		if s, ok := x.host.Network().(*libp2pswarm.Swarm); ok {
			s.Backoff().Clear(p) // a forced dial would skip it too, but use no relay
		}
		if err = x.connect(ctx, p); err != nil {
			err = errors.Join(first, err) // either may say why
		}
	}
	if err != nil {
		x.log.Debug("dial provider", "peer", p, "err", err)
	}
	x.post(ctx, refresh{p})
	return swap.DialFailed{Peer: p, Err: err} // of no effect if refresh found it up
}

// connect connects to a peer and finds out which version of bitswap it speaks.
func (x *Exchange) connect(ctx context.Context, p peer.ID) error {
	dial, cancel := context.WithTimeout(ctx, dialTime)
	defer cancel()
	if err := x.host.Connect(dial, peer.AddrInfo{ID: p}); err != nil || x.speaks(p, protocols) != "" {
		return err
	}
	return x.agree(ctx, p)
}

// holeTime is how long to wait for a direct connection to replace one through a limited relay, which
// NewStream does. It covers a failed hole punch and the next attempt.
const holeTime = 8 * time.Second

// agree finds a protocol to speak with a connected peer that libp2p has not identified:
// it gives that up after a few seconds, once and for all, and the answer of a peer that
// serves a crowd takes longer.
func (x *Exchange) agree(ctx context.Context, p peer.ID) error {
	patience := dialTime
	if x.host.Network().Connectedness(p) == network.Limited {
		patience = holeTime
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	s, err := x.host.NewStream(ctx, p, protocols...)
	if err != nil && x.host.Network().Connectedness(p) == network.Limited {
		return cause.ErrNoHole
	}
	if err != nil {
		return fmt.Errorf("agree on a protocol: %w", err)
	}
	return s.Close() // the host has noted what was agreed
}
