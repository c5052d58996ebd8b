package retain

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/blockstore/storetest"
)

// sweptStore calls a function whenever a sweep has reached a block, and has not yet deleted it.
type sweptStore struct {
	blockstore.Store
	reached func()
}

func (s *sweptStore) Size(ctx context.Context, c cid.Cid) (int, error) {
	s.reached()
	return s.Store.Size(ctx, c)
}

func TestABlockInUseIsRemovedAfterItsUse(t *testing.T) {
	b := storetest.NewBlocks(t, 1, 100)[0]
	read := func(k *Collector, inner *sweptStore) (end func()) {
		var ended atomic.Bool
		inner.reached = func() {
			if !ended.Load() {
				_, _ = k.store.Get(t.Context(), b.Cid())
			}
		}
		return func() { ended.Store(true) }
	}
	hold := func(k *Collector, _ *sweptStore) (end func()) { return k.store.Hold(b.Cid()) }
	lease := func(k *Collector, _ *sweptStore) (end func()) {
		l := k.store.Lease()
		k.store.Protect(l, []block.Block{b})
		return func() { k.store.Release(l) }
	}

	for name, c := range map[string]struct {
		use       func(*Collector, *sweptStore) (end func())
		rewritten bool
	}{
		"read":         {use: read},
		"held":         {use: hold},
		"leased":       {use: lease},
		"written anew": {use: hold, rewritten: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, inner := t.Context(), &sweptStore{blockstore.NewMem(), func() {}}
			k := New(Options{Store: inner})
			defer k.Start()()
			isStored := func() bool { _, err := inner.Get(ctx, b.Cid()); return err == nil }

			end := c.use(k, inner)
			if err := errors.Join(k.Register(ctx), inner.Put(ctx, b), k.Remove(ctx, b.Cid())); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * sparedPauseMax)
			synctest.Wait()
			if !isStored() {
				t.Fatalf("%s: the block was removed while in use", name)
			}

			end()
			if c.rewritten {
				if err := k.store.Put(ctx, b); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(sparedPauseMax)
			synctest.Wait()
			if isStored() != c.rewritten {
				t.Errorf("%s: afterwards the block is stored: %t", name, isStored())
			}
		})
	}
}
