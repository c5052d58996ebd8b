package dht_test

import (
	"testing"
	"time"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
)

// The table's twenty peers nearest to a region are all in the crowd, which a crawl does not ask. It
// must start from farther ones, and leave the table as it is.
func TestCrawlStartsBeyondTheCrowd(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		key := keyspace.Of([]byte("crowded"))
		far, beside := key, key
		far[0] ^= 0x80
		beside[0] ^= 0x08 // the first subtree of the crawl
		n := l.start(l.keys(1, far, 1)[0], dht.Options{})
		crowd, hidden := l.standIns(l.keys(20, key, 8), func(peer.ID) {}), l.standIns(l.keys(12, beside, 5), func(peer.ID) {})
		guide := l.standIn(l.keys(1, far, 1)[0])
		naming := func(p peer.AddrInfo) {
			answerAll(guide, func(*pb.Message) *pb.Message {
				return &pb.Message{CloserPeers: pb.RawPeerInfosToPBPeers([]peer.AddrInfo{p})}
			})
		}
		naming(n.info())
		for _, s := range append(crowd, guide) {
			if err := s.Connect(t.Context(), n.info()); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(5 * time.Minute)
		naming(hidden[0].info())
		if found := n.Crawl(t.Context(), key, 320, idsOf(crowd)); len(found) != len(hidden) {
			t.Errorf("found %d of the region's %d peers", len(found), len(hidden))
		}
		for _, s := range crowd {
			if !n.Knows(s.ID()) {
				t.Fatal("a live peer has lost its slot")
			}
		}
	})
}
