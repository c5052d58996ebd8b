package node

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/ipfs/go-cid"
	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/transfer/inplace"
	"github.com/p2pnode/p2pnode/node/internal/access"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

const (
	// batchBytes and batchBlocks limit the batch that an add collects before it hands it to the store, which syncs
	// once for each batch.
	batchBytes  = 4 << 20
	batchBlocks = 1024
	// batchesInFlight is how many batches are being stored while the next is
	// collected: with three, two often share a sync. More would only cost memory.
	batchesInFlight = 3
	// handoverBytes is how much the builder collects for a batch. More would hold the same blocks back twice.
	handoverBytes = 1 << 20
)

// batch is the Putter of an add. It collects blocks and stores many at once, while the next are read and hashed.
// An error of the store is returned by the next call that can report it.
type batch struct {
	node  *Node
	lease *retain.Lease
	label func(context.Context, []cid.Cid) error // records the blocks' audience before they are stored
	done  func()                                 // lets their labels be pruned
	files *inplace.Adder                         // nil unless the add is in place
	spare *spareChunks                           // nil unless the blocks' memory may be reused once they are stored

	blocks  []block.Block
	bytes   int
	storing errgroup.Group
	writes  atomic.Pointer[lifetime.Lifetime] // closing it cancels the writes in flight

	mu  sync.Mutex // guards the following field
	err error
}

func newBatch(n *Node, o AddOptions) *batch {
	b := &batch{node: n, lease: n.store.Lease(), label: func(context.Context, []cid.Cid) error { return nil }, done: func() {}}
	if o.Share.private() {
		b.label, b.done = n.access.Hide, n.access.Use(access.Label{Origin: access.Added})
	} else if o.NoPin {
		b.label = n.access.Publish
	}
	if o.InPlace && !o.OnlyHash {
		b.files = n.files.NewAdder(b)
	}
	b.storing.SetLimit(batchesInFlight)
	b.writes.Store(new(lifetime.Lifetime))
	return b
}

// cancelWith cancels the writes if ctx ends before detach is called. A write outlives the call that began it, so
// it follows the context of the call that is running now.
func (b *batch) cancelWith(ctx context.Context) (detach func()) {
	writes := b.writes.Load()
	stop := context.AfterFunc(ctx, func() { writes.Close(context.Cause(ctx)) })
	return func() {
		if !stop() {
			b.writes.Store(new(lifetime.Lifetime))
		}
	}
}

// release waits for the writes, which must not outlive the lease, and then releases the lease.
func (b *batch) release() {
	_ = b.storing.Wait() // flush reports it, if it matters
	if b.files != nil {
		b.files.Abort()
	}
	b.node.store.Release(b.lease)
	b.done()
}

func (b *batch) Put(ctx context.Context, blocks ...block.Block) error {
	if err := b.node.checkBlocks(blocks); err != nil {
		return err
	}
	for _, x := range blocks {
		b.blocks = append(b.blocks, x)
		b.bytes += x.Size()
		if b.bytes >= batchBytes || len(b.blocks) >= batchBlocks {
			b.send(ctx)
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.err
}

// send waits while too many batches are being stored: the back-pressure of an
// add on its reader.
func (b *batch) send(ctx context.Context) {
	blocks := b.blocks
	b.blocks, b.bytes = nil, 0
	if len(blocks) == 0 {
		return
	}
	ctx, cancel := b.writes.Load().Bind(context.WithoutCancel(ctx))
	b.storing.Go(func() error {
		defer cancel()
		err := b.store(ctx, blocks)
		b.mu.Lock()
		defer b.mu.Unlock()
		b.err = errors.Join(b.err, err)
		return err
	})
}

func (b *batch) store(ctx context.Context, blocks []block.Block) (err error) {
	ctx, call, err := b.node.life.Admit(ctx)
	if err != nil {
		return err
	}
	defer call.End(&err)
	err = b.node.tracer.Do(ctx, "store", func() error {
		if err := b.label(ctx, cidsOf(blocks)); err != nil {
			return err
		}
		return b.keep(ctx, blocks)
	})
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err != nil {
		return err // an abandoned write may still read the blocks, so their memory is not reused
	}

	b.node.announce(blocks)
	if b.spare != nil {
		b.spare.reclaim(blocks)
	}
	return nil
}

// keep stores labelled blocks: the leaves of an in-place add as references, all others as copies.
func (b *batch) keep(ctx context.Context, blocks []block.Block) (err error) {
	if b.files != nil {
		b.node.store.Protect(b.lease, blocks)
		blocks, err = b.files.Place(ctx, blocks)
		if err != nil || len(blocks) == 0 {
			return err
		}
	}
	return b.node.store.PutLeased(ctx, b.lease, blocks)
}

// flush returns when everything is stored.
func (b *batch) flush(ctx context.Context) error {
	b.send(ctx)
	if err := b.storing.Wait(); err != nil {
		return err
	}
	if b.files != nil {
		return b.files.Commit(ctx)
	}
	return ctx.Err()
}

// announce notifies the peers that were waiting for these blocks.
func (n *Node) announce(blocks []block.Block) {
	if n.exchange != nil {
		n.exchange.Announce(cidsOf(blocks)...)
	}
}

func cidsOf(blocks []block.Block) []cid.Cid {
	cids := make([]cid.Cid, len(blocks))
	for i, b := range blocks {
		cids[i] = b.Cid()
	}
	return cids
}
