package patch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	"github.com/libp2p/go-libp2p/core/transport"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
	"go.uber.org/fx"

	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// circuits is libp2p's relay transport, except that a dead or slow relay delays no other. libp2p's client dials a peer's
// circuits one at a time. Here each dial has a client of its own, and the first relay that answers gets the handshake.
type circuits struct {
	*client.Client // listens
	host           host.Host
	upgrader       *firstCircuit
	limits         *redial.Limits
}

// UseCircuits replaces libp2p's relay transport.
func UseCircuits(c *libp2p.Config) error {
	return c.Apply(libp2p.DisableRelay(), libp2p.WithFxOption(fx.Invoke(addCircuits)))
}

func addCircuits(h host.Host, s *swarm.Swarm, upgrader transport.Upgrader, limits *redial.Limits) error {
	c, err := client.New(h, upgrader)
	if err != nil {
		return fmt.Errorf("create relay transport: %w", err)
	}
	if err := s.AddTransport(circuits{c, h, &firstCircuit{Upgrader: upgrader}, limits}); err != nil {
		return fmt.Errorf("add relay transport: %w", err)
	}
	if err := s.Listen(ma.StringCast("/p2p-circuit")); err != nil {
		return fmt.Errorf("listen for relayed connections: %w", err)
	}
	c.Start()
	protectCircuits(h)
	return nil
}

// Dial implements transport.Transport. It tries the relay at all addresses that the peer's circuits name.
func (t circuits) Dial(ctx context.Context, a ma.Multiaddr, p peer.ID) (transport.CapableConn, error) {
	relay := maddr.RelayID(a)
	if relay == "" {
		return t.Client.Dial(ctx, a, p) // it explains the bad address
	}
	for _, circuit := range append(t.host.Peerstore().Addrs(p), a) {
		if maddr.RelayID(circuit) != relay {
			continue
		}
		if at, _ := peer.SplitAddr(maddr.RelayAddr(circuit)); len(at) > 0 {
			t.host.Peerstore().AddAddr(relay, at, peerstore.TempAddrTTL)
		}
	}

	// The dial of the relay has its own limits. A peer behind a relay that was slow to answer gets the time of that path.
	began := time.Now()
	reaching, cancel := redial.Within(ctx, t.host, relay, DialTime)
	defer cancel()
	if _, err := t.host.Network().DialPeer(reaching, relay); err != nil {
		return nil, fmt.Errorf("dial relay %s: %w", relay, netpath.Err(reaching, err))
	}
	silence := max(DialTime-time.Since(began), netpath.Of(t.host, relay).Timeout(DialTime/2))

	return t.limits.Dial(ctx, a, p, silence, func(ctx context.Context, answered func()) (transport.CapableConn, error) {
		dialer, err := client.New(t.host, answeredCircuit{t.upgrader, answered}) // it is never started, and so needs no Close
		if err != nil {
			return nil, fmt.Errorf("create relay transport: %w", err)
		}
		return dialer.Dial(ctx, a, p)
	})
}

// answeredCircuit reports that the peer has accepted a circuit.
type answeredCircuit struct {
	transport.Upgrader
	answered func()
}

// Upgrade implements transport.Upgrader.
func (u answeredCircuit) Upgrade(ctx context.Context, t transport.Transport, circuit manet.Conn, dir network.Direction,
	p peer.ID, scope network.ConnManagementScope) (transport.CapableConn, error) {
	u.answered()
	return u.Upgrader.Upgrade(ctx, t, circuit, dir, p, scope)
}

var errLaterCircuit = errors.New("another relay has answered first")

// firstCircuit upgrades one circuit to a peer at a time. libp2p would close a second connection at once, and with it a
// hole punch that the peer may have begun there.
type firstCircuit struct {
	transport.Upgrader
	upgrading sync.Map // a set of peer IDs
}

// Upgrade implements transport.Upgrader.
func (u *firstCircuit) Upgrade(ctx context.Context, t transport.Transport, circuit manet.Conn, dir network.Direction,
	p peer.ID, scope network.ConnManagementScope) (transport.CapableConn, error) {
	if _, busy := u.upgrading.LoadOrStore(p, nil); busy {
		_ = circuit.Close() // nothing was sent on it
		return nil, errLaterCircuit
	}
	defer u.upgrading.Delete(p)
	return u.Upgrader.Upgrade(ctx, t, circuit, dir, p, scope)
}

// protectCircuits keeps the connection manager from trimming a circuit that this host has dialled. libp2p values its
// peers no more than the many servers that a lookup leaves behind.
func protectCircuits(h host.Host) {
	h.Network().Notify(&network.NotifyBundle{
		ConnectedF: func(_ network.Network, c network.Conn) {
			for _, p := range protectedBy(c) {
				h.ConnManager().Protect(p, c.ID())
			}
		},
		DisconnectedF: func(_ network.Network, c network.Conn) {
			for _, p := range protectedBy(c) {
				h.ConnManager().Unprotect(p, c.ID())
			}
		},
	})
}

// protectedBy returns the relay of an outbound circuit. A limited circuit also protects its far end, which can earn no
// value before a hole is punched. The relay ends such a circuit after minutes.
func protectedBy(c network.Conn) []peer.ID {
	relay := maddr.RelayID(c.RemoteMultiaddr())
	switch stat := c.Stat(); {
	case relay == "" || stat.Direction != network.DirOutbound:
		return nil
	case stat.Limited:
		return []peer.ID{relay, c.RemotePeer()}
	}
	return []peer.ID{relay}
}

// OneCircuitPerRelay has a ranker drop the further circuits through each relay. libp2p dials eight addresses of a peer
// at a time, and those of one dead relay would take all places.
func OneCircuitPerRelay(rank network.DialRanker) network.DialRanker {
	return func(addrs []ma.Multiaddr) []network.AddrDelay {
		seen := make(map[peer.ID]bool)
		var kept []ma.Multiaddr
		for _, a := range slices.SortedFunc(slices.Values(addrs), ma.Multiaddr.Compare) { // concurrent dials must agree
			relay := maddr.RelayID(a)
			if relay == "" || !seen[relay] {
				kept = append(kept, a)
			}
			seen[relay] = true
		}
		return rank(kept)
	}
}
