package relayservice

import (
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	ma "github.com/multiformats/go-multiaddr"
)

// identifyTime is how long a request waits for the list of its sender's protocols.
const identifyTime = 5 * time.Second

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
	g.awaitIdentify(p)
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
	g.awaitIdentify(from)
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
	spoken, err := g.host.Peerstore().SupportsProtocols(p, g.member)
	return err == nil && len(spoken) > 0
}

// awaitIdentify waits until the protocols of p are known, unless an allow-list makes them irrelevant.
func (g *gate) awaitIdentify(p peer.ID) {
	h, ok := g.host.(interface{ IDService() identify.IDService })
	if !ok || g.allowList() != nil {
		return
	}
	timeout := time.NewTimer(identifyTime)
	defer timeout.Stop()
	for _, c := range g.host.Network().ConnsToPeer(p) {
		select {
		case <-h.IDService().IdentifyWait(c):
		case <-timeout.C:
			return
		}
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
