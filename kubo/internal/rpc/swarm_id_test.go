package rpc

import (
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/node"
)

func TestIDOmitsWebRTCDirect(t *testing.T) {
	o := node.Options{Network: "test", Listen: []string{"/ip4/127.0.0.1/udp/0/quic-v1"}, NoMDNS: true, NoNATTraversal: true}
	f := serve(t, openNode(t, o), Options{})

	if got := f.must("id"); strings.Contains(got, "/webrtc-direct/") || !strings.Contains(got, "/webtransport/") {
		t.Errorf("id answers %s, want WebTransport and no WebRTC-direct", got)
	}
	if got := f.must("swarm/addrs/local"); !strings.Contains(got, "/webrtc-direct/") {
		t.Errorf("swarm/addrs/local answers %s, want WebRTC-direct", got)
	}
}
