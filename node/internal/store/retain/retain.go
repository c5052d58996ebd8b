// Package retain decides which blocks a node keeps. It implements garbage collection, LRU eviction and verification,
// and none of them stops readers or writers.
//
// A [Collector] has the single list of root sets: pins, direct pins, following pins, shares, the previous versions of
// live shares, unfinished downloads, attachments and the MFS root. Each [Root] has a CID, an audience and the keys of
// its provider records. Collection, eviction, verification, backup, restore, reproviding and serving read only that
// list, and follow links with dag.Walker.
//
// Read roots.go first, then gc.go for mark and sweep. store.go explains why a collection is safe while the store is
// in use: readers and writers note a block first, under the lock that the collector deletes under. full.go and
// evict.go free space on a full disk, also behind a reader (stream.go). An inplace.Store lies between this package and
// the disk: a leaf that was added in place is a reference in the state database, and is collected like a block
// (inplace.go).
//
// Invariant: a block is never removed if a root reaches it, or if a running call has written it or has yet to read it.
// Nothing is removed unless every kind of root that the repo records has a root set (manifest.go), and each set has
// proven itself complete. A set's [Ledger] carries that proof: a count and a digest that every change rewrites in the
// same transaction.
//
// # Adding a kind of root
//
//  1. Write a package that implements [RootSet]; node/internal/store/pin is the model. A set whose roots have an
//     audience other than [AsCached] must be a [WatchedSet]. Label private content with labels.Labels.Hide before it
//     is stored.
//  2. In Open (node/node.go), open the set on n.state, and pass it to n.collector.Add before startCollector.
//  3. Write a root's blocks under a [Lease], or hold the root, until its record is stored.
//  4. Give it a row in node/rootsets_test.go, which fails until then, and add its operations to
//     testground/internal/campaign/model.
package retain

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	dssync "github.com/ipfs/go-datastore/sync"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/fsio/derived"
	"github.com/p2pnode/p2pnode/internal/transfer/inplace"
	"github.com/p2pnode/p2pnode/node/internal/store/refcount"
)

// Options says how to build a Collector. Store is required.
type Options struct {
	// Store holds the blocks.
	Store blockstore.Store
	// Files is Store if blocks may lie in users' files. Default: none do.
	Files *inplace.Store
	// Disk holds the blocks that Store keeps by value, if that is on disk. Eviction and Verify need it.
	Disk *disk.Store
	// State records the kinds of roots and the inherited blocks. Default: memory.
	State ds.Datastore
	// Settled returns an error while State may hold a write that it has reported as failed. Default: it never does.
	Settled func() error
	// Indexes holds the reference counts. Default: memory.
	Indexes *derived.DB
	// Life ends their updates. Default: it never ends.
	Life *lifetime.Lifetime
	// Unsaved returns a block that has arrived and is not stored yet. Default: there is none.
	Unsaved func(cid.Cid) (block.Block, bool)
	// Removed is called with blocks that a garbage collection or an eviction has deleted. Default: nothing.
	Removed func(context.Context, ...cid.Cid)
	// Collected is called at the end of a garbage collection or an eviction. Default: nothing.
	Collected func(context.Context)
	// Logger gets events for the operator. Default: discarded.
	Logger *slog.Logger
}

// Collector removes the blocks that no root reaches. Its methods are safe for concurrent use, except Add.
type Collector struct {
	store     *Store
	files     *inplace.Store
	disk      *disk.Store
	state     ds.Datastore
	unsaved   func(cid.Cid) (block.Block, bool)
	removed   func(context.Context, ...cid.Cid)
	collected func(context.Context)
	log       *slog.Logger
	sets      []RootSet
	counts    *refcount.Index
	watch     func(ctx context.Context, root cid.Cid, was refcount.Class)
	freed     atomic.Int64 // bytes

	roomRequests chan roomRequest // for room
	ended        chan struct{}    // closed when requests get no more answers
}

// New returns a Collector without root sets.
func New(o Options) *Collector {
	if o.State == nil {
		o.State = dssync.MutexWrap(ds.NewMapDatastore())
	}
	if o.Settled == nil {
		o.Settled = func() error { return nil }
	}
	if o.Unsaved == nil {
		o.Unsaved = func(cid.Cid) (block.Block, bool) { return block.Block{}, false }
	}
	if o.Removed == nil {
		o.Removed = func(context.Context, ...cid.Cid) {}
	}
	if o.Collected == nil {
		o.Collected = func(context.Context) {}
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	k := &Collector{store: newStore(o.Store, o.Settled), files: o.Files, disk: o.Disk, state: o.State, unsaved: o.Unsaved,
		removed: o.Removed, collected: o.Collected, log: o.Logger,
		roomRequests: make(chan roomRequest), ended: make(chan struct{})}
	k.counts = refcount.New(refcount.Options{DB: cmp.Or(o.Indexes, new(derived.DB)), Roots: countedRoots{k}, Blocks: withUnsaved{k},
		IsLeaf: k.isLeaf, Life: cmp.Or(o.Life, new(lifetime.Lifetime))})
	return k
}

// Store returns the store through which all reads and writes must go.
func (k *Collector) Store() *Store { return k.store }

// Freed returns the bytes of the blocks that were removed since New.
func (k *Collector) Freed() int64 { return k.freed.Load() }

// Writable returns nil if the store takes new blocks, and otherwise disk.ErrBroken or disk.ErrFull.
func (k *Collector) Writable() error {
	if k.store.broken.Load() {
		return disk.ErrBroken
	}
	if k.disk == nil {
		return nil
	}
	if err := cmp.Or(k.disk.Writable(), k.disk.CheckMount(), k.disk.CheckIndexDisk()); err != nil {
		return err
	}
	if need := k.store.refused.Load(); need > 0 && k.disk.Shortage(need) > 0 {
		return fmt.Errorf("%w, and all of it is pinned, shared, in use or part of an unfinished download", disk.ErrFull)
	}
	return nil
}
