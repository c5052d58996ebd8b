// Package recycle reuses the large buffers in which blocks arrive. A new one for each block would have to be cleared,
// paged in and collected, and the heap would hold as much garbage as data.
//
// Invariant: a buffer is reused only after each of its owners has released it. An owner that never does so costs an
// allocation, and nothing else.
package recycle

import (
	"sync"
	"sync/atomic"
)

const (
	pageSize = 4 << 10
	// sizeMin is the smallest buffer in bytes that is reused. Go aligns all buffers of that size to pages.
	sizeMin = 64 << 10
)

// A Pool holds released buffers until the garbage collector finds them idle. The zero value is ready for concurrent use.
type Pool struct {
	free sync.Pool // of *Buffer
}

// A Buffer counts the owners of some bytes. A nil Buffer stands for bytes that are never reused.
type Buffer struct {
	pool   *Pool
	pages  []byte
	owners atomic.Int32
}

// Get returns size bytes of any content, which the caller owns. A large buffer ends at a page boundary, so that a
// block of whole pages at its end is aligned, and a direct write needs no copy of it.
func (p *Pool) Get(size int) ([]byte, *Buffer) {
	if size < sizeMin {
		return make([]byte, size), nil
	}
	b, ok := p.free.Get().(*Buffer)
	// A block is accounted by its size, so it must not keep a much larger buffer in memory.
	fits := ok && size <= len(b.pages) && len(b.pages) <= size+size/4
	if !fits {
		pages := (size + pageSize - 1) / pageSize
		b = &Buffer{pool: p, pages: make([]byte, pages*pageSize)}
	}
	b.owners.Store(1)
	return b.pages[len(b.pages)-size:], b
}

// Retain adds an owner. Only an owner may call it.
func (b *Buffer) Retain() {
	if b != nil {
		b.owners.Add(1)
	}
}

// Release removes an owner, which must not use the bytes afterwards.
func (b *Buffer) Release() {
	if b != nil && b.owners.Add(-1) == 0 {
		b.pool.free.Put(b)
	}
}
