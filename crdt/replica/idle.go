package replica

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
)

// idleTime is the shortest time that an unused private document stays loaded; the longest is twice that. Loading it
// again from its snapshot takes milliseconds.
const idleTime = time.Minute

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
func (r *Replica) evictOldest() {
	defer r.evicting.Store(false)
	docs := r.resident.list()
	slices.SortFunc(docs, func(a, b *Doc) int { return cmp.Compare(a.used.Load(), b.used.Load()) })
	goal := r.o.MemorySizeMax
	if len(docs) > DocsMax {
		goal -= goal / 16
	}
	for _, d := range docs[:max(len(docs)-1, 0)] {
		if r.size.Load() <= goal {
			return
		}
		d.evict()
	}
}

// housekeepingLoop evicts idle private documents, saves the catalog and prunes the address book, until ctx ends.
func (r *Replica) housekeepingLoop(ctx context.Context) {
	var strangers map[commit.Author]bool
	for before := map[*Doc]uint64(nil); backoff.Sleep(ctx, idleTime); {
		now := make(map[*Doc]uint64)
		for _, d := range r.resident.list() {
			used := d.used.Load()
			if last, ok := before[d]; ok && last == used && ctx.Err() == nil {
				d.evict()
			}
			if d.Private() {
				now[d] = used
			}
		}
		before = now
		r.mesh.SaveCatalog(ctx)
		r.mu.Lock()
		docs := len(r.private.byTopic)
		r.mu.Unlock()
		if r.mesh.Len() < docs { // the members of some are unknown
			strangers = nil
		} else {
			strangers = r.addresses.Prune(ctx, r.mesh.Knows, strangers)
		}
	}
}
