package dht_test

import (
	"slices"
	"testing"
	"time"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
)

// All peers but the bootstrap peer claim a vast network, in which no crowd would stand out.
func TestHearsayNeedsOneHonestWitness(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		others := l.standIns(l.evenKeys(200), func(peer.ID) {})
		key := keyspace.Of([]byte(others[0].ID()))
		key[0] ^= 0x80
		n := l.start(nil, dht.Options{Bootstrap: []peer.AddrInfo{others[0].info()}})
		time.Sleep(10 * time.Minute)
		for _, o := range others[1:] {
			answerAll(o, func(*pb.Message) *pb.Message {
				return &pb.Message{CloserPeers: pb.RawPeerInfosToPBPeers(slices.Repeat([]peer.AddrInfo{o.info()}, 20))}
			})
			for _, c := range o.Network().Conns() {
				for _, s := range c.GetStreams() { // these would still get honest answers
					s.Reset()
				}
			}
		}
		if size := n.SizeByHearsay(t.Context(), key); size < 100 || size > 400 {
			t.Errorf("estimated %d peers of 200", size)
		}
	})
}
