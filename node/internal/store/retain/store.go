package retain

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/internal/content/dag"
)

// Store wraps the block store for all its users. It lets garbage collection run concurrently with readers and
// writers, without stopping either.
//
// It closes this race: the collector decides that block B is garbage; a writer puts B, which does nothing
// because B is stored; the collector deletes B. So during a collection, every read or write of B first notes B
// under mu, and the collector checks the notes and deletes under the same mu. In either order, B is stored at
// the end, or its reader learns that it is not.
//
// A block that was written before the collection began is protected by the lease of the call that wrote it. A
// DAG that is being read is protected by a hold on its root.
type Store struct {
	blockstore.Store
	room    func(ctx context.Context, need int64, why purpose) error // frees space on a full disk; nil before Start
	settled func() error                                             // Options.Settled
	refused atomic.Int64                                             // bytes of the last write that needed room, if it found none

	broken atomic.Bool // the disk has failed; it takes no writes until the next Open

	mu      sync.Mutex
	leases  map[*Lease]struct{}  // of running adds and imports
	roots   map[cid.Cid]int      // of running reads and pins, counted
	streams map[*Stream]struct{} // see stream.go
	round   *round               // nil when no collection runs

	grace       map[dag.Key]time.Time // its end: see Grace
	gracePruned time.Time

	spared  map[dag.Key]cid.Cid // see spared.go
	sparing chan struct{}       // a token after each new entry
}

// collection is the reason for which blocks are removed.
type collection int

const (
	ofAll    collection = iota // GC
	forRoom                    // on a full disk: it takes no longer than it must
	forShare                   // like forRoom, when the cache exceeds its share of the disk
	ofRoot                     // Remove
	ofBlocks                   // RemoveBlocks
)

func (c collection) evicts() bool { return c == forRoom || c == forShare }

// round records the uses of the store since the running collection began.
type round struct {
	why   collection
	noted map[dag.Key]struct{} // blocks read or put
	fresh map[cid.Cid]struct{} // roots opened, not yet marked
	ended chan struct{}        // closed at the end
}

// Lease protects the blocks that one running call has written, until it is released.
type Lease struct {
	written map[dag.Key]struct{}
}

func newStore(inner blockstore.Store, settled func() error) *Store {
	return &Store{
		Store:   inner,
		settled: settled,
		leases:  make(map[*Lease]struct{}),
		roots:   make(map[cid.Cid]int),
		streams: make(map[*Stream]struct{}),
		grace:   make(map[dag.Key]time.Time),
		spared:  make(map[dag.Key]cid.Cid),
		sparing: make(chan struct{}, 1),
	}
}

// Get reads a block, protected from a collection that is running now.
func (s *Store) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	s.mu.Lock()
	if s.round != nil {
		s.round.noted[dag.KeyOf(c)] = struct{}{}
	}
	s.mu.Unlock()
	return s.Store.Get(ctx, c)
}

// Put stores blocks, protected from a collection that is running now.
func (s *Store) Put(ctx context.Context, blocks ...block.Block) error {
	return s.PutLeased(ctx, nil, blocks)
}

// PutLeased stores blocks, protected until l is released. On a full disk it waits for
// room.
func (s *Store) PutLeased(ctx context.Context, l *Lease, blocks []block.Block) error {
	err := s.put(ctx, l, blocks)
	if !errors.Is(err, disk.ErrFull) || s.room == nil {
		return err
	}
	why := toKeep
	if l == nil {
		why = toCache
	}
	for range roomTriesMax {
		none := s.room(ctx, disk.SpaceFor(blocks), why)
		if none == nil {
			s.refused.Store(0)
		} else if ctx.Err() == nil && !errors.Is(none, disk.ErrFrozen) {
			s.refused.Store(disk.SpaceFor(blocks))
		}
		if none != nil {
			return fmt.Errorf("%w (%w)", err, none)
		}
		err = s.put(ctx, l, blocks)
		if !errors.Is(err, disk.ErrFull) {
			break
		}
	}
	return err
}

// Protect keeps blocks that are about to be stored from a running collection, and from any until l is released.
func (s *Store) Protect(l *Lease, blocks []block.Block) {
	cids := make([]cid.Cid, len(blocks))
	for i, b := range blocks {
		cids[i] = b.Cid()
	}
	s.ProtectCids(l, cids)
}

// ProtectCids is Protect for blocks that are not at hand.
func (s *Store) ProtectCids(l *Lease, cids []cid.Cid) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range cids {
		key := dag.KeyOf(c)
		delete(s.spared, key)
		if l != nil {
			l.written[key] = struct{}{}
		}
		if s.round != nil {
			s.round.noted[key] = struct{}{}
		}
	}
}

func (s *Store) put(ctx context.Context, l *Lease, blocks []block.Block) error {
	s.Protect(l, blocks)
	err := s.Store.Put(ctx, blocks...)
	if errors.Is(err, disk.ErrBroken) {
		s.broken.Store(true)
	}
	return err
}

// Lease starts a lease, which must be released.
func (s *Store) Lease() *Lease {
	l := &Lease{written: make(map[dag.Key]struct{})}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leases[l] = struct{}{}
	return l
}

// Leased reports whether a block was written under l.
func (s *Store) Leased(l *Lease, c cid.Cid) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, written := l.written[dag.KeyOf(c)]
	return written
}

// Release ends a lease. A running collection has marked before the pin that replaces the lease existed, so it
// still keeps the leased blocks.
func (s *Store) Release(l *Lease) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.leases, l)
	if s.round != nil {
		for key := range l.written {
			s.round.noted[key] = struct{}{}
		}
	}
}

// Hold protects the stored blocks below root until drop is called. drop may be called more than once.
func (s *Store) Hold(root cid.Cid) (drop func()) {
	if block.Check(root) != nil {
		return func() {} // no block has that name, and marking it would fail a collection
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.roots[root]++
	s.noteHeld(root)
	return sync.OnceFunc(func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.roots[root]--
		if s.roots[root] == 0 {
			delete(s.roots, root)
		}
	})
}

// noteHeld has a running collection mark all blocks below root. It is called with mu held.
func (s *Store) noteHeld(root cid.Cid) {
	if s.round != nil {
		s.round.fresh[root] = struct{}{}
	}
}

// holds reports whether a running call holds root.
func (s *Store) holds(root cid.Cid) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for r := range s.streams {
		if r.root == root {
			return true
		}
	}
	return s.roots[root] > 0
}

// begin starts a collection and returns the roots that it must keep whole. If one runs already it returns that.
func (s *Store) begin(why collection) (held []cid.Cid, running *round) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.round != nil {
		return nil, s.round
	}
	s.round = &round{why: why, noted: make(map[dag.Key]struct{}), fresh: make(map[cid.Cid]struct{}), ended: make(chan struct{})}
	for c := range s.roots {
		held = append(held, c)
	}
	if !why.evicts() {
		for r := range s.streams {
			held = append(held, r.root)
		}
	}
	return held, nil
}

func (s *Store) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.round.ended)
	s.round = nil
}

// newlyHeld returns the roots that were held since the collection last looked.
func (s *Store) newlyHeld() []cid.Cid {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.round.takeFresh()
}

func (r *round) takeFresh() []cid.Cid {
	roots := slices.Collect(maps.Keys(r.fresh))
	clear(r.fresh)
	return roots
}

// collect deletes those of cids that are neither marked nor in use, and returns them. It first marks the roots
// that were held since the caller's last newlyHeld, reading their nodes through the Getter. Doing that under mu
// lets a collection end although new readers keep coming. Users of the store wait while it runs, so cids should
// be few.
func (s *Store) collect(ctx context.Context, cids []cid.Cid, marked *dag.Set, from block.Getter, dry bool) (garbage []cid.Cid, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := marked.AddPartial(ctx, from, s.round.takeFresh()...); err != nil {
		return nil, err
	}
	for _, c := range cids {
		if !marked.Has(c) && !s.inUse(dag.KeyOf(c)) {
			garbage = append(garbage, c)
		}
	}
	if dry || len(garbage) == 0 {
		return garbage, nil
	}
	// A pin that has failed ends its lease, and may yet be found after a restart.
	if err := s.settled(); err != nil {
		return nil, fmt.Errorf("a failed write may have recorded a root, so no block is removed before a restart: %w", err)
	}
	for _, c := range garbage {
		delete(s.grace, dag.KeyOf(c))
	}
	return garbage, s.Store.Delete(ctx, garbage...)
}

// uses reports whether the running collection must keep c for a reader or a writer.
func (s *Store) uses(c cid.Cid) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.inUse(dag.KeyOf(c))
}

// inUse is called with mu held.
func (s *Store) inUse(key dag.Key) bool {
	if _, ok := s.round.noted[key]; ok {
		return true
	}
	if (s.round.why.evicts() || s.round.why == ofRoot) && s.inGrace(key) { // the other kinds are explicit requests to remove it
		return true
	}
	for l := range s.leases {
		if _, ok := l.written[key]; ok {
			return true
		}
	}
	return false
}
