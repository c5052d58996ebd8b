package p2phost

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/net/maddr"
)

const (
	// raceRelaysMax is how many relays of one peer are raced: the peer chooses its addresses.
	raceRelaysMax = 3
	// raceStagger is the head start of each relay over the next, so that usually only one is dialled.
	raceStagger = 300 * time.Millisecond
	// raceTime bounds the race, during which the peer is not dialled.
	raceTime = 2 * time.Second
	// idleRelayDelay is the head start of the circuits through a connected relay.
	idleRelayDelay = 2 * time.Second
)

// circuits makes libp2p dial a peer with several relays through one that answers. libp2p tries a peer's circuits
// one at a time, so a relay that is gone would hold up the others for five seconds.
type circuits struct {
	host atomic.Pointer[host.Host] // nil until the host exists
}

// ranker adds that preference to a ranker.
func (c *circuits) ranker(rank network.DialRanker) network.DialRanker {
	return func(addrs []ma.Multiaddr) []network.AddrDelay {
		h, relays := c.host.Load(), relaysIn(addrs)
		if h == nil || len(relays) < 2 {
			return rank(addrs)
		}
		connected := func(relay peer.AddrInfo) bool { return (*h).Network().Connectedness(relay.ID) == network.Connected }
		direct := func(a ma.Multiaddr) bool { return !maddr.IsRelayed(a) }
		if !slices.ContainsFunc(relays, connected) && !slices.ContainsFunc(addrs, direct) {
			race(*h, relays[:min(len(relays), raceRelaysMax)])
		}
		if !slices.ContainsFunc(relays, connected) {
			return rank(addrs)
		}
		var first, later []ma.Multiaddr
		for _, a := range addrs {
			if direct(a) || connected(peer.AddrInfo{ID: maddr.RelayID(a)}) {
				first = append(first, a)
			} else {
				later = append(later, a)
			}
		}
		ranked := rank(first)
		for _, d := range rank(later) {
			ranked = append(ranked, network.AddrDelay{Addr: d.Addr, Delay: d.Delay + idleRelayDelay})
		}
		return ranked
	}
}

func relaysIn(addrs []ma.Multiaddr) []peer.AddrInfo {
	var hops []ma.Multiaddr
	for _, a := range addrs {
		if maddr.RelayID(a) != "" {
			hops = append(hops, maddr.RelayAddr(a))
		}
	}
	relays, _ := peer.AddrInfosFromP2pAddrs(hops...) // each names its relay
	return relays
}

// race dials relays until one is connected, all have failed, or raceTime is over.
func race(h host.Host, relays []peer.AddrInfo) {
	ctx, cancel := context.WithCancel(context.Background()) // a ranker gets no context; a deadline would earn a backoff
	defer cancel()
	defer time.AfterFunc(raceTime, cancel).Stop()
	var dials sync.WaitGroup
	defer dials.Wait()
	for _, relay := range relays {
		ended := make(chan struct{})
		dials.Go(func() {
			defer close(ended)
			h.Peerstore().AddAddrs(relay.ID, relay.Addrs, peerstore.TempAddrTTL)
			if _, err := h.Network().DialPeer(ctx, relay.ID); err == nil {
				cancel()
			}
		})
		select {
		case <-ended:
		case <-time.After(raceStagger):
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			return
		}
	}
}
