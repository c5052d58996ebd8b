package refcount

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/fsio/derived"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
)

// world is a store of DAGs, in which each node links to earlier blocks.
type world struct {
	blockstore.Store
	t                  *testing.T
	blocks             []block.Block
	watched, unwatched map[string]Root
	gets, rebuilds     int
	index              *Index
}

func newWorld(t *testing.T) *world {
	w := &world{Store: blockstore.NewMem(), t: t, watched: make(map[string]Root), unwatched: make(map[string]Root)}
	w.index = New(Options{DB: new(derived.DB), Blocks: w, Life: new(lifetime.Lifetime), Roots: w})
	return w
}

func (w *world) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	w.gets++
	return w.Store.Get(ctx, c)
}

func (w *world) Watched(context.Context) ([]Root, error) {
	w.rebuilds++
	return slices.Collect(maps.Values(w.watched)), nil
}

func (w *world) Unwatched(context.Context) ([]Root, error) {
	return slices.Collect(maps.Values(w.unwatched)), nil
}
func (w *world) Lookup(_ context.Context, id string) (Root, error) { return w.watched[id], nil }

func (w *world) add(links ...cid.Cid) cid.Cid {
	n := codec.Node{Type: codec.TypeFile, Data: fmt.Append(nil, len(w.blocks))}
	for _, c := range links {
		n.Links, n.BlockSizes = append(n.Links, codec.Link{Cid: c}), append(n.BlockSizes, 1)
	}
	b, err := block.New(n.Encode(), block.Prefix{Codec: cid.DagProtobuf})
	must.Succeed(w.t, err)
	must.Succeed(w.t, w.Put(w.t.Context(), b))
	w.blocks = append(w.blocks, b)
	return b.Cid()
}

func (w *world) set(c cid.Cid, class Class) {
	w.watched[c.String()] = Root{c.String(), c, class}
	w.index.Changed(c.String())
}

func (w *world) classes(c cid.Cid) Class {
	class, err := w.index.Classes(w.t.Context(), c)
	must.Succeed(w.t, err)
	return class
}

// reached walks the roots of a class.
func (w *world) reached(class Class) *dag.Set {
	seen := new(dag.Set)
	for _, r := range slices.AppendSeq(slices.Collect(maps.Values(w.watched)), maps.Values(w.unwatched)) {
		if r.Class&class != 0 {
			must.Succeed(w.t, seen.AddPartial(w.t.Context(), w.Store, r.Cid))
		}
	}
	return seen
}

// Roots change their classes, blocks are collected and arrive again, and links use other codecs and versions.
func TestCountsAgreeWithAWalk(t *testing.T) {
	for seed := range uint64(40) {
		ctx, rng, w := t.Context(), rand.New(rand.NewPCG(seed, 2)), newWorld(t)
		var all []cid.Cid
		pick := func() cid.Cid {
			c := all[rng.IntN(len(all))]
			return []cid.Cid{c, c, cid.NewCidV0(c.Hash()), cid.NewCidV1(cid.Raw, c.Hash())}[rng.IntN(4)]
		}
		for all = append(all, w.add()); len(all) < 30; {
			all = append(all, w.add([]cid.Cid{pick(), pick(), pick()}[rng.IntN(4):]...))
		}
		for step := range 100 {
			switch c := pick(); rng.IntN(6) {
			case 0:
				must.Succeed(w.t, w.Put(ctx, w.blocks...))
				w.set(c, Whole|Class(rng.IntN(8))*Public)
			case 1:
				for _, id := range slices.Sorted(maps.Keys(w.watched)) {
					w.set(w.watched[id].Cid, w.watched[id].Class&[]Class{0, Whole, ^Class(0)}[rng.IntN(3)])
				}
			case 2:
				clear(w.unwatched)
				fallthrough
			case 3:
				w.unwatched[c.String()] = Root{c.String(), c, Partial}
			case 4:
				w.index.Release(ctx)
				must.Succeed(w.t, w.Delete(ctx, slices.DeleteFunc(slices.Clone(all), w.reached(Whole|Partial).Has)...))
			default:
				must.Succeed(w.t, w.Put(ctx, w.blocks[rng.IntN(len(all)):]...))
			}
			class := Public << rng.IntN(3)
			for want, i := w.reached(class), 0; i < len(all) && step%2 == 0; i++ {
				if got := w.classes(all[i]); (got&class != 0) != want.Has(all[i]) {
					t.Fatalf("seed %d, step %d: block %d has the classes %b", seed, step, i, got)
				}
			}
			if step%3 == 0 {
				got, err := w.index.Unreached(ctx, all)
				if want := slices.DeleteFunc(slices.Clone(all), w.reached(Whole|Partial).Has); err != nil || !slices.Equal(got, want) {
					t.Fatalf("seed %d, step %d: %d blocks are unreached, want %d; %v", seed, step, len(got), len(want), err)
				}
			}
		}
		if w.rebuilds != 1 {
			t.Errorf("seed %d: %d rebuilds", seed, w.rebuilds)
		}
	}
}

func TestANewVersionCostsItsOwnBlocks(t *testing.T) {
	w := newWorld(t)
	folder := w.add(w.add(), w.add())
	old := w.add(folder)
	w.set(old, Whole)
	w.classes(folder)
	w.gets = 0
	w.set(old, 0)
	w.set(w.add(folder), Whole)
	if w.classes(folder) != Whole || w.gets != 2 {
		t.Errorf("%d blocks were read, want the two roots", w.gets)
	}
}

func TestLeavesAreNotRead(t *testing.T) {
	w := newWorld(t)
	leaf := w.add()
	w.index.o.IsLeaf = leaf.Equals
	w.set(w.add(leaf), Whole)
	if w.classes(leaf) != Whole || w.gets != 1 {
		t.Errorf("%d blocks were read, want the root", w.gets)
	}
}

func TestLostAndCollectedNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, w := t.Context(), newWorld(t)
		leaf := w.add()
		inner := w.add(leaf)
		root := w.add(inner)
		must.Succeed(w.t, w.Delete(ctx, inner))
		w.set(root, Whole)
		if w.classes(inner) == 0 || w.classes(leaf) != 0 || !w.index.IsLost(inner) {
			t.Error("a lost node hides more or less than its links")
		}
		if _, err := w.index.Unreached(ctx, []cid.Cid{leaf}); err == nil {
			t.Error("a block below a lost node may be removed")
		}
		must.Succeed(w.t, w.Put(ctx, w.blocks...))
		time.Sleep(repairPeriod)
		if w.classes(leaf) == 0 || w.index.Damaged() != 0 {
			t.Error("the repair went unnoticed")
		}
		must.Succeed(w.t, w.Delete(ctx, root))
		w.set(root, 0)
		if w.classes(leaf) != 0 {
			t.Error("the leaf of an unpinned and collected root is counted")
		}
	})
}
