package retain

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
)

// A collection that is asked for while room is made on a full disk comes after that.
func TestGCWaitsForRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := New(Options{Store: blockstore.NewMem()})
		k.store.begin(forRoom)
		over, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := k.GC(over, false); !errors.Is(err, context.Canceled) {
			t.Errorf("a collection that nobody waits for: %v", err)
		}
		collected := make(chan error, 1)
		go func() {
			_, err := k.GC(t.Context(), false)
			collected <- err
		}()
		synctest.Wait()
		select {
		case err := <-collected:
			t.Errorf("the collection has not waited: %v", err)
			collected <- err
		default:
		}
		k.store.end()
		if err := <-collected; err != nil {
			t.Error(err)
		}
	})
}

// A pin whose sync has failed can turn up after a restart, and must then find its blocks.
func TestGCRemovesNothingWhileACommitIsInDoubt(t *testing.T) {
	inDoubt := errors.New("a commit is in doubt")
	k := New(Options{Store: blockstore.NewMem(), Settled: func() error { return inDoubt }})
	b, err := block.New([]byte("its pin has failed"), block.Prefix{Codec: cid.Raw})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(k.Register(t.Context()), k.store.Put(t.Context(), b)); err != nil {
		t.Fatal(err)
	}
	if _, err := k.GC(t.Context(), false); !errors.Is(err, inDoubt) {
		t.Errorf("GC: %v, want %v", err, inDoubt)
	}
	if _, err := k.store.Get(t.Context(), b.Cid()); err != nil {
		t.Errorf("the block is gone: %v", err)
	}
}
