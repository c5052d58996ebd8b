package exchange

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// TestLeafBesideIndex: a leaf may come on one stream while the loop is still to be told, because of
// another, which leaves there are. It is not lost: the peer would be waited for in vain.
func TestLeafBesideIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		root, err := block.New([]byte("root"), block.Prefix{Codec: cid.DagProtobuf})
		if err != nil {
			t.Fatal(err)
		}
		first, second := must.Get(block.New([]byte("0"), block.Prefix{Codec: cid.Raw})), must.Get(block.New([]byte("1"), block.Prefix{Codec: cid.Raw}))
		x := New(nil, Options{Links: func(block.Block) ([]cid.Cid, error) { return []cid.Cid{first.Cid(), second.Cid()}, nil }})
		x.inputs, x.hashes = make(chan any), make(chan hashJob) // the loop has much to do
		newDriver(x).openChannel("p", frame.Open{Channel: 1, Root: root.Cid(), Nodes: true, Credit: 100})

		read := func(take func(context.Context) error) {
			go func() {
				if err := take(ctx); err != nil && ctx.Err() == nil {
					t.Error(err)
				}
			}()
			synctest.Wait()
		}
		read(func(ctx context.Context) error {
			return x.takeNodes(ctx, "p", frame.Nodes{Channel: 1, Items: []frame.Item{{Data: root.RawData()}}})
		})
		if _, ok := (<-x.inputs).(arrival).event.(swarm.Walked); !ok {
			t.Fatal("the root was not taken for a node")
		}
		read(func(ctx context.Context) error {
			return x.takeIndex(ctx, "p", frame.Index{Channel: 1, Nodes: 1, Leaves: 2, Pushed: 1})
		})
		read(func(ctx context.Context) error {
			return x.takeLeaf(ctx, "p", frame.Block{Channel: 1, Number: 0, Data: first.RawData()}, nil)
		})
		select {
		case <-x.hashes:
			t.Fatal("the leaf may be told of before the loop knows what it is")
		default:
		}
		if e, ok := (<-x.inputs).(swarm.Indexed); !ok || len(e.Leaves) != 2 {
			t.Fatalf("told %+v, not of two leaves", e)
		}
		go x.runHasher(ctx)
		if e, ok := (<-x.inputs).(arrival); !ok || e.event.(swarm.Leaf).Number != 0 {
			t.Errorf("told %+v, not of the first leaf", e)
		}
	})
}

// TestEarlyMax: a peer that pushes has no more leaves kept than it may, though empty ones cost no credit.
func TestEarlyMax(t *testing.T) {
	r := &reception{pushes: true}
	for i := range frame.RequestedMax + 1 {
		if c := r.leafCid(frame.Block{Channel: 1, Number: i}); c.Defined() {
			t.Fatalf("leaf %d is called %s before the nodes are here", i, c)
		}
	}
	if len(r.early) != frame.RequestedMax {
		t.Errorf("kept %d leaves, want %d", len(r.early), frame.RequestedMax)
	}
}
