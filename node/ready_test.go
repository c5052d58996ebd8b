package node_test

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/node"
)

type failedDisk struct{ blockstore.Store }

func (failedDisk) Put(context.Context, ...block.Block) error { return disk.ErrBroken }

func TestNotReadyAfterDiskFails(t *testing.T) {
	n := online(t, node.Options{Offline: true, Store: failedDisk{blockstore.NewMem()}})
	if err := n.Ready(); err != nil {
		t.Fatal(err)
	}
	if _, err := n.Add(t.Context(), strings.NewReader("lost"), node.AddOptions{}); err == nil {
		t.Fatal("the add succeeded")
	}
	if err := n.Ready(); !errors.Is(err, disk.ErrBroken) {
		t.Errorf("Ready returns %v", err)
	}
}

// A node that is not ready gets no traffic, so it has to recover without a write.
func TestNotReadyWhileFull(t *testing.T) {
	n := online(t, node.Options{Repo: t.TempDir(), Offline: true, StorageMax: node.StorageMaxMin})
	random := rand.NewChaCha8([32]byte{})
	first, err := n.Add(t.Context(), io.LimitReader(random, 100<<20), node.AddOptions{})
	for err == nil {
		_, err = n.Add(t.Context(), io.LimitReader(random, 4<<20), node.AddOptions{})
	}
	_ = n.TrimCache(t.Context()) // it finds nothing to remove
	if ready := n.Ready(); !errors.Is(ready, disk.ErrFull) {
		t.Fatalf("Ready returns %v after: %v", ready, err)
	}
	if err := errors.Join(n.Unpin(t.Context(), first.Cid), n.TrimCache(t.Context()), n.Ready()); err != nil {
		t.Errorf("after an unpin: %v", err)
	}
}
