package exchange

import (
	"math"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/base/memsize"
	"github.com/p2pnode/p2pnode/internal/base/midstate"
)

const (
	// cachedSizeMax is the bytes of leaves that are kept for their further slices. Beyond it, the one that was sliced
	// longest ago is read again when its turn comes.
	cachedSizeMax = 32 << 20
	// cachedTime is how long after the last slice they are kept.
	cachedTime = time.Minute
)

// slicedLeaf is a leaf, and the states of its hash before each slice. Its data is nil if the store lacks it.
type slicedLeaf struct {
	data   []byte
	states []midstate.State
}

// leafCache lets a leaf be read and hashed once for all its slices. It is safe for concurrent use.
type leafCache struct {
	mu     sync.Mutex // guards the following fields
	leaves *simplelru.LRU[cid.Cid, cachedLeaf]
	size   int64
	expiry *time.Timer // nil while the cache is empty
}

// cachedLeaf may still be being read, by the first caller of get.
type cachedLeaf struct {
	get  func() slicedLeaf
	size int64
}

func newLeafCache() *leafCache {
	c := new(leafCache)
	c.leaves, _ = simplelru.NewLRU(math.MaxInt, func(_ cid.Cid, l cachedLeaf) { c.size -= l.size }) // it fails only without a size
	return c
}

// get returns a leaf of size bytes, which it reads unless it is cached.
func (c *leafCache) get(name cid.Cid, size int, read func() slicedLeaf) slicedLeaf {
	leaf := c.entry(name, size, read).get()
	if leaf.data == nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.leaves.Remove(name)
	}
	return leaf
}

func (c *leafCache) entry(name cid.Cid, size int, read func() slicedLeaf) cachedLeaf {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.expiry == nil {
		c.expiry = time.AfterFunc(cachedTime, c.clear)
	} else {
		c.expiry.Reset(cachedTime)
	}

	leaf, ok := c.leaves.Get(name)
	if ok {
		return leaf
	}
	leaf = cachedLeaf{sync.OnceValue(read), int64(size)}
	c.leaves.Add(name, leaf)
	c.size += leaf.size
	for c.size > memsize.Fit(cachedSizeMax) && c.leaves.Len() > 1 {
		c.leaves.RemoveOldest()
	}
	return leaf
}

func (c *leafCache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.leaves.Purge()
	if c.expiry != nil {
		c.expiry.Stop()
		c.expiry = nil
	}
}
