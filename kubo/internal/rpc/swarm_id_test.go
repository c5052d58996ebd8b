package rpc

import (
	"slices"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/node"
)

func TestWebRTCDirectIsListedOnRequest(t *testing.T) {
	o := node.Options{Network: "test", Listen: []string{"/ip4/127.0.0.1/tcp/0", "/ip4/127.0.0.1/udp/0/quic-v1"}, NoMDNS: true, NoNATTraversal: true}
	n, other := openNode(t, o), openNode(t, o)
	addrs := other.Addrs()
	i := slices.IndexFunc(addrs, func(addr string) bool { return strings.Contains(addr, webRTCDirect) })
	if err := n.Connect(t.Context(), addrs[i]); err != nil {
		t.Fatal(err)
	}

	for _, want := range []bool{false, true} {
		f := serve(t, n, Options{WebRTCAddrs: want})
		for _, call := range []string{"id", "id?arg=" + other.ID().String(), "swarm/addrs", "swarm/addrs/local", "swarm/addrs/local?id=true", "swarm/peers?identify=true"} {
			if got := f.must(call); strings.Contains(got, webRTCDirect) != want || !strings.Contains(got, "/webtransport/") {
				t.Errorf("%s answers %s, want WebTransport, and WebRTC-direct: %t", call, got, want)
			}
		}
	}
}
