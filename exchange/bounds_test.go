package exchange

import (
	"strconv"
	"testing"
	"time"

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

func TestOnlyTheOldestBanEndsAtTheLimit(t *testing.T) {
	x := New(nil, Options{})
	x.closing = true // so that no connection is closed
	for i := range bannedMax + 1 {
		x.ban(peer.ID(strconv.Itoa(i)), time.Hour)
	}

	if x.isBanned("0") || !x.isBanned("1") || !x.isBanned(peer.ID(strconv.Itoa(bannedMax))) {
		t.Errorf("%d bans are left, the first among them: %t", x.banned.Len(), x.isBanned("0"))
	}
}

func TestBlocksOfFurtherSourcesCount(t *testing.T) {
	s := &Session{from: make(map[peer.ID]int64)}
	for i := range sourcesMax + 1 {
		s.count(received{}, peer.ID(strconv.Itoa(i)))
	}

	if len(s.from) != sourcesMax || s.blocks.Load() != sourcesMax+1 {
		t.Errorf("%d sources and %d blocks are counted", len(s.from), s.blocks.Load())
	}
}

func TestNewestOffersStay(t *testing.T) {
	var o offers
	for i := range offersMax + 1 {
		o.add(Offered{From: peer.ID(strconv.Itoa(i))})
	}

	if list, _ := o.after(0); len(list) != offersMax || list[0].From != "1" {
		t.Errorf("%d offers are left, from %q on", len(list), string(list[0].From))
	}
}
