package node_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	dssync "github.com/ipfs/go-datastore/sync"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

// rootKind makes and ends a root of one kind for the file of seeded, which a connected peer has.
type rootKind struct {
	make func(*testing.T, *node.Node, cid.Cid)
	end  func(*testing.T, *node.Node, cid.Cid) error
}

// rootKinds has a row for every retain.RootSet of a node.
func rootKinds() map[string]rootKind {
	add := func(o node.AddOptions) func(*testing.T, *node.Node, cid.Cid) {
		return func(t *testing.T, n *node.Node, _ cid.Cid) {
			if _, err := n.Add(t.Context(), bytes.NewReader(randomBytes(7, 3<<20)), o); err != nil {
				t.Fatal(err)
			}
		}
	}
	return map[string]rootKind{
		"pin": {add(node.AddOptions{}),
			func(t *testing.T, n *node.Node, c cid.Cid) error { return n.Unpin(t.Context(), c) }},
		"direct pin": {
			func(t *testing.T, n *node.Node, c cid.Cid) {
				if err := n.PinDirect(t.Context(), c, ""); err != nil {
					t.Fatal(err)
				}
			},
			func(t *testing.T, n *node.Node, c cid.Cid) error { return n.Unpin(t.Context(), c) }},
		"share": {add(node.AddOptions{Share: &node.ShareOptions{}}),
			func(t *testing.T, n *node.Node, c cid.Cid) error { return n.Unshare(t.Context(), c) }},
		"live share": {
			func(t *testing.T, n *node.Node, c cid.Cid) {
				publishText(t, n, "the previous version", node.ShareOptions{})
				add(node.AddOptions{Share: &node.ShareOptions{Live: liveID}})(t, n, c)
			},
			func(t *testing.T, n *node.Node, _ cid.Cid) error {
				return n.Unshare(t.Context(), must.Get(adapter.Of(n).FindLive(t.Context(), liveID)).Cid)
			}},
		"following pin": {
			func(t *testing.T, n *node.Node, c cid.Cid) {
				name := must.Get(n.PublishName(t.Context(), c.String(), node.PublishOptions{Local: true})).Name
				must.Get(n.PinNewest(t.Context(), "/ipns/"+name, "", nil))
			},
			func(t *testing.T, n *node.Node, c cid.Cid) error {
				_, err := n.UnpinNewest(t.Context(), c.String())
				return err
			}},
		"attachment": {
			func(t *testing.T, n *node.Node, _ cid.Cid) {
				attachTo(t, n, newAlbum(t, n), "film", randomBytes(7, 3<<20))
			},
			func(t *testing.T, n *node.Node, _ cid.Cid) error { return docs(t, n).Forget(t.Context(), albumName) }},
		"MFS root": {
			func(t *testing.T, n *node.Node, _ cid.Cid) {
				link := must.Get(n.Add(t.Context(), bytes.NewReader(randomBytes(7, 3<<20)), node.AddOptions{NoPin: true}))
				if err := adapter.Of(n).SetMFSRoot(t.Context(), adapter.MFSRoot{}, adapter.MFSRoot{Cid: link.Cid, Complete: true}); err != nil {
					t.Fatal(err)
				}
			},
			func(t *testing.T, n *node.Node, c cid.Cid) error {
				return adapter.Of(n).SetMFSRoot(t.Context(), must.Get(adapter.Of(n).MFSRoot(t.Context())), adapter.MFSRoot{})
			}},
		"download": {interruptedGet,
			func(t *testing.T, n *node.Node, c cid.Cid) error { return n.RemoveDownload(t.Context(), c) }},
	}
}

func TestEveryKindOfRootHasARow(t *testing.T) {
	state := dssync.MutexWrap(ds.NewMapDatastore())
	online(t, node.Options{State: state, Offline: true})
	kinds := func() []string {
		var recorded struct{ Kinds []string }
		text, err := state.Get(t.Context(), ds.NewKey("/retention"))
		if err := errors.Join(err, json.Unmarshal(text, &recorded)); err != nil {
			t.Fatal(err)
		}
		return slices.Sorted(slices.Values(recorded.Kinds))
	}
	if !slices.Equal(kinds(), slices.Sorted(maps.Keys(rootKinds()))) {
		t.Errorf("the node has the kinds %v: add a row to rootKinds", kinds())
	}
}

// A root keeps its blocks through a restart, a collection and a restore, stays of its kind, and frees them at its end.
func TestRootSetContract(t *testing.T) {
	seed, _, root := seeded(t)
	kept := func(t *testing.T, n *node.Node) int {
		t.Helper()
		res, err := n.GC(t.Context(), node.GCOptions{})
		if err != nil {
			t.Fatal(err)
		}
		return res.Kept
	}
	for name, kind := range rootKinds() {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "repo")
			n := online(t, node.Options{Repo: dir, Bootstrap: seed.Addrs()})
			kind.make(t, n, root)
			n.Close()

			n = mustOpen(t, dir)
			blocks := int(n.Stats().Store.Blocks)
			if got := kept(t, n); got != blocks || got == 0 {
				t.Errorf("after a restart GC keeps %d of %d blocks", got, blocks)
			}
			n.Close()

			n = mustOpen(t, t.TempDir())
			if _, err := n.Restore(t.Context(), []string{dir}, node.RestoreOptions{}); err != nil {
				t.Fatal(err)
			}
			if got := kept(t, n); got != blocks {
				t.Errorf("after a restore GC keeps %d of %d blocks", got, blocks)
			}
			if err := kind.end(t, n, root); err != nil {
				t.Errorf("end the restored root: %v", err)
			}
			if got := kept(t, n); got != 0 {
				t.Errorf("after its end GC keeps %d blocks", got)
			}
		})
	}
}
