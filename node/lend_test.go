package node_test

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

func lends(t *testing.T, n *node.Node, c cid.Cid) bool {
	_, release, lent := n.Lend(t.Context(), c)
	if lent {
		release()
	}
	return lent
}

func TestLendFollowsTheRulesOfGet(t *testing.T) {
	t.Parallel()
	list := filepath.Join(t.TempDir(), "test.deny")
	must.Succeed(t, os.WriteFile(list, nil, 0o600))
	n := unrelayed(t, node.Options{Repo: t.TempDir(), Denylists: []string{list}})
	public := addText(t, n, "public", node.AddOptions{})
	private := addText(t, n, "private", node.AddOptions{Share: &node.ShareOptions{}})

	if !lends(t, n.Public(), public) || !lends(t, n, private) {
		t.Error("a permitted block is not lent")
	}
	if lends(t, n.Public(), private) {
		t.Error("a private block is lent to the public view")
	}
	deny(t, n, list, "/ipfs/"+public.String(), unixfs.Path{Root: public})
	if lends(t, n, public) {
		t.Error("a denied block is lent")
	}
}

func TestFileEndsBeforeADamagedLeaf(t *testing.T) {
	t.Parallel()
	dir, content := t.TempDir(), randomBytes(3, 3<<20)
	n := mustOpen(t, dir)
	root := addNamed(t, n, "film", content)
	read(t, t.Context(), n, root)
	rot(t, dir, content[2<<20+100:][:32])

	f := must.Get(n.OpenFile(t.Context(), unixfs.Path{Root: root}))
	defer f.Close()
	got, err := io.ReadAll(f)
	if err == nil || !bytes.Equal(got, content[:2<<20]) {
		t.Errorf("read %d bytes and %v, want the two intact leaves and an error", len(got), err)
	}
}
