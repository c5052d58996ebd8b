package scenario

import (
	"slices"
	"strconv"
	"testing"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
)

func TestRosterNamesTheNearest(t *testing.T) {
	var r roster
	var all []contact
	for i := range 300 {
		id := strconv.Itoa(i)
		c := contact{peer.AddrInfo{ID: peer.ID(id)}, keyspace.Of([]byte(id))}
		got, want := r.nearest(c.key), nearest(all, c.key, bucketSize)
		if !slices.EqualFunc(got, want, func(a *pb.Message_Peer, b peer.AddrInfo) bool { return peer.ID(a.Id) == b.ID }) {
			t.Fatalf("of %d peers: got %v, want %v", i, got, want)
		}
		all = append(all, c)
		r.add(c)
		r.add(c)
	}
}
