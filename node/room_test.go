package node_test

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/node"
)

// TestRoomThatCanBeFreed fills a node with pins, frees space in several ways, and adds again at once.
func TestRoomThatCanBeFreed(t *testing.T) {
	testbed.Long(t)
	n, err := node.Open(t.Context(), node.Options{Repo: t.TempDir(), Offline: true, StorageMax: node.StorageMaxMin})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	random := rand.NewChaCha8([32]byte{})
	var pins []cid.Cid
	add := func(ctx context.Context, size int64) error {
		link, err := n.Add(ctx, io.LimitReader(random, size), node.AddOptions{})
		if err == nil {
			pins = append(pins, link.Cid)
		}
		return err
	}
	// fill ends by unpinning 16 MiB, spread so that most of each segment stays alive.
	fill := func(t *testing.T, first int) {
		var err error
		for err == nil {
			err = add(t.Context(), 1<<20)
		}
		if !errors.Is(err, disk.ErrLimit) {
			t.Fatal(err)
		}
		for i := range 16 {
			if err := n.Unpin(t.Context(), pins[first+4*i]); err != nil {
				t.Fatal(err)
			}
		}
	}
	t.Run("unpinned", func(t *testing.T) {
		fill(t, 0)
		if err := add(t.Context(), 12<<20); err != nil {
			t.Error(err)
		}
	})
	t.Run("collected but not compacted", func(t *testing.T) {
		fill(t, 64)
		if _, err := n.GC(t.Context(), node.GCOptions{}); err != nil {
			t.Fatal(err)
		}
		if err := add(t.Context(), 12<<20); err != nil {
			t.Error(err)
		}
	})
	t.Run("during a backup", func(t *testing.T) {
		fill(t, 128)
		r, w := io.Pipe()
		defer r.Close()
		go func() { w.CloseWithError(n.Backup(t.Context(), w, nil)) }()
		if _, err := r.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		added := make(chan error, 1)
		go func() { added <- add(t.Context(), 12<<20) }()
		select {
		case err := <-added:
			t.Fatalf("the add did not wait for the backup: %v", err)
		case <-time.After(500 * time.Millisecond):
		}
		r.Close()
		if err := <-added; err != nil {
			t.Error(err)
		}
	})
}
