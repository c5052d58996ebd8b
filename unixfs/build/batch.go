package build

import (
	"cmp"
	"context"
	"sync"

	"github.com/p2pnode/p2pnode/block"
)

// A batch goes to the Putter at either limit. They are large enough to hide a store's cost per call, which may be an
// fsync.
const (
	batchBytesDefault = 8 << 20
	batchBlocksMax    = 1024
)

// batch collects blocks and puts them in the background, one call at a time, while the next ones are built. At most two
// batches are in memory. It is safe for concurrent use.
type batch struct {
	put      func(context.Context, ...block.Block) error
	slot     chan struct{} // holds a token while a Put is running
	bytesMax int

	mu     sync.Mutex // guards the following fields
	blocks []block.Block
	bytes  int
	err    error // the first that put returned; nothing is put after it
}

func newBatch(p block.Putter, o Options) *batch {
	return &batch{put: p.Put, bytesMax: cmp.Or(o.BatchSize, batchBytesDefault), slot: make(chan struct{}, 1)}
}

// add queues b, and starts a Put if the batch is full. It may return the error of an earlier Put.
func (s *batch) add(ctx context.Context, b block.Block) error {
	s.mu.Lock()
	s.blocks = append(s.blocks, b)
	s.bytes += b.Size()
	err := s.err
	var full []block.Block
	if s.bytes >= s.bytesMax || len(s.blocks) >= batchBlocksMax {
		full = s.take()
	}
	s.mu.Unlock()
	if err != nil || full == nil {
		return err
	}
	s.slot <- struct{}{}
	go s.run(ctx, full)
	return nil
}

// flush puts the remaining blocks, and waits until all blocks are stored.
func (s *batch) flush(ctx context.Context) error {
	s.mu.Lock()
	rest := s.take()
	s.mu.Unlock()
	s.slot <- struct{}{}
	s.run(ctx, rest)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

// drop discards the remaining blocks, and waits for a running Put.
func (s *batch) drop() {
	s.mu.Lock()
	s.take()
	s.mu.Unlock()
	s.slot <- struct{}{}
	<-s.slot
}

// take empties the batch; the caller holds mu.
func (s *batch) take() []block.Block {
	full := s.blocks
	s.blocks, s.bytes = nil, 0
	return full
}

// run puts blocks and releases the slot.
func (s *batch) run(ctx context.Context, blocks []block.Block) {
	defer func() { <-s.slot }()
	s.mu.Lock()
	err := s.err
	s.mu.Unlock()
	if err != nil || len(blocks) == 0 {
		return
	}
	if err := s.put(ctx, blocks...); err != nil {
		s.mu.Lock()
		s.err = err
		s.mu.Unlock()
	}
}
