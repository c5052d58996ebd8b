package node_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// addFolder adds a folder with the files bad, of several blocks, and good.
func addFolder(t *testing.T, n *node.Node) (root, bad cid.Cid) {
	t.Helper()
	a := n.NewAdd(node.AddOptions{})
	bad = must.Get(a.File(t.Context(), "bad", bytes.NewReader(randomBytes(1, 3<<20)), 0, time.Time{})).Cid
	must.Get(a.File(t.Context(), "good", strings.NewReader("good"), 0, time.Time{}))
	return must.Get(a.Commit(t.Context(), nil)).Cid, bad
}

// deny replaces a denylist, and waits until the node has the new verdict on a path.
func deny(t *testing.T, n *node.Node, file, rule string, path unixfs.Path) {
	t.Helper()
	if err := os.WriteFile(file, []byte(rule), 0o600); err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(time.Minute); (n.CheckPath(path) != nil) != (rule != ""); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the list was not reloaded")
		}
	}
}

func walkAll(ctx context.Context, n *node.Node, root cid.Cid) error {
	tree, err := n.Get(ctx, unixfs.Path{Root: root})
	if err != nil {
		return err
	}
	defer tree.Close()
	for err == nil {
		if _, err = tree.Next(); err == nil {
			_, err = io.Copy(io.Discard, struct{ io.Reader }{tree})
		}
	}
	if err == io.EOF {
		return nil
	}
	return err
}

func TestDeniedIsNotReadAndNotLost(t *testing.T) {
	t.Parallel()
	ctx, lists := t.Context(), t.TempDir()
	n := online(t, node.Options{Denylists: []string{lists}})
	root, bad := addFolder(t, n)
	path := unixfs.Path{Root: root, Segments: []string{"bad"}}
	for rule, probe := range map[string]unixfs.Path{"/ipfs/" + bad.String(): {Root: bad}, "/ipfs/" + root.String() + "/b*": path} {
		deny(t, n, filepath.Join(lists, "a.deny"), rule, probe)
		errs := map[string]error{"ExportCAR": n.ExportCAR(ctx, path, io.Discard), "Get": walkAll(ctx, n, root)}
		_, errs["OpenFile"] = n.OpenFile(ctx, path)
		_, errs["Pin"] = n.Pin(ctx, path, "", nil)
		if len(probe.Segments) == 0 {
			_, errs["Add"] = n.Add(ctx, bytes.NewReader(randomBytes(1, 3<<20)), node.AddOptions{})
			_, errs["FS"] = fs.ReadFile(n.FS(root), "bad")
		}
		for call, err := range errs {
			if !errors.Is(err, node.ErrDenied) {
				t.Errorf("%s: %s: %v", rule, call, err)
			}
		}
		var names []string
		for l, err := range n.List(ctx, unixfs.Path{Root: root}) {
			names = append(names, must.Get(l, err).Name)
		}
		if len(names) != 1 || names[0] != "good" {
			t.Errorf("%s: the listing is %q", rule, names)
		}
		must.Get(n.GC(ctx, node.GCOptions{}))
		deny(t, n, filepath.Join(lists, "a.deny"), "", probe)
		if err := walkAll(ctx, n, root); err != nil {
			t.Errorf("after %s was lifted: %v", rule, err)
		}
	}
}

func TestDeniedIsNotExchanged(t *testing.T) {
	t.Parallel()
	for name, noSwarm := range map[string]bool{"swarm": false, "bitswap": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, lists := t.Context(), t.TempDir()
			open, strict := online(t, node.Options{NoSwarm: noSwarm}), online(t, node.Options{Denylists: []string{lists}})
			root, bad := addFolder(t, open)
			deny(t, strict, filepath.Join(lists, "a.deny"), "/ipfs/"+bad.String(), unixfs.Path{Root: bad})
			if err := strict.Connect(ctx, open.Addrs()[0]); err != nil {
				t.Fatal(err)
			}
			if _, err := strict.Pin(ctx, unixfs.Path{Root: root}, "", nil); !errors.Is(err, node.ErrDenied) {
				t.Errorf("pin: %v", err)
			}
			must.Get(strict.Pin(ctx, unixfs.Path{Root: root, Segments: []string{"good"}}, "", nil))
			if s := strict.Stats(); s.Standing.Faults > 0 {
				t.Errorf("the honest peer has %d faults", s.Standing.Faults)
			}
			deny(t, strict, filepath.Join(lists, "a.deny"), "", unixfs.Path{Root: bad})
			if bytes, _ := unixfs.Fetch(ctx, strict.Local(), bad, unixfs.FetchOptions{}); bytes != (unixfs.Totals{}) {
				t.Errorf("%+v of the denied file were stored", bytes)
			}

			must.Get(strict.Pin(ctx, unixfs.Path{Root: root}, "", nil))
			open.Close()
			deny(t, strict, filepath.Join(lists, "a.deny"), "/ipfs/"+bad.String(), unixfs.Path{Root: bad})
			client := online(t, node.Options{NoSwarm: noSwarm})
			if err := client.Connect(ctx, strict.Addrs()[0]); err != nil {
				t.Fatal(err)
			}
			must.Get(client.Pin(ctx, unixfs.Path{Root: root, Segments: []string{"good"}}, "", nil))
			if err := walkAll(ctx, client, root); !errors.Is(err, block.ErrNotFound) {
				t.Errorf("a peer fetches the denied file: %v", err)
			}
		})
	}
}

func TestIsPublished(t *testing.T) {
	ctx, n := t.Context(), online(t, node.Options{})
	root, part := addFolder(t, n)
	add := func(text string, o node.AddOptions) cid.Cid {
		return must.Get(n.Add(ctx, strings.NewReader(text), o)).Cid
	}
	for c, want := range map[cid.Cid]bool{
		part: true,
		add("cached", node.AddOptions{NoPin: true}):                             false,
		add("private", node.AddOptions{Share: &node.ShareOptions{}}):            false,
		must.Get(n.AddWithLegacyTicket(ctx, []byte("legacy"))):                  false,
		add("public", node.AddOptions{Share: &node.ShareOptions{Public: true}}): true,
	} {
		if must.Get(n.IsPublished(ctx, c)) != want {
			t.Errorf("%q is published: %t", read(t, ctx, n, c)[:6], !want)
		}
	}
	if err := n.Unpin(ctx, root); err != nil || must.Get(n.IsPublished(ctx, part)) {
		t.Errorf("after Unpin: error %v, or still published", err)
	}
}

func TestEmptyFolderIsAlwaysThere(t *testing.T) {
	ctx, n := t.Context(), online(t, node.Options{Offline: true})
	empty := cid.MustParse("QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn")
	must.Get(n.Pin(ctx, unixfs.Path{Root: empty}, "", nil))
	if _, err := n.GC(ctx, node.GCOptions{}); err != nil {
		t.Errorf("its pin has no block: %v", err)
	}
}
