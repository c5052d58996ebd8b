package inplace

import "sync"

const (
	// filesMax bounds the saved files in memory, to about 2 MB. It covers the read-ahead of several downloads.
	filesMax = 8 << 10
	// verdictsMax covers 100 GB of touched files in about 3 MB. A leaf whose verdict is evicted is read again.
	verdictsMax = 100_000
)

// cache is a map that evicts at random. The zero V stands for no entry. Its methods are safe for concurrent use.
type cache[K, V comparable] struct {
	limit int

	mu      sync.Mutex
	entries map[K]V
}

func newCache[K, V comparable](limit int) *cache[K, V] {
	return &cache[K, V]{limit: limit, entries: make(map[K]V)}
}

func (c *cache[K, V]) get(key K) V {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.entries[key]
}

func (c *cache[K, V]) set(key K, value V) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.entries, key)
	if value == *new(V) {
		return
	}
	if len(c.entries) == c.limit {
		for other := range c.entries {
			delete(c.entries, other)
			break
		}
	}
	c.entries[key] = value
}
