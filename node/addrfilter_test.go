package node_test

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/node"
)

func TestAddrFilters(t *testing.T) {
	for _, listen := range []string{"/ip4/127.0.0.1/tcp/0", "/ip4/127.0.0.1/udp/0/quic-v1", "/ip4/127.0.0.1/tcp/0/ws"} {
		start := func(filter string) *node.Node {
			return online(t, node.Options{Listen: []string{listen}, AddrFilters: []netip.Prefix{netip.MustParsePrefix(filter)}})
		}
		strict, other := start("127.0.0.0/8"), start("10.0.0.0/8")
		byName := strings.Replace(other.Addrs()[0], "/ip4/127.0.0.1", "/dns4/localhost", 1)
		for _, addr := range []string{byName, other.Addrs()[0]} {
			if err := strict.Connect(t.Context(), addr); err == nil || !strings.Contains(err.Error(), "addr_filters") {
				t.Errorf("dial %s: got %v, want an error that names the setting", addr, err)
			}
		}
		if err := other.Connect(t.Context(), strict.Addrs()[0]); err == nil {
			t.Errorf("connected to %s", strict.Addrs()[0])
		}
		if peers := strict.Peers(); len(peers) > 0 {
			t.Errorf("accepted %v", peers)
		}
		if err := start("10.0.0.0/8").Connect(t.Context(), byName); err != nil {
			t.Errorf("dial outside the filter: %v", err)
		}
	}
}

func TestNoAnnounce(t *testing.T) {
	n := online(t, node.Options{
		Announce:   []string{"/ip4/127.0.0.2/tcp/1", "/ip4/127.0.0.2/tcp/2"},
		NoAnnounce: []string{"/ip4/127.0.0.0/ipcidr/31", "/ip4/127.0.0.2/tcp/2"},
	})
	want := []string{"/ip4/127.0.0.2/tcp/1/p2p/" + n.ID().String()}
	if !slices.Equal(n.Addrs(), want) {
		t.Errorf("the node has %v, want %v", n.Addrs(), want)
	}
}

func TestNoDHTServer(t *testing.T) {
	server := online(t, node.Options{})
	client := online(t, node.Options{NoDHTServer: true, Bootstrap: server.Addrs()})
	target := online(t, node.Options{Bootstrap: server.Addrs()})
	serves := func(n *node.Node) bool {
		id, err := client.Identify(t.Context(), n.ID())
		return err == nil && slices.Contains(id.Protocols, "/p2pnode/test/kad/1.0.0")
	}
	deadline := time.After(time.Minute)
	for !serves(target) { // until both have joined
		select {
		case <-time.After(50 * time.Millisecond):
		case <-deadline:
			t.Fatal("the client finds no server")
		}
	}
	if serves(client) {
		t.Error("the client serves the DHT")
	}
}
