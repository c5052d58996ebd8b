package disk

import (
	"container/list"
	"sync"

	"github.com/p2pnode/p2pnode/block"
)

// cacheEntryCost is the approximate overhead of an entry in bytes.
const cacheEntryCost = 256

// streamedSizeMin is the size in bytes from which a block is taken for a chunk of a file, most of which are read once.
const streamedSizeMin = 256 << 10

// A cacheEntry holds a block, or only a placeholder: a chunk is kept from its second read on, so that streaming a
// file costs no memory.
type cacheEntry struct {
	mh    string
	cost  int64
	block block.Block // zero for a placeholder
}

// cache keeps the verified blocks that were read last, by multihash. It may have a block that is no longer
// stored, so ask the index first.
type cache struct {
	max int64

	mu     sync.Mutex               // guards the following
	used   int64                    // cost of all entries
	held   int64                    // bytes of their blocks
	blocks map[string]*list.Element // of *cacheEntry
	recent list.List                // the latest in front
}

func newCache(bytesMax int64) *cache {
	return &cache{max: bytesMax, blocks: make(map[string]*list.Element)}
}

func (c *cache) get(mh string) (block.Block, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e, ok := c.blocks[mh]
	if !ok {
		return block.Block{}, false
	}
	c.recent.MoveToFront(e)
	b := e.Value.(*cacheEntry).block
	return b, b.Cid().Defined()
}

func (c *cache) add(b block.Block) {
	cost := int64(b.Size()) + cacheEntryCost
	if cost > c.max/4 {
		return // it would push out too much
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	mh := string(b.Cid().Hash())
	if e, ok := c.blocks[mh]; ok {
		c.drop(e)
	} else if b.Size() >= streamedSizeMin {
		b = block.Block{}
	}
	c.blocks[mh] = c.recent.PushFront(&cacheEntry{mh, cost, b})
	c.used, c.held = c.used+cost, c.held+int64(b.Size())
	for c.used > c.max {
		c.drop(c.recent.Back())
	}
}

func (c *cache) remove(mh string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e, ok := c.blocks[mh]; ok {
		c.drop(e)
	}
}

func (c *cache) drop(e *list.Element) {
	old := c.recent.Remove(e).(*cacheEntry)
	delete(c.blocks, old.mh)
	c.used, c.held = c.used-old.cost, c.held-int64(old.block.Size())
}

func (c *cache) size() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.held
}
