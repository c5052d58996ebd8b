package node_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"io/fs"
	"strings"
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

// unpinnedSite adds a directory with a file "film" of several blocks, and returns its root.
func unpinnedSite(t *testing.T, n *node.Node, film []byte) cid.Cid {
	a := n.NewAdd(node.AddOptions{NoPin: true, Profile: build.V0_2015})
	must.Get(a.File(t.Context(), "film", bytes.NewReader(film), 0, time.Time{}))
	return must.Get(a.Commit(t.Context(), nil)).Cid
}

// heldBlocks collects garbage, and returns how many blocks are left.
func heldBlocks(t *testing.T, n *node.Node) int {
	return must.Get(n.GC(t.Context(), node.GCOptions{})).Kept
}

// Whatever is open survives a collection, and closing another handle twice does not change that.
func TestOpenIsHeld(t *testing.T) {
	ctx, film := t.Context(), randomBytes(1, 1<<20)
	path := func(root cid.Cid) unixfs.Path { return unixfs.Path{Root: root, Segments: []string{"film"}} }
	for name, open := range map[string]func(*node.Node, cid.Cid) (io.Closer, error){
		"OpenFile":     func(n *node.Node, root cid.Cid) (io.Closer, error) { return n.OpenFile(ctx, path(root)) },
		"Get":          func(n *node.Node, root cid.Cid) (io.Closer, error) { return n.Get(ctx, path(root)) },
		"FS file":      func(n *node.Node, root cid.Cid) (io.Closer, error) { return n.FS(root).Open("film") },
		"FS directory": func(n *node.Node, root cid.Cid) (io.Closer, error) { return n.FS(root).Open(".") },
	} {
		n := offline(t)
		root := unpinnedSite(t, n, film)
		file := must.Get(unixfs.Resolve(ctx, n.Local(), path(root))).Cid
		held, other := must.Get(open(n, root)), must.Get(open(n, root))
		other.Close()
		other.Close()
		heldBlocks(t, n)
		if got, err := fs.ReadFile(n.FS(file), "."); !bytes.Equal(got, film) {
			t.Errorf("%s: after a collection: %d bytes, %v", name, len(got), err)
		}
		held.Close()
		if left := heldBlocks(t, n); left != 0 {
			t.Errorf("%s: %d blocks are held after Close", name, left)
		}
	}
}

func TestListIsHeld(t *testing.T) {
	n := offline(t)
	root := unpinnedSite(t, n, nil)
	for range n.List(t.Context(), unixfs.Path{Root: root}) {
		if left := heldBlocks(t, n); left != 2 {
			t.Errorf("%d blocks are held during the loop, want 2", left)
		}
	}
	if left := heldBlocks(t, n); left != 0 {
		t.Errorf("%d blocks are held after the loop", left)
	}
}

// visitedStore is a store that gets a visitor whenever the size of a block is asked for.
type visitedStore struct {
	*blockstore.Mem
	visit func()
}

func (s *visitedStore) Size(ctx context.Context, c cid.Cid) (int, error) {
	s.visit()
	return s.Mem.Size(ctx, c)
}

// A collection ends although new readers keep coming, as they do to a busy gateway.
func TestGCEndsUnderReaders(t *testing.T) {
	store := &visitedStore{Mem: blockstore.NewMem(), visit: func() {}}
	n := must.Get(node.Open(t.Context(), node.Options{Offline: true, Store: store}))
	defer n.Close()
	popular := addText(t, n, "popular", node.AddOptions{})
	must.Get(n.Add(t.Context(), strings.NewReader(rand.Text()), node.AddOptions{NoPin: true}))
	ctx, cancel := context.WithTimeout(t.Context(), hangTime)
	defer cancel()
	store.visit = func() { n.Session(ctx).Hold(popular)() }
	if res, err := n.GC(ctx, node.GCOptions{}); err != nil || res.Removed != 1 {
		t.Errorf("%+v, %v", res, err)
	}
}
