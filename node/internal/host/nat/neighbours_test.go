package nat_test

import (
	"slices"
	"testing"

	"github.com/libp2p/go-libp2p/p2p/protocol/holepunch"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/node/internal/host/nat"
)

// Two peers behind one router meet by their private addresses, and no others are told these.
func TestNeighbours(t *testing.T) {
	const (
		street, next, away = "/ip4/8.8.4.4/tcp/1", "/ip4/8.8.4.4/tcp/2", "/ip4/8.8.8.8/tcp/2"
		home, desk         = "/ip4/192.168.1.2/tcp/1", "/ip4/192.168.1.3/tcp/1"
	)
	r := nat.NewRelays()
	r.Told(multiaddrs([]string{"/ip4/127.0.0.1/tcp/1", home}))
	var f holepunch.AddrFilter = r.Neighbours()
	exchange := func(theirs ...string) (told, taken []ma.Multiaddr) {
		return f.FilterLocal("somebody", multiaddrs([]string{street})), f.FilterRemote("somebody", multiaddrs(theirs))
	}
	same := func(got []ma.Multiaddr, want ...string) bool {
		return slices.EqualFunc(got, multiaddrs(want), ma.Multiaddr.Equal)
	}
	if told, taken := exchange(away, desk); !same(told, street) || !same(taken, away) {
		t.Errorf("a stranger was told %v, and %v was taken from it", told, taken)
	}
	if told, taken := exchange(next); !same(told, street) || !same(taken, next) {
		t.Errorf("at first a neighbour was told %v, and %v was taken from it", told, taken)
	}
	if told, taken := exchange(next, desk); !same(told, street, home) || !same(taken, next, desk) {
		t.Errorf("then a neighbour was told %v, and %v was taken from it", told, taken)
	}
}
