package nat_test

import (
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/conngater"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/node/internal/host/nat"
)

func TestVerdict(t *testing.T) {
	home, street := ma.StringCast("/ip4/192.168.1.2/tcp/1"), ma.StringCast("/ip4/8.8.4.4/tcp/1")
	relays := []peer.ID{"somebody"}
	own6 := ma.StringCast("/ip6/2001:4860::8844/tcp/1")
	for name, c := range map[string]struct {
		judge nat.Judge
		own   []ma.Multiaddr
		want  network.Reachability
	}{
		"nothing known":                    {nat.Judge{}, []ma.Multiaddr{home}, network.ReachabilityUnknown},
		"IPv6 behind a router":             {nat.Judge{}, []ma.Multiaddr{home, own6}, network.ReachabilityUnknown},
		"a relay reservation":              {nat.Judge{Relays: relays}, []ma.Multiaddr{home, own6}, network.ReachabilityPrivate},
		"a forwarded port, and a relay":    {nat.Judge{Relays: relays, Confirmed: []ma.Multiaddr{street}}, []ma.Multiaddr{home}, network.ReachabilityPublic},
		"a server":                         {nat.Judge{}, []ma.Multiaddr{street}, network.ReachabilityPublic},
		"open IPv6, and NAT for IPv4":      {nat.Judge{Relays: relays, Confirmed: []ma.Multiaddr{own6}}, []ma.Multiaddr{home, own6}, network.ReachabilityPrivate},
		"a server without IPv4":            {nat.Judge{Relays: relays, Confirmed: []ma.Multiaddr{own6}}, []ma.Multiaddr{own6}, network.ReachabilityPublic},
		"a server behind a firewall":       {nat.Judge{Refuted: []ma.Multiaddr{street}}, []ma.Multiaddr{street}, network.ReachabilityUnknown},
		"an address that somebody answers": {nat.Judge{Announced: true, Relays: relays}, []ma.Multiaddr{home}, network.ReachabilityPublic},
	} {
		if got := c.judge.Verdict(c.own); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
	if (nat.Judge{Announced: true, Stated: []ma.Multiaddr{own6}}).OpenToIPv4(nil) || !(nat.Judge{Stated: []ma.Multiaddr{street}}).OpenToIPv4(nil) {
		t.Error("the family of an announced address is ignored")
	}
}

// A machine in a data centre dials no addresses of other people's homes.
func TestGater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		next, err := conngater.NewBasicConnectionGater(nil)
		if err != nil {
			t.Fatal(err)
		}
		var addrs []net.Addr
		g := nat.RelaysOn(func() ([]net.Addr, error) { return addrs, nil }).Gater(next)
		home, loopback, public := ma.StringCast("/ip4/192.168.1.2/tcp/1"), ma.StringCast("/ip4/127.0.0.1/tcp/1"), ma.StringCast("/ip4/8.8.4.4/tcp/1")
		dials := func(a ma.Multiaddr) bool { return g.InterceptAddrDial("somebody", a) }
		if dials(home) || !dials(loopback) || !dials(public) {
			t.Errorf("without a private network: home %t, loopback %t, public %t", dials(home), dials(loopback), dials(public))
		}
		addrs = []net.Addr{&net.IPNet{IP: net.IPv4(10, 0, 0, 5), Mask: net.CIDRMask(8, 32)}}
		time.Sleep(time.Minute)
		if !dials(home) {
			t.Error("refuses private addresses on a private network")
		}
	})
}

// from is a connection of which only the remote address is known.
type from struct {
	network.ConnMultiaddrs
	remote ma.Multiaddr
}

func (f from) RemoteMultiaddr() ma.Multiaddr { return f.remote }

// A container bridge on a public machine opens its own subnet to dials, and no other.
func TestGaterWithBridge(t *testing.T) {
	next, err := conngater.NewBasicConnectionGater(nil)
	if err != nil {
		t.Fatal(err)
	}
	r := nat.RelaysOn(func() ([]net.Addr, error) {
		mask := net.CIDRMask(16, 32)
		return []net.Addr{&net.IPNet{IP: net.IPv4(20, 0, 0, 7), Mask: mask}, &net.IPNet{IP: net.IPv4(172, 17, 0, 1), Mask: mask}}, nil
	})
	g := r.Gater(next)
	container, elsewhere := ma.StringCast("/ip4/172.17.0.2/tcp/1"), ma.StringCast("/ip4/10.8.0.2/tcp/1")
	check := func(p peer.ID, a ma.Multiaddr, want bool) {
		t.Helper()
		if got := g.InterceptAddrDial(p, a); got != want {
			t.Errorf("dial %s at %s: allowed %t, want %t", string(p), a, got, want)
		}
	}
	r.Name("friend")
	g.InterceptSecured(network.DirInbound, "stranger", from{remote: container})
	check("stranger", container, true)
	check("stranger", elsewhere, false)
	check("friend", elsewhere, true)
	g.InterceptSecured(network.DirOutbound, "friend", from{remote: elsewhere})
	check("stranger", elsewhere, true)
}

// Private addresses are for those who cannot be told others.
func TestTold(t *testing.T) {
	const (
		loop    = "/ip4/127.0.0.1/tcp/1"
		home    = "/ip4/192.168.1.2/tcp/1"
		street  = "/ip4/8.8.4.4/tcp/1"
		relayed = "/ip4/8.8.8.8/tcp/1/p2p/12D3KooWDhn4GjhY4JKTam4LUNhi2xetGqjgbBZ34ZiwrfePjHKB/p2p-circuit"
	)
	for name, c := range map[string]struct {
		machine   string
		own, want []string
	}{
		"a LAN":                     {"192.168.1.2", []string{loop, home}, []string{loop, home}},
		"an address that is a hope": {"192.168.1.2", []string{home, street}, []string{home, street}},
		"a home with a relay":       {"192.168.1.2", []string{loop, home, relayed}, []string{relayed}},
		"a server":                  {"8.8.4.4", []string{loop, home, street}, []string{street}},
	} {
		r := nat.RelaysOn(func() ([]net.Addr, error) {
			return []net.Addr{&net.IPNet{IP: net.ParseIP(c.machine), Mask: net.CIDRMask(24, 32)}}, nil
		})
		if got := r.Told(multiaddrs(c.own)); !slices.EqualFunc(got, multiaddrs(c.want), ma.Multiaddr.Equal) {
			t.Errorf("%s: told %v, want %v", name, got, c.want)
		}
	}
}

func TestBothWays(t *testing.T) {
	const (
		tcp  = "/ip4/8.8.4.4/tcp/1"
		quic = "/ip4/8.8.4.4/udp/1/quic-v1"
		name = "/dns4/example.com/udp/1/quic-v1"
		home = "/ip4/192.168.1.2/tcp/1"
		web  = "/ip4/8.8.4.4/tcp/1/ws"
	)
	for _, c := range []struct{ told, want []string }{
		{[]string{tcp}, []string{tcp, quic}},
		{[]string{quic}, []string{quic, tcp}},
		{[]string{name}, []string{name, "/dns4/example.com/tcp/1"}},
		{[]string{tcp, "/ip6/2001:4860::8844/udp/2/quic-v1"}, nil},
		{[]string{home}, nil},
		{[]string{web}, nil},
		{[]string{}, nil},
	} {
		if c.want == nil {
			c.want = c.told
		}
		var got []string
		for _, a := range nat.BothWays(multiaddrs(c.told)) {
			got = append(got, a.String())
		}
		if strings.Join(got, " ") != strings.Join(c.want, " ") {
			t.Errorf("%v: %v, want %v", c.told, got, c.want)
		}
	}
}

func multiaddrs(texts []string) []ma.Multiaddr {
	list := make([]ma.Multiaddr, len(texts))
	for i, text := range texts {
		list[i] = ma.StringCast(text)
	}
	return list
}
