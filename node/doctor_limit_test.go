package node_test

import (
	"io"
	"math/rand/v2"
	"testing"

	"github.com/p2pnode/p2pnode/node"
)

// Doctor names a storage_max that pins fill, before any write was refused; a cache of that size is no finding.
func TestDoctorAtTheStorageLimit(t *testing.T) {
	o := node.Options{Repo: t.TempDir(), Offline: true}
	n, err := node.Open(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	link, err := n.Add(t.Context(), io.LimitReader(rand.NewChaCha8([32]byte{}), node.StorageMaxMin), node.AddOptions{})
	if closed := n.Close(); err != nil || closed != nil {
		t.Fatal(err, closed)
	}
	o.StorageMax = node.StorageMaxMin
	if n, err = node.Open(t.Context(), o); err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	state(t, findings(t, n), "disk", node.FindingProblem, "storage_max of 256 MB")
	if err := n.Unpin(t.Context(), link.Cid); err != nil {
		t.Fatal(err)
	}
	if f := findings(t, n)["disk"]; f.State == node.FindingProblem {
		t.Errorf("with nothing pinned: %+v", f)
	}
}
