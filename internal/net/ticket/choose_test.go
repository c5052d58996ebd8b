package ticket_test

import (
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

// both are the TCP and QUIC addresses at an IP.
func both(ip, rest string) string {
	return ip + "/tcp/4101" + rest + " " + ip + "/udp/4101/quic-v1" + rest + " "
}

func addrsOf(list string) (addrs []ma.Multiaddr) {
	for _, a := range strings.Fields(list) {
		addrs = append(addrs, ma.StringCast(a))
	}
	return addrs
}

func TestChoose(t *testing.T) {
	via := func(relay byte) string { return "/p2p/" + peerID(t, relay).String() + "/p2p-circuit" }
	kubo := func(relay byte, ip4, ip6 string) string {
		return both(ip4, via(relay)) + both(ip6, via(relay)) + ip4 + "/udp/4101/quic-v1/webtransport" + via(relay) + " " + ip4 + "/udp/4101/webrtc-direct" + via(relay) + " "
	}
	lo, lan, vpn := both("/ip4/127.0.0.1", ""), both("/ip4/192.168.7.2", ""), both("/ip4/100.64.0.9", "")
	bridge, bridge2 := both("/ip4/172.17.0.1", ""), both("/ip4/172.18.0.1", "")
	a, b := both("/ip4/1.1.1.2", via(2))+both("/ip6/2600::2", via(2)), both("/ip4/1.1.1.3", via(3))+both("/ip6/2600::3", via(3))
	kubos := kubo(2, "/ip4/1.1.1.2", "/ip6/2600::2") + kubo(3, "/ip4/1.1.1.3", "/ip6/2600::3")
	office, proxied := "/dns4/relay.example/tcp/443/tls/ws"+via(2)+" ", "/dns4/other.example/tcp/8443/tls/ws"+via(3)+" "
	for _, c := range []struct {
		name, have, want string
		p                ticket.Preference
	}{
		{name: "loopback alone", have: lo + "/ip6/fe80::1/tcp/1 /ip4/0.0.0.0/tcp/1", want: lo},
		{name: "Wi-Fi among VPNs", have: "/ip4/10.8.0.6/tcp/1 /ip4/10.9.0.6/tcp/1 /ip4/192.168.1.5/tcp/1", want: "/ip4/192.168.1.5/tcp/1 /ip4/10.8.0.6/tcp/1",
			p: ticket.Preference{Local: []net.IP{net.ParseIP("192.168.1.5")}}},
		{name: "default route first", have: lo + bridge + bridge2 + vpn + lan, want: lan + vpn + bridge, p: ticket.Preference{Default: []net.IP{net.ParseIP("192.168.7.2")}}},
		{name: "no default route", have: lo + bridge + bridge2 + lan, want: lan + bridge},
		{name: "both families", have: lan + both("/ip6/2600::9", "") + both("/ip6/2600::a", ""), want: both("/ip6/2600::9", "") + lan},
		{name: "two relays", have: both("/ip4/9.9.9.9", "") + kubos + both("/ip4/1.1.1.4", via(4)), want: a + b + both("/ip4/9.9.9.9", "")},
		{name: "named relay", have: kubos + both("/ip4/1.1.1.4", via(4)), want: both("/ip4/1.1.1.4", via(4)) + a, p: ticket.Preference{Relays: []peer.ID{peerID(t, 4)}}},
		{name: "mapped port", have: "/ip4/9.9.9.9/tcp/7 " + a + "/ip4/9.9.9.9/tcp/8", want: "/ip4/9.9.9.9/tcp/8 " + a + "/ip4/9.9.9.9/tcp/7", p: ticket.Preference{Open: addrsOf("/ip4/9.9.9.9/tcp/8")}},
		{name: "WebSocket", have: "/ip4/1.1.1.2/tcp/80/ws" + via(2) + " /ip4/1.1.1.2/tcp/443/ws" + via(2) + " " + office + both("/ip4/1.1.1.2", via(2)) + proxied, want: both("/ip4/1.1.1.2", via(2)) + office + proxied},
	} {
		if got := ticket.Choose(addrsOf(c.have), c.p); !slices.EqualFunc(got, addrsOf(c.want), ma.Multiaddr.Equal) {
			t.Errorf("%s:\n got %v\nwant %v", c.name, got, c.want)
		}
	}
}
