package retain

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
)

func TestGraceEndsWithItsTimeOrWithGC(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := New(Options{Store: blockstore.NewMem()})
		if err := k.Register(t.Context()); err != nil { // or the block would count as inherited
			t.Fatal(err)
		}
		b, err := block.New([]byte("put before its pin"), block.Prefix{Codec: cid.Raw})
		put := func() {
			lease := k.store.Lease()
			defer k.store.Release(lease)
			if err != nil || k.store.PutLeased(t.Context(), lease, []block.Block{b}) != nil {
				t.Fatal("cannot store the block")
			}
			k.store.Grace(lease)
		}
		staysAfterRemove := func() bool {
			if err := k.Remove(t.Context(), b.Cid()); err != nil {
				t.Fatal(err)
			}
			_, err := k.store.Get(t.Context(), b.Cid())
			return err == nil
		}
		put()
		if time.Sleep(GraceTime - time.Second); !staysAfterRemove() {
			t.Error("the block was removed in its grace period")
		}
		if time.Sleep(time.Second); staysAfterRemove() {
			t.Error("the block has outlasted its grace period")
		}
		put()
		if res, err := k.GC(t.Context(), false); err != nil || res.Removed != 1 || k.store.InGrace(b.Cid()) {
			t.Errorf("GC: %+v, %v", res, err)
		}
	})
}
