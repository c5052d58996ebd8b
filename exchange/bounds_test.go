package exchange

import (
	"strconv"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"
)

func TestTooManyChangedPeersBecomeAll(t *testing.T) {
	c := changed{ready: make(chan struct{}, 1), peers: make(map[peer.ID]bool)}
	for i := range changedMax + 1 {
		c.add([]peer.ID{peer.ID(strconv.Itoa(i))})
	}

	if peers, ok := c.take(); !ok || len(peers) > 0 {
		t.Errorf("took %d peers and %t, want none, which stands for all", len(peers), ok)
	}
}
