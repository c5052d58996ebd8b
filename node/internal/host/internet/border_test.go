package internet

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/host/eventbus"
	"github.com/libp2p/go-libp2p/p2p/net/conngater"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	circuit "github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/relay"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node/internal/host/nat"
)

const (
	home = "home"
	echo = "/test/echo"
)

// newHost returns a host that claims to be a member of a network.
func newHost(t *testing.T, networkName string, options ...libp2p.Option) host.Host {
	t.Helper()
	h, err := libp2p.New(append(options, libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"), libp2p.EnableRelay())...)
	must.Succeed(t, err)
	t.Cleanup(func() { h.Close() })
	h.SetStreamHandler(nat.Member(networkName), func(s network.Stream) { s.Reset() })
	awaitClaim(t, h, networkName)
	return h
}

// awaitClaim waits until a host identifies itself as a member. Identify learns of a new handler in the background.
func awaitClaim(t *testing.T, h host.Host, networkName string) {
	t.Helper()
	observer, err := libp2p.New(libp2p.NoListenAddrs)
	must.Succeed(t, err)
	defer observer.Close()
	testbed.Await(t, time.Minute, "the claim of membership", func() bool {
		must.Succeed(t, observer.Connect(t.Context(), infoOf(h)))
		defer observer.Network().ClosePeer(h.ID())
		claim, err := observer.Peerstore().FirstSupportedProtocol(h.ID(), nat.Member(networkName))
		return err == nil && claim != ""
	})
}

// newGuarded returns a host with a closed border, inside of which it answers echo.
func newGuarded(t *testing.T) (host.Host, *Border) {
	t.Helper()
	b := NewBorder()
	lenient, err := conngater.NewBasicConnectionGater(nil)
	must.Succeed(t, err)
	h := newHost(t, home, libp2p.ConnectionGater(b.Gater(lenient)))
	b.Attach(h, home, func(...peer.ID) {})
	b.Inside(h).SetStreamHandler(echo, func(s network.Stream) { s.Write([]byte{1}); s.Close() })
	return h, b
}

func infoOf(h host.Host) peer.AddrInfo { return peer.AddrInfo{ID: h.ID(), Addrs: h.Addrs()} }

func isAnswered(t *testing.T, from, to host.Host) bool {
	t.Helper()
	s, err := from.NewStream(network.WithAllowLimitedConn(t.Context(), "test"), to.ID(), echo)
	if err == nil {
		defer s.Close()
		_, err = s.Read(make([]byte, 1))
	}
	return err == nil
}

// reserve returns the address of h at a new relay, which it dials as via.
func reserve(t *testing.T, h, via host.Host) ma.Multiaddr {
	t.Helper()
	r := newHost(t, "ipfs")
	service, err := relay.New(r)
	must.Succeed(t, err)
	t.Cleanup(func() { service.Close() })
	must.Succeed(t, via.Connect(t.Context(), infoOf(r)))
	_, err = circuit.Reserve(t.Context(), h, infoOf(r))
	must.Succeed(t, err)
	return r.Addrs()[0].Encapsulate(ma.StringCast("/p2p/" + r.ID().String() + "/p2p-circuit"))
}

func TestRouteCountsBeforeMembership(t *testing.T) {
	h, b := newGuarded(t)
	b.setOpen(true)
	public, own := reserve(t, h, outside{h, b}), reserve(t, h, b.Inside(h))
	if got := b.Own([]ma.Multiaddr{public, own}); !slices.EqualFunc(got, []ma.Multiaddr{own}, ma.Multiaddr.Equal) {
		t.Errorf("the node's network is told of %v", got)
	}
	for _, c := range []struct {
		name, network string
		route         ma.Multiaddr
		inside        bool
	}{
		{"member, direct", home, h.Addrs()[0], true},
		{"member, by the network's relay", home, own, true},
		{"member, by a public relay", home, public, false},
		{"stranger, direct", "ipfs", h.Addrs()[0], false},
	} {
		p := newHost(t, c.network)
		must.Succeed(t, p.Connect(t.Context(), peer.AddrInfo{ID: h.ID(), Addrs: []ma.Multiaddr{c.route}}))
		if got := isAnswered(t, p, h); got != c.inside {
			t.Errorf("%s: answered is %t", c.name, got)
		}
		must.Succeed(t, p.Network().ClosePeer(h.ID()))
		p.Peerstore().ClearAddrs(h.ID())
		p.Peerstore().AddAddrs(h.ID(), h.Addrs(), time.Hour) // identify may yet see the disconnect, and drop temporary ones
		must.Succeed(t, p.Connect(t.Context(), infoOf(h)))   // as after a hole punch
		if got := isAnswered(t, p, h); got != c.inside {
			t.Errorf("%s, then direct: answered is %t", c.name, got)
		}
		if b.Admit(p.ID()); !isAnswered(t, p, h) {
			t.Errorf("%s: not answered once admitted", c.name)
		}
	}
}

func TestEarlierPeersStayInside(t *testing.T) {
	h, b := newGuarded(t)
	p := newHost(t, "ipfs")
	must.Succeed(t, h.Connect(t.Context(), infoOf(p)))
	b.setOpen(true)
	if b.exclude(p.ID()); !isAnswered(t, p, h) {
		t.Error("a peer that was connected before the border opened is not answered")
	}
}

func TestClosedBorderDialsNoOutsider(t *testing.T) {
	h, b := newGuarded(t)
	p := newHost(t, home)
	p.SetStreamHandler(echo, func(s network.Stream) { s.Close() })
	b.setOpen(true)
	must.Succeed(t, outside{h, b}.Connect(t.Context(), infoOf(p)))
	if _, err := b.Inside(h).NewStream(t.Context(), p.ID(), echo); !errors.Is(err, errOutsider) {
		t.Errorf("stream to an outsider: got %v", err)
	}
	b.setOpen(false)
	b.disconnectOutsiders()
	if err := h.Connect(t.Context(), infoOf(p)); !errors.Is(err, swarm.ErrGaterDisallowedConnection) {
		t.Errorf("dial to an outsider: got %v", err)
	}
	must.Succeed(t, b.Inside(h).Connect(t.Context(), infoOf(p)))
}

func TestEveryAdmittedPeerIsAnnounced(t *testing.T) {
	const count = 100
	hosts := must.Get(mocknet.WithNPeers(1 + count))
	defer hosts.Close()
	h, b := hosts.Hosts()[0], NewBorder()
	b.Attach(h, home, func(...peer.ID) {})
	b.setOpen(true)
	updates := must.Get(h.EventBus().Subscribe(new(event.EvtPeerProtocolsUpdated), eventbus.BufSize(10*count)))
	defer updates.Close()

	for _, other := range hosts.Hosts()[1:] {
		must.Get(hosts.LinkPeers(h.ID(), other.ID()))
		must.Get(hosts.ConnectPeers(h.ID(), other.ID()))
		b.Admit(other.ID())
	}
	go b.Run(t.Context())

	announced := make(map[peer.ID]bool)
	testbed.Await(t, 10*time.Second, "all announcements", func() bool {
		for len(updates.Out()) > 0 {
			announced[(<-updates.Out()).(event.EvtPeerProtocolsUpdated).Peer] = true
		}
		return len(announced) == count
	})
}
