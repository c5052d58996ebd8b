package exchange

import (
	"testing"
	"testing/synctest"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/bitswap"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
)

// TestHashBatch: in a batch each job gets its own verdict, and a lone job waits for no other.
func TestHashBatch(t *testing.T) {
	const corrupt, message = 3, 5
	job := func(i int) hashJob {
		b, _ := block.New(make([]byte, 1+i), block.Prefix{Codec: cid.Raw})
		j := hashJob{size: int64(b.Size()), leaf: unverified{Block: frame.Block{Number: i, Data: b.RawData()}, from: "p", cid: b.Cid()}}
		switch i {
		case corrupt:
			j.leaf.Data = []byte("evil")
		case message:
			j.identify = func() bitswap.Received { return bitswap.Received{JunkSize: i} }
		}
		return j
	}
	for _, count := range []int{1, 15} {
		synctest.Test(t, func(t *testing.T) {
			x := New(nil, Options{})
			x.hashes = make(chan hashJob, 15)
			for i := range count {
				x.hashes <- job(i)
			}
			go x.runHasher(t.Context())
			synctest.Wait()
			if len(x.inputs) != count {
				t.Fatalf("%d events for %d jobs", len(x.inputs), count)
			}
			for range count {
				a, ok := (<-x.inputs).(arrival), false
				switch e := a.event.(type) {
				case swarm.Leaf:
					ok = e.Number != corrupt && e.Block.Size() == 1+e.Number && a.size == int64(1+e.Number)
				case swarm.Corrupt:
					ok = e.Number == corrupt
				case bitswap.Received:
					ok = e.JunkSize == message
				}
				if !ok {
					t.Errorf("wrong event %+v", a)
				}
			}
		})
	}
}
