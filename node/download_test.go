package node_test

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

func downloadsOf(t *testing.T, n *node.Node) (list []node.Download) {
	t.Helper()
	for d, err := range n.Downloads(t.Context()) {
		if err != nil {
			t.Fatal(err)
		}
		list = append(list, d)
	}
	return list
}

// getAll reads the file at root to its end, and does not ask for another entry.
func getAll(t *testing.T, n *node.Node, root cid.Cid) error {
	tree, err := n.Get(t.Context(), unixfs.Path{Root: root})
	if err != nil {
		return err
	}
	defer tree.Close()
	if _, err = tree.Next(); err == nil {
		_, err = io.Copy(io.Discard, tree)
	}
	return err
}

func pinAll(t *testing.T, n *node.Node, root cid.Cid) error {
	_, err := n.Pin(t.Context(), unixfs.Path{Root: root}, "", nil)
	return err
}

// seeded returns a node that has a file of 3 MiB, and its store.
func seeded(t *testing.T) (*node.Node, blockstore.Store, cid.Cid) {
	store := blockstore.NewMem()
	n := online(t, node.Options{Store: store})
	link, err := n.Add(t.Context(), bytes.NewReader(randomBytes(7, 3<<20)), node.AddOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return n, store, link.Cid
}

// interruptedGet leaves a download in n.
func interruptedGet(t *testing.T, n *node.Node, root cid.Cid) {
	t.Helper()
	tree, err := n.Get(t.Context(), unixfs.Path{Root: root})
	if err != nil {
		t.Fatal(err)
	}
	defer tree.Close()
	if _, err = tree.Next(); err == nil {
		_, err = io.CopyN(io.Discard, tree, 2<<20)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestUnfinishedDownloadIsKeptUntilItEnds(t *testing.T) {
	seed, _, root := seeded(t)
	for name, end := range map[string]func(*testing.T, *node.Node, cid.Cid) error{
		"get":    getAll,
		"pin":    pinAll,
		"remove": func(t *testing.T, n *node.Node, c cid.Cid) error { return n.RemoveDownload(t.Context(), c) },
		"add": func(t *testing.T, n *node.Node, _ cid.Cid) error {
			_, err := n.Add(t.Context(), bytes.NewReader(randomBytes(7, 3<<20)), node.AddOptions{})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := node.Options{Repo: t.TempDir(), Bootstrap: seed.Addrs()}
			n := online(t, o)
			interruptedGet(t, n, root)
			n.Close()
			n = online(t, o)
			if res, err := n.GC(t.Context(), node.GCOptions{}); err != nil || res.Removed != 0 {
				t.Errorf("GC: %+v, %v", res, err)
			}
			if list := downloadsOf(t, n); len(list) != 1 || list[0].Cid != root || list[0].Bytes < 2<<20 {
				t.Fatalf("downloads: %+v", list)
			}
			if err := end(t, n, root); err != nil {
				t.Fatal(err)
			}
			if err := n.RemoveDownload(t.Context(), root); !errors.Is(err, node.ErrNoDownload) {
				t.Errorf("remove a download that has ended: %v", err)
			}
			_ = n.Unpin(t.Context(), root) // if there is a pin
			if res, err := n.GC(t.Context(), node.GCOptions{}); err != nil || res.Kept != 0 {
				t.Errorf("GC after the end: %+v, %v", res, err)
			}
		})
	}
}

func TestFailedPinIsADownload(t *testing.T) {
	seed, store, root := seeded(t)
	for c, err := range store.All(t.Context()) {
		if err == nil && c.Type() == cid.Raw && !bytes.Equal(c.Hash(), root.Hash()) && store.Delete(t.Context(), c) == nil {
			break
		}
	}
	n := online(t, node.Options{Bootstrap: seed.Addrs()})
	if err := pinAll(t, n, root); !errors.Is(err, block.ErrNotFound) {
		t.Fatalf("pin a file with a gap: %v", err)
	}
	if list := downloadsOf(t, n); len(list) != 1 {
		t.Errorf("downloads: %+v", list)
	}
}

func TestReadsMakeNoDownloads(t *testing.T) {
	seed, _, root := seeded(t)
	interruptedGet(t, seed, root) // all of it is there
	n := online(t, node.Options{Bootstrap: seed.Addrs()})
	f, err := n.OpenParts(t.Context(), unixfs.Path{Root: root})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.ReadAt(make([]byte, 9), 1<<20); errors.Join(err, f.Close()) != nil {
		t.Fatal(err)
	}
	if list := append(downloadsOf(t, seed), downloadsOf(t, n)...); len(list) != 0 {
		t.Errorf("downloads: %+v", list)
	}
}
