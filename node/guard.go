package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/blockstore/disk"
)

// guard is the store as everybody sees it. It lets garbage collection run
// beside readers and writers without stopping either.
//
// The race it closes: a collector decides that block B is garbage; a writer
// puts B, which costs nothing because B is held; the collector deletes B. So
// whoever reads or writes B while a collection runs first notes B under mu; the
// collector looks at the notes and deletes under the same mu. Whichever comes
// first, B is there at the end, or its reader learns that it is not.
//
// What was written before the collection began is protected by the lease of
// the call that wrote it; what is being read, by its root.
type guard struct {
	blockstore.Store
	room    func(ctx context.Context, need int64, why purpose) error // makes some on a full disk; nil: nobody does
	refused atomic.Int64                                             // bytes of the last write that needed room, if it found none

	broken atomic.Bool // the disk has failed; it takes no writes until the next Open

	mu     sync.Mutex
	leases map[*lease]struct{} // of running adds and imports
	roots  map[cid.Cid]int     // of running reads and pins, counted
	round  *round              // nil when no collection runs
}

// collection says why blocks go.
type collection int

const (
	ofAll   collection = iota // GC
	forRoom                   // on a full disk: it takes no longer than it must
)

// round is what happened since the running collection began.
type round struct {
	why   collection
	noted map[string]struct{}  // multihashes read or put
	fresh map[cid.Cid]struct{} // roots opened, not yet marked
	ended chan struct{}        // closed at the end
}

// lease protects what one running call has written until it is released.
type lease struct {
	written map[string]struct{} // multihashes
}

func newGuard(s blockstore.Store) *guard {
	return &guard{Store: s, leases: make(map[*lease]struct{}), roots: make(map[cid.Cid]int)}
}

// Get reads a block, protected from a collection that is running now.
func (g *guard) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	g.mu.Lock()
	if g.round != nil {
		g.round.noted[string(c.Hash())] = struct{}{}
	}
	g.mu.Unlock()
	return g.Store.Get(ctx, c)
}

// Put stores blocks, protected from a collection that is running now.
func (g *guard) Put(ctx context.Context, blocks ...block.Block) error {
	return g.putLeased(ctx, nil, blocks)
}

// putLeased stores blocks, protected until l is released. On a full disk it waits for
// room.
func (g *guard) putLeased(ctx context.Context, l *lease, blocks []block.Block) error {
	err := g.put(ctx, l, blocks)
	if !errors.Is(err, disk.ErrFull) || g.room == nil {
		return err
	}
	why := toKeep
	if l == nil {
		why = toCache
	}
	for range roomTriesMax {
		none := g.room(ctx, disk.SpaceFor(blocks), why)
		if none == nil {
			g.refused.Store(0)
		} else if ctx.Err() == nil && !errors.Is(none, disk.ErrFrozen) {
			g.refused.Store(disk.SpaceFor(blocks))
		}
		if none != nil {
			return fmt.Errorf("%w (%w)", err, none)
		}
		if err = g.put(ctx, l, blocks); !errors.Is(err, disk.ErrFull) {
			break
		}
	}
	return err
}

func (g *guard) put(ctx context.Context, l *lease, blocks []block.Block) error {
	g.mu.Lock()
	for _, b := range blocks {
		key := string(b.Cid().Hash())
		if l != nil {
			l.written[key] = struct{}{}
		}
		if g.round != nil {
			g.round.noted[key] = struct{}{}
		}
	}
	g.mu.Unlock()
	err := g.Store.Put(ctx, blocks...)
	if errors.Is(err, disk.ErrBroken) {
		g.broken.Store(true)
	}
	return err
}

func (g *guard) lease() *lease {
	l := &lease{written: make(map[string]struct{})}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.leases[l] = struct{}{}
	return l
}

// release ends a lease. A collection that runs now has marked before the pin
// that replaces the lease was there, so it keeps what was leased all the same.
func (g *guard) release(l *lease) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.leases, l)
	if g.round != nil {
		for key := range l.written {
			g.round.noted[key] = struct{}{}
		}
	}
}

// hold protects what can be reached from root in the store until drop is called, which may be
// done more than once.
func (g *guard) hold(root cid.Cid) (drop func()) {
	if block.Check(root) != nil {
		return func() {} // no block has that name, and marking it would fail a collection
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.roots[root]++
	if g.round != nil {
		g.round.fresh[root] = struct{}{}
	}
	return sync.OnceFunc(func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		if g.roots[root]--; g.roots[root] == 0 {
			delete(g.roots, root)
		}
	})
}

// begin starts a collection and returns the roots that are held. If one runs already
// it returns that.
func (g *guard) begin(why collection) (held []cid.Cid, running *round) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.round != nil {
		return nil, g.round
	}
	g.round = &round{why: why, noted: make(map[string]struct{}), fresh: make(map[cid.Cid]struct{}), ended: make(chan struct{})}
	for c := range g.roots {
		held = append(held, c)
	}
	return held, nil
}

func (g *guard) end() {
	g.mu.Lock()
	defer g.mu.Unlock()
	close(g.round.ended)
	g.round = nil
}

// opened returns the roots that were held since the collection last looked.
func (g *guard) opened() []cid.Cid {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.round.takeFresh()
}

func (r *round) takeFresh() []cid.Cid {
	roots := slices.Collect(maps.Keys(r.fresh))
	clear(r.fresh)
	return roots
}

// collect deletes those of cids that are neither marked nor in use, and returns them. It first
// marks, by way of from, the roots that were held since the caller asked for those opened: doing
// that under mu is what lets a collection end while new readers keep coming. Users of the store
// wait while it runs, so cids should be few.
func (g *guard) collect(ctx context.Context, cids []cid.Cid, marked marks, from block.Getter, dry bool) (garbage []cid.Cid, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := marked.held(ctx, from, g.round.takeFresh()); err != nil {
		return nil, err
	}
	for _, c := range cids {
		if !marked.has(c) && !g.inUse(string(c.Hash())) {
			garbage = append(garbage, c)
		}
	}
	if dry || len(garbage) == 0 {
		return garbage, nil
	}
	return garbage, g.Store.Delete(ctx, garbage...)
}

// uses reports whether the running collection must keep c for a reader or a writer.
func (g *guard) uses(c cid.Cid) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.inUse(string(c.Hash()))
}

// inUse is called with mu held.
func (g *guard) inUse(key string) bool {
	if _, ok := g.round.noted[key]; ok {
		return true
	}
	for l := range g.leases {
		if _, ok := l.written[key]; ok {
			return true
		}
	}
	return false
}
