package dht_test

import (
	"sync/atomic"
	"testing"
	"time"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// TestQuietNetwork: where nobody comes and nobody goes, a node asks less than at first, and never
// stops to ask. Jitter decides how many refreshes fall into an hour, so several nodes are summed.
func TestQuietNetwork(t *testing.T) {
	testbed.Long(t)
	var first, quiet int64
	for range 8 {
		inLab(t, func(t *testing.T, l *lab) {
			var questions atomic.Int64
			other := l.host(nil)
			defer other.Close()
			answerAll(other, func(*pb.Message) *pb.Message { questions.Add(1); return new(pb.Message) })
			l.start(nil, dht.Options{Bootstrap: []peer.AddrInfo{{ID: other.ID(), Addrs: other.Addrs()}}})
			time.Sleep(time.Hour)
			first += questions.Load()
			time.Sleep(2 * time.Hour)
			before := questions.Load()
			time.Sleep(5 * time.Hour)
			quiet += questions.Load() - before
		})
	}
	if quiet == 0 || quiet > 2*first {
		t.Errorf("%d questions in the first hour, and %d in five quiet ones", first, quiet)
	}
}
