package exchange

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/memsize"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func leafName(i int) cid.Cid {
	return must.Get(block.New(fmt.Append(nil, i), block.Prefix{Codec: cid.Raw})).Cid()
}

// isRead gets leaf number i, and reports whether the cache had to read it.
func (c *leafCache) isRead(i, size int) (wasRead bool) {
	c.get(leafName(i), size, func() slicedLeaf {
		wasRead = true
		return slicedLeaf{data: []byte{1}}
	})
	return wasRead
}

func TestConcurrentSlicesShareOneRead(t *testing.T) {
	c := newLeafCache()
	defer c.clear()
	var reads atomic.Int64
	var begun, done sync.WaitGroup
	otherIsRead := make(chan struct{})
	read := func() slicedLeaf {
		reads.Add(1)
		<-otherIsRead
		return slicedLeaf{data: []byte("leaf")}
	}

	for range 32 {
		begun.Add(1)
		done.Go(func() {
			begun.Done()
			if got := c.get(leafName(0), 4, read); string(got.data) != "leaf" {
				t.Errorf("got %q", got.data)
			}
		})
	}
	begun.Wait()
	c.isRead(1, 1) // a slow read holds up no other leaf
	close(otherIsRead)
	done.Wait()
	if got := reads.Load(); got != 1 {
		t.Errorf("the leaf was read %d times", got)
	}
}

func TestLeafCacheEvictsTheLeafThatWasSlicedLongestAgo(t *testing.T) {
	c := newLeafCache()
	defer c.clear()
	size := int(memsize.Fit(cachedSizeMax) / 3)
	for step, want := range []struct {
		leaf   int
		isRead bool
	}{{0, true}, {1, true}, {2, true}, {0, false}, {3, true}, {0, false}, {2, false}, {1, true}} {
		if got := c.isRead(want.leaf, size); got != want.isRead {
			t.Errorf("step %d: leaf %d was read: %t", step, want.leaf, got)
		}
	}
	if !c.isRead(4, 4*size) || c.isRead(4, 4*size) {
		t.Error("a leaf larger than the cache is not read exactly once")
	}
}

func TestLeafCacheKeepsNoFailureAndExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLeafCache()
		defer c.clear()
		c.get(leafName(0), 1, func() slicedLeaf { return slicedLeaf{} })
		if !c.isRead(0, 1) {
			t.Error("a failed read was cached")
		}

		for range 3 {
			time.Sleep(cachedTime - time.Second)
			if c.isRead(0, 1) {
				t.Error("a leaf has expired while it was being sliced")
			}
		}
		time.Sleep(cachedTime + time.Second)
		if !c.isRead(0, 1) {
			t.Error("an unused leaf has not expired")
		}
	})
}
