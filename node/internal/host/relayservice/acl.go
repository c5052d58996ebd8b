package relayservice

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	ma "github.com/multiformats/go-multiaddr"
)

// membershipTime is how long a request waits for its sender to show that it is a member: the five seconds after which
// libp2p gives identify up, and as long again for the question that follows.
const membershipTime = 10 * time.Second

// gate decides which peers may reserve and dial. It implements relay.ACLFilter.
type gate struct {
	host   host.Host
	member protocol.ID
	log    *slog.Logger

	mu      sync.Mutex
	allowed []peer.ID            // see Policy.Allow
	holders map[peer.ID]struct{} // admitted to reserve; connected when the last one was added
}

func newGate(h host.Host, member protocol.ID, log *slog.Logger) *gate {
	return &gate{host: h, member: member, log: log, holders: make(map[peer.ID]struct{})}
}

// AllowReserve implements relay.ACLFilter.
func (g *gate) AllowReserve(p peer.ID, from ma.Multiaddr) bool {
	g.learnMembership(p)
	if !g.hold(p) {
		g.log.Info("refused a relay reservation", "peer", p, "addr", from)
		return false
	}
	return true
}

// hold records p as a holder if it is admitted, in one step, so that setAllowed misses none.
func (g *gate) hold(p peer.ID) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.admits(p) {
		return false
	}
	maps.DeleteFunc(g.holders, func(id peer.ID, _ struct{}) bool {
		return g.host.Network().Connectedness(id) != network.Connected
	})
	g.holders[p] = struct{}{}
	return true
}

// AllowConnect implements relay.ACLFilter.
func (g *gate) AllowConnect(from peer.ID, _ ma.Multiaddr, to peer.ID) bool {
	g.learnMembership(from)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.allowed != nil {
		return g.admits(to)
	}
	return g.admits(from) // the target needs a reservation, so it is a member too
}

// admits reports whether p may reserve. The caller holds mu.
func (g *gate) admits(p peer.ID) bool {
	if g.allowed != nil {
		return slices.Contains(g.allowed, p)
	}
	return g.isMember(p)
}

func (g *gate) isMember(p peer.ID) bool {
	spoken, err := g.host.Peerstore().SupportsProtocols(p, g.member)
	return err == nil && len(spoken) > 0
}

// learnMembership has the peerstore list a member as such, unless an allow-list makes that irrelevant. Identify alone
// would not do: libp2p gives it up on a slow line, and a peer that has just started may send an incomplete list.
func (g *gate) learnMembership(p peer.ID) {
	if g.allowList() != nil || g.isMember(p) {
		return
	}

	ctx, cancel := context.WithTimeout(context.Background(), membershipTime)
	defer cancel()
	ctx = network.WithAllowLimitedConn(network.WithNoDial(ctx, "membership"), "membership")
	if s, err := g.host.NewStream(ctx, p, g.member); err == nil { // it awaits identify, and then asks the peer
		_ = s.Reset()
	}
}

// setAllowed replaces the allow-list, and returns the holders that are no longer admitted.
func (g *gate) setAllowed(list []peer.ID) (evicted []peer.ID) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.allowed = list
	for p := range g.holders {
		if !g.admits(p) {
			delete(g.holders, p)
			evicted = append(evicted, p)
		}
	}
	return evicted
}

func (g *gate) allowList() []peer.ID {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Clone(g.allowed)
}
