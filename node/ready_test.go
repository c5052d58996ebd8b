package node_test

import (
	"context"
	"errors"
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
