package stored

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
)

// resident is the set of documents that are in memory.
type resident struct {
	mu   sync.Mutex
	docs map[*Doc]bool
}

func (s *resident) set(d *Doc, loaded bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.docs == nil {
		s.docs = make(map[*Doc]bool)
	}
	if loaded {
		s.docs[d] = true
	} else {
		delete(s.docs, d)
	}
}

func (s *resident) list() []*Doc {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.docs))
}

// evictOldest evicts the least recently used documents while the replica is over its memory limit. The one that was
// used last stays. With many documents it frees a sixteenth more than it must, so that not every load sorts them all.
func (x *Set) evictOldest() {
	defer x.evicting.Store(false)
	docs := x.resident.list()
	slices.SortFunc(docs, func(a, b *Doc) int { return cmp.Compare(a.used.Load(), b.used.Load()) })
	goal := x.MemorySizeMax
	if len(docs) > manyDocs {
		goal -= goal / 16
	}
	for _, d := range docs[:max(len(docs)-1, 0)] {
		if x.size.Load() <= goal {
			return
		}
		d.evict()
	}
}

// manyDocs is the number of loaded documents above which sorting them for each load would be too slow.
const manyDocs = 200

// Loaded returns the documents that are in memory, in no order.
func (x *Set) Loaded() []*Doc { return x.resident.list() }

// MemorySize returns their estimated bytes.
func (x *Set) MemorySize() int64 { return x.size.Load() }

// Uses has the last use of each private document that was in memory at one moment.
type Uses map[*Doc]uint64

// EvictIdle evicts the private documents that have not been used since the call that returned before.
func (x *Set) EvictIdle(ctx context.Context, before Uses) Uses {
	now := make(Uses)
	for _, d := range x.Loaded() {
		used := d.used.Load()
		if last, ok := before[d]; ok && last == used && ctx.Err() == nil {
			d.evict()
		}
		if d.private {
			now[d] = used
		}
	}
	return now
}
