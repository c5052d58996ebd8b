package exchange_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
)

// TestUndecodableRoot: a peer that asks for a stored block whose links cannot be read is turned down.
func TestUndecodableRoot(t *testing.T) {
	inWorld(t, 20*time.Millisecond, func(w *world) {
		root, err := block.New([]byte("not protobuf"), block.Prefix{Codec: cid.DagProtobuf})
		if err != nil {
			t.Fatal(err)
		}
		store, h := blockstore.NewMem(), w.host(100*mbit, 100*mbit)
		if err := store.Put(w.ctx, root); err != nil {
			t.Fatal(err)
		}
		w.run(h, exchange.Options{Store: store, Links: linksOf})
		p := play(w, h)
		p.say(p.out, frame.Open{Channel: 1, Root: root.Cid(), Nodes: true})
		if end := hear[frame.End](p); end.Channel != 1 {
			t.Errorf("got %+v", end)
		}
	})
}

// The walk that sends the nodes reuses the result of the one that has loaded the DAG.
func TestLeafIsExaminedOnce(t *testing.T) {
	inWorld(t, 20*time.Millisecond, func(w *world) {
		leaf, err := block.New([]byte("leaf"), block.Prefix{Codec: cid.DagProtobuf})
		if err != nil {
			t.Fatal(err)
		}
		store, h := blockstore.NewMem(), w.host(100*mbit, 100*mbit)
		if err := store.Put(w.ctx, leaf); err != nil {
			t.Fatal(err)
		}
		var looks atomic.Int64
		w.run(h, exchange.Options{Store: store, Links: linksOf, IsLeaf: func(cid.Cid) bool { looks.Add(1); return true }})
		p := play(w, h)
		p.say(p.out, frame.Open{Channel: 1, Root: leaf.Cid(), Nodes: true})
		if index := hear[frame.Index](p); index.Leaves != 1 || looks.Load() != 1 {
			t.Errorf("got %+v after %d looks at the leaf", index, looks.Load())
		}
	})
}
