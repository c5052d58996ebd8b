package gossip

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	dssync "github.com/ipfs/go-datastore/sync"
)

// taken is a Finder that remembers what was taken back.
type taken struct {
	Finder
	keys []cid.Cid
}

func (f *taken) Unprovide(_ context.Context, keys ...cid.Cid) error {
	f.keys = append(f.keys, keys...)
	return nil
}

// TestIdleTopics: where this peer has not been for two looks, it is found no more, and nobody is remembered.
func TestIdleTopics(t *testing.T) {
	f := new(taken)
	m := &discoverer{finder: f, book: book{store: dssync.MutexWrap(ds.NewMapDatastore())}, advertised: make(map[topicKey]struct{})}
	ctx := t.Context()
	was, is, idle := keyOf("was"), keyOf("is"), keyOf("idle")
	for _, k := range []topicKey{was, is, idle} {
		if fresh, err := m.book.createPage(ctx, k); err != nil || !fresh {
			t.Fatal(fresh, err)
		}
	}
	if err := m.withdrawIdle(ctx, map[topicKey]struct{}{was: {}}, map[topicKey]struct{}{is: {}}); err != nil {
		t.Fatal(err)
	}
	keys, err := m.book.keys(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if len(keys) != 2 || slices.Contains(keys, idle) || !slices.Equal(f.keys, []cid.Cid{idle.cid()}) {
		t.Errorf("left are %v, taken back %v", keys, f.keys)
	}
	if away, err := m.book.noteRunning(ctx, time.Now().Add(time.Hour)); err != nil || away < 59*time.Minute || away > 61*time.Minute {
		t.Errorf("away for %v, want an hour: %v", away, err)
	}
}
