package addrfilter_test

import (
	"strings"
	"testing"

	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/net/addrfilter"
)

func TestConflicts(t *testing.T) {
	for _, c := range []struct {
		filter, listener string
		want             int
	}{
		{"127.0.0.0/8", "/ip4/127.0.0.1/tcp/1/ws", 1},
		{"::1", "/ip6/::1/udp/1/quic-v1", 1},
		{"10.0.0.0/8 10.1.0.0/16", "/ip4/10.1.0.1/tcp/1", 1},
		{"127.0.0.0/8", "/ip4/0.0.0.0/tcp/1/ws", 1},
		{"0.0.0.0/0", "/ip4/0.0.0.0/tcp/1", 1},
		{"0.0.0.0/8 127.0.0.0/8 10.0.0.0/8", "/ip4/0.0.0.0/tcp/1", 0},
		{"::/3", "/ip6/::/tcp/1", 0},
		{"::/0", "/ip4/0.0.0.0/tcp/1", 0},
		{"0.0.0.0/0 ::/0", "/p2p-circuit", 0},
	} {
		list, err := addrfilter.Parse(strings.Fields(c.filter))
		if got := list.Conflicts([]ma.Multiaddr{ma.StringCast(c.listener)}); err != nil || len(got) != c.want {
			t.Errorf("%s against %s: %v, %v", c.filter, c.listener, got, err)
		}
	}
}
