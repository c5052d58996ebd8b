package node_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

// The folders have too many blocks for the seal, so the decay is found in the middle of a run.
func TestADecayedIndexLeaksAndLosesNothing(t *testing.T) {
	const pinned, shared = 1000, 2000
	ctx, o := t.Context(), node.Options{Repo: t.TempDir(), Offline: true}
	n := must.Get(node.Open(ctx, o))
	defer func() { n.Close() }()
	add := func(files int, o node.AddOptions) cid.Cid {
		a := n.NewAdd(o)
		for i := range files {
			must.Get(a.File(ctx, fmt.Sprint(i), strings.NewReader(fmt.Sprint("file ", i)), 0, time.Time{}))
		}
		return must.Get(a.Commit(ctx, nil)).Cid
	}
	decay := func() {
		must.Succeed(t, n.Close())
		tables := must.Get(filepath.Glob(filepath.Join(o.Repo, "derived", "pebble", "*.sst")))
		for _, name := range tables {
			data, info := must.Get(os.ReadFile(name)), must.Get(os.Stat(name))
			data[len(data)/4]++
			must.Succeed(t, os.WriteFile(name, data, 0o600), os.Chtimes(name, info.ModTime(), info.ModTime()))
		}
		if len(tables) == 0 {
			t.Fatal("the index has no table")
		}
		n = must.Get(node.Open(ctx, o))
	}
	onlyPinned := func(view *node.Node) {
		t.Helper()
		for i := range shared {
			leaf := must.Get(block.New(fmt.Append(nil, "file ", i), block.Prefix{Codec: cid.Raw}))
			if _, err := view.Local().Get(ctx, leaf.Cid()); (err == nil) != (i < pinned) {
				t.Fatalf("file %d: %v", i, err)
			}
		}
	}
	share := add(shared, node.AddOptions{Share: &node.ShareOptions{}})
	add(pinned, node.AddOptions{})
	decay()
	onlyPinned(n.Public())
	decay()
	must.Succeed(t, n.Unshare(ctx, share))
	onlyPinned(n)
}
