package exchange

import (
	"context"
	"fmt"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/web"
	"github.com/p2pnode/p2pnode/internal/net/dialerr"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// find begins a search for providers.
func (d *driver) find(ctx context.Context, a fetch.Find) {
	search, cancel := context.WithTimeout(ctx, findTime)
	d.finds[a.Cid] = cancel
	d.async(ctx, func() any {
		defer cancel()
		// The search may be stopped, but the engine still waits for its end.
		return d.x.find(search, a)
	})
}

// find searches for the providers of a block under its key. A public search uses Options.Public.
func (x *Exchange) find(ctx context.Context, a fetch.Find) fetch.Found {
	c, finder, public := a.Cid, x.o.Finder, a.Public && x.o.Public != nil
	if public {
		finder = x.o.Public
	}
	e := fetch.Found{Cid: c}
	if !a.Key.Defined() {
		return e
	}

	// Each provider is posted as soon as it is found, so that its dial need not wait for the end of the search.
	for info, err := range finder.FindProviders(ctx, a.Key) {
		if err != nil {
			e.Err = err
			x.findErr.Store(&err)
			x.log.Debug("find providers", "cid", c, "err", err)
			break
		}
		if info.ID == x.host.ID() || info.ID == "" || x.isBanned(info.ID) {
			continue
		}
		if public && !x.notePublicProvider(ctx, a, &info) {
			continue
		}
		if len(info.Addrs) > 0 {
			x.host.Peerstore().AddAddrs(info.ID, info.Addrs, addrTime)
		}
		if x.post(ctx, fetch.Provider{Cid: c, Peer: info.ID}) != nil {
			break
		}
	}
	return e
}

// notePublicProvider records a provider from a public search. It moves the provider's URLs out of info to the loop,
// and reports whether the provider is also a peer to dial.
func (x *Exchange) notePublicProvider(ctx context.Context, a fetch.Find, info *peer.AddrInfo) bool {
	if x.o.Web != nil && len(info.Addrs) > 0 {
		var urls []string
		urls, info.Addrs = x.o.Web.Split(info.Addrs)
		if len(urls) > 0 {
			x.post(ctx, web.Providers{Cid: a.Cid, URLs: urls})
		}
		if len(info.Addrs) == 0 {
			return false
		}
	}
	x.publicProviders.add(info.ID)
	return true
}

// dial connects to a provider, if need be at addresses newer than those of its record.
func (x *Exchange) dial(ctx context.Context, p peer.ID) fetch.DialFailed {
	err := x.dials.Acquire(ctx, 1)
	if err == nil {
		redial.DropUnpunched(x.host, p)
		err = redial.Twice(ctx, x.host, p, func(attempt context.Context) error {
			if err := x.connect(attempt, p); err != nil {
				return err
			}
			return x.negotiate(ctx, p) // a second attempt may be too short for a hole punch
		})
		x.dials.Release(1)
	}

	if err != nil && !x.relocate(ctx, p) {
		x.log.Debug("dial provider", "peer", p, "err", err)
	}
	x.post(ctx, refresh{p})
	return fetch.DialFailed{Peer: p, Err: err} // of no effect if refresh found it up
}

// connect makes one attempt to connect to a peer.
func (x *Exchange) connect(ctx context.Context, p peer.ID) error {
	dial, cancel := redial.Within(ctx, x.host, p, dialTime)
	defer cancel()
	return netpath.Err(dial, x.host.Connect(dial, peer.AddrInfo{ID: p}))
}

// negotiate finds the common protocols with a connected peer, unless identify has. libp2p gives identify up
// for good after a few seconds, and a peer that serves a crowd takes longer to answer.
//
// The swarm protocol is offered first. A peer that is known to speak only bitswap would be asked by CID for blocks that
// cannot resume, and for the same ones again once it turns out to speak both.
func (x *Exchange) negotiate(ctx context.Context, p peer.ID) error {
	if err := x.agree(ctx, p, x.spoken()); err != nil {
		return err
	}
	return x.agree(ctx, p, protocols)
}

// agree finds the first of the offered protocols that a peer speaks, unless it is known to speak bitswap.
func (x *Exchange) agree(ctx context.Context, p peer.ID, offered []protocol.ID) error {
	if x.speaks(p, protocols) != "" {
		return nil
	}

	var cancel context.CancelFunc
	if x.host.Network().Connectedness(p) == network.Limited { // NewStream awaits a hole, of which traffic on the relay is no sign
		ctx, cancel = context.WithTimeout(ctx, redial.PunchLimit(x.host, p))
	} else {
		ctx, cancel = netpath.WithTimeout(ctx, x.host, p, dialTime)
	}
	defer cancel()

	s, err := x.host.NewStream(ctx, p, offered...)
	if err != nil && x.host.Network().Connectedness(p) == network.Limited {
		return dialerr.ErrNoHole
	}
	if err != nil {
		return fmt.Errorf("agree on a protocol: %w", netpath.Err(ctx, err))
	}
	return s.Close() // the peerstore now lists the protocol
}
