package doccache

import (
	"crypto/ed25519"
	"errors"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	ds "github.com/ipfs/go-datastore"
	dssync "github.com/ipfs/go-datastore/sync"

	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// inBubble runs f with a function that makes documents. A Doc that outlives the replica fails the test.
func inBubble(t *testing.T, f func(t *testing.T, c *Cache, create func() *replica.Doc)) {
	synctest.Test(t, func(t *testing.T) {
		r, err := replica.Open(t.Context(), replica.Options{Key: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), Store: dssync.MutexWrap(ds.NewMapDatastore())})
		must.Succeed(t, err)
		defer r.Close()
		f(t, new(Cache), func() *replica.Doc {
			doc, err := r.CreatePublic(t.Context(), "")
			must.Succeed(t, err)
			return doc
		})
	})
}

func open(t *testing.T, c *Cache, doc *replica.Doc) (*Doc, func()) {
	t.Helper()
	d, release, err := c.Open(t.Context(), doc, [32]byte{})
	must.Succeed(t, err)
	return d, release
}

func TestOnlyAnIdleDocExpires(t *testing.T) {
	inBubble(t, func(t *testing.T, c *Cache, create func() *replica.Doc) {
		doc := create()
		first, release := open(t, c, doc)
		release()
		time.Sleep(idleTimeout - time.Second)
		second, release := open(t, c, doc)
		if time.Sleep(2 * idleTimeout); second != first || first.Err() != nil {
			t.Fatalf("a Doc in use was closed: %v", first.Err())
		}
		release()
		<-first.Done()
		if third, _ := open(t, c, doc); third.Err() != nil {
			t.Errorf("reopen: %v", third.Err())
		}
	})
}

func TestAFullCacheClosesAnIdleDocOrRefuses(t *testing.T) {
	inBubble(t, func(t *testing.T, c *Cache, create func() *replica.Doc) {
		for range docsMax - 1 {
			open(t, c, create())
		}
		last, release := open(t, c, create())
		if _, _, err := c.Open(t.Context(), create(), [32]byte{}); !errors.Is(err, ErrBusy) {
			t.Fatalf("open beyond the limit: %v", err)
		}
		release()
		if open(t, c, create()); last.Err() == nil {
			t.Error("the idle Doc is still open")
		}
	})
}

func TestTheLeastRecentOriginGivesWay(t *testing.T) {
	inBubble(t, func(t *testing.T, c *Cache, create func() *replica.Doc) {
		d, _ := open(t, c, create())
		active, idle := d.Undoer("active"), d.Undoer("idle")
		for i := range originsMax {
			d.Undoer("active")
			d.Undoer(strconv.Itoa(i))
		}
		if d.Undoer("active") != active || d.Undoer("idle") == idle {
			t.Error("the wrong history was dropped")
		}
	})
}
