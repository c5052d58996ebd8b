package node

import (
	"context"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/block"
)

// A pin tries again when the exchange has given up on a write, but not when the fetch timed out.
func TestRoomAfterSlowWrite(t *testing.T) {
	n, err := Open(t.Context(), Options{Repo: t.TempDir(), Offline: true})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	hash, _ := multihash.Sum([]byte("late"), multihash.SHA2_256, -1) // Verify checks it
	b, err := block.Verify(cid.NewCidV1(cid.Raw, hash), []byte("late"))
	if err != nil {
		t.Fatal(err)
	}
	put, cancel := context.WithDeadline(t.Context(), time.Time{})
	defer cancel()
	tries := 0
	err = n.withRoom(t.Context(), func() error {
		if tries++; tries == 1 {
			return n.store.Put(put, b)
		}
		return context.DeadlineExceeded
	})
	if tries != 2 || err != context.DeadlineExceeded {
		t.Errorf("%d tries, want 2: %v", tries, err)
	}
}
