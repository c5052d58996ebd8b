package published

import (
	"bytes"
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/unixfs/codec"
)

// world is a store of random DAGs, in which each node links to earlier blocks.
type world struct {
	blockstore.Store
	blocks []block.Block
	links  map[cid.Cid][]cid.Cid
	roots  []Root
	gets   int
	set    *Set
}

func (w *world) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	w.gets++
	return w.Store.Get(ctx, c)
}

func newWorld() *world {
	w := &world{Store: blockstore.NewMem(), links: make(map[cid.Cid][]cid.Cid)}
	w.set = New(Options{Blocks: w, Life: new(lifetime.Lifetime), Roots: func(context.Context) ([]Root, error) { return w.roots, nil }})
	return w
}

// add stores a part of a file, with its size as a parent records it.
func (w *world) add(t *testing.T, data []byte, parts ...codec.Link) codec.Link {
	n := codec.Node{Type: codec.TypeFile, Data: data, Links: parts}
	for range parts {
		n.BlockSizes = append(n.BlockSizes, 1000)
	}
	b, err := block.New(n.Encode(), block.Prefix{Codec: cid.DagProtobuf})
	if err != nil || w.Put(t.Context(), b) != nil {
		t.Fatal("cannot store a block", err)
	}
	w.blocks = append(w.blocks, b)
	for _, l := range parts {
		w.links[b.Cid()] = append(w.links[b.Cid()], l.Cid)
	}
	return codec.Link{Cid: b.Cid(), Tsize: n.Tsize(b.Size())}
}

func (w *world) publish(roots ...Root) {
	w.roots = roots
	w.set.Changed()
}

func (w *world) has(t *testing.T, c cid.Cid) bool {
	has, err := w.set.Has(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	return has
}

func (w *world) reaches(from, to cid.Cid) bool {
	return from == to || slices.ContainsFunc(w.links[from], func(c cid.Cid) bool { return w.reaches(c, to) })
}

func TestFollowsRoots(t *testing.T) {
	rng, w := rand.New(rand.NewPCG(1, 2)), newWorld()
	pick := func() cid.Cid { return w.blocks[rng.IntN(len(w.blocks))].Cid() }
	for i := range 40 {
		var parts []codec.Link
		for range min(i, rng.IntN(3)) {
			parts = append(parts, codec.Link{Cid: pick()})
		}
		w.add(t, []byte{byte(i)}, parts...)
	}
	for step := range 200 {
		roots := slices.DeleteFunc(slices.Clone(w.roots), func(Root) bool { return rng.IntN(4) == 0 })
		w.publish(append(roots, Root{Cid: pick(), Shallow: rng.IntN(4) == 0})...)
		for _, b := range w.blocks {
			want := slices.ContainsFunc(w.roots, func(r Root) bool { return r.Cid == b.Cid() || !r.Shallow && w.reaches(r.Cid, b.Cid()) })
			if got := w.has(t, cid.NewCidV1(cid.Raw, b.Cid().Hash())); got != want {
				t.Fatalf("step %d: %s is published: %t, want %t", step, b.Cid(), got, want)
			}
		}
	}
}

func TestLostAndCollectedNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		leaf := w.add(t, bytes.Repeat([]byte{1}, 1000))
		inner := w.add(t, nil, leaf)
		root := w.add(t, nil, inner)
		w.Delete(t.Context(), inner.Cid)
		if w.publish(Root{Cid: root.Cid}); !w.has(t, inner.Cid) || w.has(t, leaf.Cid) {
			t.Error("a lost node hides more or less than its links")
		}
		w.add(t, nil, leaf)
		time.Sleep(repairPeriod)
		if w.gets = 0; !w.has(t, leaf.Cid) || w.gets != 3 {
			t.Errorf("after the repair the leaf is missing, or it was read: %d reads", w.gets)
		}
		w.Delete(t.Context(), root.Cid)
		if w.publish(); w.has(t, leaf.Cid) {
			t.Error("the leaf of an unpinned and collected root is published")
		}
	})
}
