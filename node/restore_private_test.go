package node_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/node/internal/store/repo"
)

// A share stays a share and a withdrawn one stays hidden, also if the old state is lost.
func TestRestorePublishesNothingPrivate(t *testing.T) {
	b := newBackedUp(t)
	var shared, withdrawn cid.Cid
	b.with(t, func(n *node.Node) {
		share := func(text string) cid.Cid {
			link, err := n.Add(t.Context(), bytes.NewReader([]byte(text)), node.AddOptions{Share: &node.ShareOptions{Name: text}})
			must.Succeed(t, err)
			return link.Cid
		}
		shared, withdrawn = share("shared"), share("withdrawn")
		must.Succeed(t, n.Unshare(t.Context(), withdrawn))
	})
	b.run(t, nil)
	for _, stateLost := range []bool{false, true} {
		if stateLost {
			must.Succeed(t, os.RemoveAll(filepath.Join(b.backup, "state")))
		}
		n := offline(t)
		res, err := n.Restore(t.Context(), []string{b.backup}, node.RestoreOptions{})
		must.Succeed(t, err)
		if !stateLost && (res.Pins != 1 || res.Roots != 1) || stateLost && (res.Pins != 3 || res.Private != 3) {
			t.Errorf("state lost: %v: got %+v", stateLost, res)
		}
		for c, private := range map[cid.Cid]bool{shared: true, withdrawn: true, b.root: stateLost} {
			if _, err := n.Local().Get(t.Context(), c); err != nil {
				t.Error(err)
			}
			if _, err := n.Public().Local().Get(t.Context(), c); (err != nil) != private {
				t.Errorf("state lost: %v: read %s as the public: %v", stateLost, c, errors.Unwrap(err))
			}
		}
	}
}

// Roots of a later release are backed up. A restore names their kind, and keeps their content privately.
func TestRestoreOfUnknownKind(t *testing.T) {
	b := newBackedUp(t)
	var unknown cid.Cid
	b.with(t, func(n *node.Node) {
		link, err := n.Add(t.Context(), strings.NewReader("in a folder"), node.AddOptions{NoPin: true})
		must.Succeed(t, err)
		unknown = link.Cid
	})
	editState(t, b.repo, func(s *repo.State) {
		must.Succeed(t, s.Put(t.Context(), ds.NewKey("/retention"), []byte(`{"kinds":["pin","folder"]}`)))
	})
	b.run(t, nil)
	n, notes := offline(t), ""
	res, err := n.Restore(t.Context(), []string{b.backup}, node.RestoreOptions{Note: func(text string) { notes += text }})
	if err != nil || res.Skipped != 1 || !strings.Contains(notes, "folder") {
		t.Errorf("got %+v, %q, %v", res, notes, err)
	}
	if pins := pinsOf(t, n); pins[b.root].Private || !pins[unknown].Private {
		t.Errorf("pins: %+v", pins)
	}
}

// The segments of an interrupted run hold a share of which the backup's state has no label.
func TestInterruptedBackupPublishesNothingPrivate(t *testing.T) {
	b := newBackedUp(t)
	var shared cid.Cid
	b.with(t, func(n *node.Node) {
		link, err := n.Add(t.Context(), strings.NewReader("secret"), node.AddOptions{Share: &node.ShareOptions{}})
		must.Succeed(t, err)
		shared = link.Cid
	})
	stream, ends := streamOf(t, b.repo)
	if err := take(b.backup, stream[:ends[len(ends)-2]]); err == nil {
		t.Fatal("the run was not interrupted")
	}
	for _, readOnly := range []bool{true, false, false} {
		n, err := node.Open(t.Context(), node.Options{Repo: b.backup, Offline: true, ReadOnly: readOnly})
		must.Succeed(t, err)
		_, own := n.Local().Get(t.Context(), shared)
		_, pinned := n.Public().Local().Get(t.Context(), b.root)
		if _, err := n.Public().Local().Get(t.Context(), shared); err == nil {
			t.Errorf("read-only: %v: the public reads the share", readOnly)
		}
		must.Succeed(t, own, pinned, n.Close())
	}
}
