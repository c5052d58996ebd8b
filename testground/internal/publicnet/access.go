package publicnet

import (
	"context"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/pnet"
	"github.com/libp2p/go-libp2p/core/transport"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"
	madns "github.com/multiformats/go-multiaddr-dns"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/netns/nat"
)

const (
	// knockPause is the time between two packets of a dial to a router.
	knockPause = 100 * time.Millisecond
	// attemptTime is how long the outcome of a hole punch holds for both peers and transports: one attempt.
	attemptTime = 5 * time.Second
)

// Place says how a peer is connected. The zero value has a public address.
type Place struct {
	Home  bool // behind a router with NAT, which lets a stranger in only by a hole punch
	NoUDP bool // its QUIC packets are dropped
}

// Access is one real peer's connection to the network.
type Access struct {
	net    *Network
	place  Place
	public netip.Addr
	router *nat.Table
	flows  map[string]bool // the addresses that it has dialled
}

type punch struct {
	began time.Time
	works bool
}

// Connect gives the peer at an address of the fabric access to the network.
func (n *Network) Connect(public netip.Addr, p Place) *Access {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.routers[public] = &Access{net: n, place: p, public: public, router: nat.New(public, nat.Options{}), flows: make(map[string]bool)}
	return n.routers[public]
}

// Bootstrap returns the network's bootstrap peers.
func (a *Access) Bootstrap() []peer.AddrInfo { return a.net.Bootstrap() }

// Listen returns the addresses at which the peer's host must listen.
func (a *Access) Listen() []ma.Multiaddr {
	if a.place.Home {
		ip := a.public.As4()
		return addrsAt(netip.AddrFrom4([4]byte{10, ip[0], ip[1], 2}))
	}
	return addrsAt(a.public)
}

// Option gives a host its transport and its DNS.
func (a *Access) Option(nic *fabric.NIC) libp2p.Option {
	resolver, _ := madns.NewResolver(madns.WithDefaultResolver(dns{})) // this option cannot fail
	open := func(id peer.ID, key crypto.PrivKey, r network.ResourceManager, g connmgr.ConnectionGater, psk pnet.PSK) transport.Transport {
		t := nic.NewTransport(id, key, r)
		t.Guard(g, psk)
		return &wire{t, a}
	}
	return libp2p.ChainOptions(libp2p.Transport(open), libp2p.MultiaddrResolver(swarm.ResolverFromMaDNS{Resolver: resolver}))
}

// Flows returns how many addresses the peer has dialled. Each takes an entry in a router's table, answered or not.
func (a *Access) Flows() int {
	a.net.mu.Lock()
	defer a.net.mu.Unlock()
	return len(a.flows)
}

// awaitPath returns nil once the packets of a dial get to the host at an address.
func (a *Access) awaitPath(ctx context.Context, ip netip.Addr, to ma.Multiaddr) error {
	far, err := a.beginDial(ip, to)
	if err != nil {
		return err
	}
	blocksUDP := a.place.NoUDP || (far != nil && far.place.NoUDP)
	if isQUIC(to) && blocksUDP {
		<-ctx.Done()
	}
	if far == nil || !far.place.Home {
		return ctx.Err()
	}
	for !far.admits(a.knock(ip, to)) {
		if !backoff.Sleep(ctx, knockPause) {
			return ctx.Err()
		}
	}
	if !a.net.punchWorks(a.public, ip) {
		<-ctx.Done()
	}
	return ctx.Err()
}

// beginDial returns the other end's Access, or nil if that is no real peer.
func (a *Access) beginDial(ip netip.Addr, to ma.Multiaddr) (*Access, error) {
	a.net.mu.Lock()
	defer a.net.mu.Unlock()
	a.flows[string(to.Bytes())] = true
	a.router.Out(time.Now(), a.knock(ip, to)) // it keeps the port, so nothing is rewritten
	if s := a.net.byAddr[ip]; s != nil {
		return nil, s.listen()
	}
	return a.net.routers[ip], nil
}

// knock returns the first packet of a dial, which leaves from the listening port of its transport. Routers take it for
// UDP on both transports, so that each hole closes after the same, shorter time.
func (a *Access) knock(ip netip.Addr, to ma.Multiaddr) nat.Packet {
	far, _ := strconv.ParseUint(to[1].Value(), 10, 16) // a multiaddr's port is valid
	return nat.Packet{
		From: netip.AddrPortFrom(a.public, fabricPort(port, to)),
		To:   netip.AddrPortFrom(ip, fabricPort(uint16(far), to)),
	}
}

// admits reports whether the peer's router lets a packet in.
func (a *Access) admits(p nat.Packet) bool {
	a.net.mu.Lock()
	defer a.net.mu.Unlock()
	return a.router.Admits(time.Now(), p)
}

func (n *Network) punchWorks(a, b netip.Addr) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	pair := [2]netip.Addr{a, b}
	slices.SortFunc(pair[:], netip.Addr.Compare)
	if time.Since(n.punches[pair].began) >= attemptTime {
		n.punches[pair] = punch{time.Now(), !n.chance(n.settings.FailedPunches)}
	}
	return n.punches[pair].works
}
