package exchange

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/base/recycle"
	"github.com/p2pnode/p2pnode/internal/exchange/engine"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
)

// received is a block whose memory is reused once it is stored, unless a caller has got it.
type received struct {
	block.Block
	buffer *recycle.Buffer
	mixed  bool // several peers have sent its parts
	// owners are the only sessions that may get it, if it is withheld. Otherwise it is nil.
	owners []uint64
}

func (r received) isFor(s *Session) bool { return r.owners == nil || slices.Contains(r.owners, s.id) }

// handOut returns the block for a caller, who may keep it for ever.
func (r received) handOut() block.Block {
	r.buffer.Retain()
	return r.Block
}

// runSaver stores delivered blocks, in batches of as many as are queued by then. When ctx ends it
// empties the queue and returns.
func (x *Exchange) runSaver(ctx context.Context) {
	for ctx.Err() == nil {
		notify.Wait(ctx, x.saves)
		for batch := x.takeBatch(); len(batch) > 0; batch = x.takeBatch() {
			x.save(ctx, batch)
		}
	}
}

// takeBatch takes the oldest blocks off the queue.
func (x *Exchange) takeBatch() []block.Block {
	x.mu.Lock()
	defer x.mu.Unlock()
	size, n := 0, 0
	for n < len(x.queue) && n < putBlocksMax && (n == 0 || size+x.queue[n].Size() <= putSizeMax) {
		size += x.queue[n].Size()
		n++
	}
	batch := slices.Clone(x.queue[:n])
	clear(x.queue[:n]) // or the queue would keep stored blocks in memory
	x.queue = x.queue[n:]
	return batch
}

// save stores a batch. When Run ends the store still gets flushTime, since the blocks have been downloaded already.
//
// A batch mixes the blocks of all sessions, and a store that lacks room for one refuses them all. So after a failure
// the smallest blocks are tried again, in ever smaller parts, until one fails by itself. The rest is no smaller.
func (x *Exchange) save(ctx context.Context, batch []block.Block) {
	put, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(flushTime, cancel) })()

	for count := len(batch); len(batch) > 0; {
		part := batch[:min(count, len(batch))]
		err := x.o.Store.Put(put, part...)
		switch {
		case err == nil:
			x.settle(ctx, part, nil)
			batch = batch[len(part):]
		case len(part) > 1 && put.Err() == nil:
			batch = slices.SortedStableFunc(slices.Values(batch), func(a, b block.Block) int { return a.Size() - b.Size() })
			count = len(part) / 2
		default:
			x.log.Error("store fetched blocks", "blocks", len(batch), "err", err)
			x.noteStoreError(err)
			x.settle(ctx, batch, err)
			return
		}
	}
}

// settle ends the wait of blocks for the store. err is nil if they are stored.
func (x *Exchange) settle(ctx context.Context, batch []block.Block, err error) {
	// Stored or not, the blocks stop being pending, and their bytes return to the budget for unsaved blocks.
	held := engine.Held{Blocks: make([]machine.Sized, len(batch))}
	var size int64
	x.mu.Lock()
	for i, b := range batch {
		held.Blocks[i] = machine.Sized{Cid: b.Cid(), Size: b.Size()}
		size += int64(b.Size())
		if err == nil && x.o.StoreCopies { // an abandoned Put may still be writing
			x.pending[b.Cid()].buffer.Release()
		}
		delete(x.pending, b.Cid())
		if err == nil {
			x.saved.add(b.Cid())
		}
	}
	x.mu.Unlock()
	x.unsaved.Release(size)

	// Only stored blocks may be announced. The swarm machine hears of the others too, because their senders still wait
	// for an acknowledgement.
	if err == nil {
		x.post(ctx, held)
		return
	}
	var dropped engine.Dropped
	for _, b := range batch {
		dropped.Cids = append(dropped.Cids, b.Cid())
	}
	x.post(ctx, dropped)
}

// recentlySaved remembers the blocks that were stored last, so that a Get that raced with the
// store looks there once more instead of asking a peer.
type recentlySaved struct {
	has   map[cid.Cid]bool
	order []cid.Cid // oldest first
}

func (r *recentlySaved) add(c cid.Cid) {
	if !r.has[c] {
		r.has[c] = true
		r.order = append(r.order, c)
	}
	if len(r.order) > savedMax {
		delete(r.has, r.order[0])
		r.order = r.order[1:]
	}
}

// Unsaved returns a received block that is not yet stored. If Unsaved and then the store both
// miss a block, it has not arrived, is withheld, or could not be stored.
func (x *Exchange) Unsaved(c cid.Cid) (block.Block, bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	b, ok := x.pending[c]
	if !ok || b.owners != nil {
		return block.Block{}, false
	}
	return b.handOut(), true
}

// Flush waits until every block returned so far is stored or has failed to be. Reading from
// peers pauses meanwhile.
func (x *Exchange) Flush(ctx context.Context) error {
	if err := x.unsaved.Acquire(ctx, x.o.unsavedSizeMax); err != nil {
		return fmt.Errorf("flush exchange: %w", err)
	}
	x.unsaved.Release(x.o.unsavedSizeMax)
	return nil
}

// Flush returns nil once every block that the session returned is stored. It reports any store
// failure during the session's lifetime, even for another session's block, since a caller may have
// read that one by Unsaved. After such an error, the store tells whether the caller's blocks are there.
func (s *Session) Flush(ctx context.Context) error {
	if err := s.x.Flush(ctx); err != nil {
		return err
	}
	if err := s.unstored.Load(); err != nil {
		return fmt.Errorf("store fetched blocks: %w", *err)
	}
	return nil
}

// noteStoreError records a failed Put in every session, for Session.Flush.
func (x *Exchange) noteStoreError(err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, s := range x.sessions {
		s.unstored.CompareAndSwap(nil, &err)
	}
}
