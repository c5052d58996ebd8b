package derived

import (
	"hash/maphash"
	"sync/atomic"
	"time"
	"unique"

	"github.com/p2pnode/p2pnode/internal/base/memsize"
)

const (
	// cachedMax bounds the entries of a table's cache, to about 50 MB.
	cachedMax = 1 << 20
	// cacheTime is how long a cache stays unused, or full, before it is dropped.
	cacheTime = 10 * time.Second
)

// A cache has the answers of the disk, negative ones included. A transfer asks about each of its blocks many times.
type cache struct {
	seeds   [2]maphash.Seed // secret, so that no peer can make two keys collide
	entries map[[2]uint64]unique.Handle[string]
	limit   int
	used    atomic.Bool
	expiry  *time.Timer
}

// Cached gives the table a cache while it is in use, and returns it. That suits a table with few distinct values.
func (t *Table) Cached() *Table {
	t.db.mu.Lock()
	defer t.db.mu.Unlock()
	t.cached = true
	return t
}

func (c *cache) keyOf(key string) [2]uint64 {
	return [2]uint64{maphash.String(c.seeds[0], key), maphash.String(c.seeds[1], key)}
}

// recall is called with mu held.
func (t *Table) recall(key string) (value string, ok bool) {
	if t.cache != nil {
		if v, ok := t.cache.entries[t.cache.keyOf(key)]; ok {
			t.cache.used.Store(true)
			return v.Value(), true
		}
	}
	return "", false
}

// remember caches the disk's value of a key. It is called with mu held for writing.
func (t *Table) remember(key, value string) {
	if !t.cached {
		return
	}
	if t.cache == nil {
		t.cache = &cache{seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}, limit: int(memsize.Fit(cachedMax)),
			entries: make(map[[2]uint64]unique.Handle[string]), expiry: time.AfterFunc(cacheTime, t.expire)}
	}
	if c := t.cache; len(c.entries) < c.limit {
		c.entries[c.keyOf(key)] = unique.Make(value)
	} else {
		delete(c.entries, c.keyOf(key))
	}
}

func (t *Table) expire() {
	t.db.mu.Lock()
	defer t.db.mu.Unlock()
	if c := t.cache; c != nil && c.used.Swap(false) && len(c.entries) < c.limit {
		c.expiry.Reset(cacheTime)
	} else {
		t.forget()
	}
}

// forget drops the cache. It is called with mu held for writing.
func (t *Table) forget() {
	if t.cache != nil {
		t.cache.expiry.Stop()
	}
	t.cache = nil
	t.version++
}
