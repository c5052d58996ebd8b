// Package nodecache remembers decoded UnixFS nodes, so that each range of a large file does not decode the same
// thousand links again.
//
// Invariant: the cache answers only for a block that the caller already has, so it gives no access to anything.
package nodecache

import (
	"math"
	"sync"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/memsize"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
)

const (
	// sizeMax is the cache's size in bytes, which holds the inner nodes of about 40 GiB of files.
	sizeMax = 8 << 20
	// linkCost is the memory in bytes of a decoded link, with its CID and its size.
	linkCost = 112
	// linksMin is the number of links from which decoding costs more than remembering.
	linksMin = 16
)

// A Cache holds the nodes that were decoded last. It is safe for concurrent use.
type Cache struct {
	max int64

	mu    sync.Mutex // guards the following fields
	used  int64
	nodes *simplelru.LRU[cid.Cid, entry]
}

type entry struct {
	node codec.Node
	cost int64 // bytes
}

// New returns an empty cache.
func New() *Cache {
	nodes, _ := simplelru.NewLRU[cid.Cid, entry](math.MaxInt, nil) // only a size below 1 fails
	return &Cache{max: memsize.Fit(sizeMax), nodes: nodes}
}

// Decode is [codec.Decode]. Callers share the result's slices, and must not modify them.
func (c *Cache) Decode(b block.Block) (codec.Node, error) {
	c.mu.Lock()
	known, ok := c.nodes.Get(b.Cid())
	c.mu.Unlock()
	if ok {
		return known.node, nil
	}

	n, err := codec.Decode(b)
	if err == nil && len(n.Links) >= linksMin {
		c.add(b.Cid(), entry{n, int64(b.Size() + linkCost*len(n.Links))}) // n.Data keeps the block in memory
	}
	return n, err
}

func (c *Cache) add(key cid.Cid, e entry) {
	if e.cost > c.max/4 {
		return // it would evict too many others
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.nodes.Contains(key) {
		return
	}
	c.nodes.Add(key, e)
	c.used += e.cost
	for c.used > c.max {
		_, oldest, _ := c.nodes.RemoveOldest()
		c.used -= oldest.cost
	}
}
