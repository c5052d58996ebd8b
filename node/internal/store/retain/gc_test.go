package retain

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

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
