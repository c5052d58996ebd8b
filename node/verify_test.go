package node_test

import (
	"bytes"
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/node"
)

// lose takes blocks out of a repo that nobody has open.
func lose(t *testing.T, repo string, cids ...cid.Cid) {
	t.Helper()
	s, err := disk.Open(filepath.Join(repo, "blocks"), disk.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.Delete(t.Context(), cids...), s.Close()); err != nil {
		t.Fatal(err)
	}
}

// Verify says what pins need and is not here, as often as it is asked, be it a leaf or a whole
// directory; and fetches it where a peer has it.
func TestVerifyFindsMissing(t *testing.T) {
	repo := t.TempDir()
	add := func(n *node.Node) cid.Cid {
		t.Helper()
		a := n.NewAdd(node.AddOptions{})
		defer a.Abort()
		for i, path := range []string{"dir/a", "dir/b", "c"} {
			if _, err := a.File(t.Context(), path, bytes.NewReader(randomBytes(byte(i), 3000)), 0, time.Time{}); err != nil {
				t.Fatal(err)
			}
		}
		link, err := a.Commit(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		return link.Cid
	}
	verify := func(n *node.Node) (node.VerifyResult, []node.VerifyProblem) {
		t.Helper()
		var problems []node.VerifyProblem
		res, err := n.Verify(t.Context(), node.VerifyOptions{Problem: func(p node.VerifyProblem) { problems = append(problems, p) }})
		if err != nil {
			t.Fatal(err)
		}
		return res, problems
	}
	n := mustOpen(t, repo)
	root := add(n)
	b, err := n.Local().Get(t.Context(), root)
	if err != nil {
		t.Fatal(err)
	}
	links, err := codec.Links(b)
	if err != nil {
		t.Fatal(err)
	}
	if res, problems := verify(n); res.Missing != 0 || len(problems) > 0 {
		t.Errorf("with everything: %+v, %+v", res, problems)
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	lose(t, repo, links[0].Cid, links[1].Cid) // c and dir
	n = mustOpen(t, repo)
	for range 2 {
		res, problems := verify(n)
		if res.Missing != 2 || len(problems) != 2 || problems[0].Pin != root.String() || problems[0].Repaired {
			t.Errorf("without a file and a directory: %+v, %+v", res, problems)
		}
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	source := online(t, node.Options{})
	add(source)
	n = online(t, node.Options{Repo: repo})
	if err := n.Connect(t.Context(), source.Addrs()[0]); err != nil {
		t.Fatal(err)
	}
	if res, problems := verify(n); res.Missing != 0 || len(problems) != 2 || !problems[0].Repaired {
		t.Errorf("with a peer that has it: %+v, %+v", res, problems)
	}
	if res, problems := verify(n); res.Missing != 0 || len(problems) != 0 {
		t.Errorf("after that: %+v, %+v", res, problems)
	}
}
