package build

import (
	"sync"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// chunksPerCore bounds the chunks in flight: one being hashed, one waiting.
const chunksPerCore = 2

// hashing is a chunk that is being turned into a leaf. block and err are set once done is closed.
type hashing struct {
	chunk []byte
	block block.Block
	err   error
	done  chan struct{}
}

func (h *hashing) isDone() bool {
	return notify.Closed(h.done)
}

// hashers turns chunks into leaves on several cores. A free worker takes as many queued chunks as
// the CPU hashes at once, so batches form only when hashing is slower than reading.
type hashers struct {
	queue   chan *hashing
	workers sync.WaitGroup
}

func startHashers(cores, batchSize int, leaves func(chunks [][]byte) ([]block.Block, error)) *hashers {
	// Reading is about twice as fast as hashing, so half a batch is read while one is hashed, and the rest while that
	// one is handed on. A whole second batch would mostly wait in memory.
	s := &hashers{queue: make(chan *hashing, max(chunksPerCore*cores, batchSize*3/2))}
	for range cores {
		s.workers.Go(func() {
			for first := range s.queue {
				hashAll(s.gather(first, batchSize), leaves)
			}
		})
	}
	return s
}

// flightMax returns how many chunks may be unfinished.
func (s *hashers) flightMax() int { return cap(s.queue) }

func (s *hashers) add(chunk []byte) *hashing {
	h := &hashing{chunk: chunk, done: make(chan struct{})}
	s.queue <- h
	return h
}

// stop waits until the queued chunks are hashed.
func (s *hashers) stop() {
	close(s.queue)
	s.workers.Wait()
}

// gather returns first and the chunks that are queued now, up to size in all.
func (s *hashers) gather(first *hashing, size int) []*hashing {
	batch := []*hashing{first}
	for len(batch) < size {
		select {
		case h, open := <-s.queue:
			if !open {
				return batch
			}
			batch = append(batch, h)
		default:
			return batch
		}
	}
	return batch
}

func hashAll(batch []*hashing, leaves func([][]byte) ([]block.Block, error)) {
	chunks := make([][]byte, len(batch))
	for i, h := range batch {
		chunks[i] = h.chunk
	}
	blocks, err := leaves(chunks)
	for i, h := range batch {
		if h.err = err; err == nil {
			h.block = blocks[i]
		}
		close(h.done)
	}
}
