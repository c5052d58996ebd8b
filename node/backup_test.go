package node_test

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/iotest"

	"github.com/ipfs/go-cid"
	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// backUp makes a backup of n in dir.
func backUp(t *testing.T, n *node.Node, dir string) node.BackupResult {
	t.Helper()
	folder, err := node.OpenBackup(dir)
	if err != nil {
		t.Fatal(err)
	}
	r, w := io.Pipe()
	go func() { w.CloseWithError(n.Backup(t.Context(), w, folder.Have())) }()
	res, err := folder.Take(r)
	if err != nil {
		t.Fatal(err)
	}
	return res
}

// restored opens a copy of a backup, and fails unless all that is pinned there is whole. It returns the pins.
func restored(t *testing.T, dir string) map[cid.Cid]bool {
	t.Helper()
	repo := filepath.Join(t.TempDir(), "repo")
	if err := errors.Join(os.CopyFS(repo, os.DirFS(dir)), os.Chmod(filepath.Join(repo, "key"), 0o600)); err != nil {
		t.Fatal(err)
	}
	n := mustOpen(t, repo)
	defer n.Close()
	pins := make(map[cid.Cid]bool)
	for p, err := range n.Pins(t.Context()) {
		if err != nil {
			t.Fatal(err)
		}
		if _, err := unixfs.Fetch(t.Context(), n.Local(), p.Cid, unixfs.FetchOptions{}); err != nil {
			t.Errorf("pin %s of the backup: %v", p.Cid, err)
		}
		pins[p.Cid] = true
	}
	return pins
}

// TestBackup makes a backup again and again while files come and go and are collected. Each is whole, has what was
// pinned before it began, and takes over most of the files of the one before.
func TestBackup(t *testing.T) {
	const size = 1 << 20                                                                                             // bytes of a file
	n, err := node.Open(t.Context(), node.Options{Repo: t.TempDir(), Offline: true, StorageMax: node.StorageMaxMin}) // small segments
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	add := func(i int) (cid.Cid, error) {
		link, err := n.Add(t.Context(), bytes.NewReader(append(randomBytes(byte(i), size), byte(i>>8))), node.AddOptions{})
		return link.Cid, err
	}
	var stay []cid.Cid
	dir := filepath.Join(t.TempDir(), "backup")
	for round := range 4 {
		for i := range 8 {
			c, err := add(1000*round + i)
			if err != nil {
				t.Fatal(err)
			}
			stay = append(stay, c)
		}
		var load errgroup.Group
		load.Go(func() error {
			for i := range 12 {
				c, err := add(1000*round + 500 + i)
				if err == nil {
					err = n.Unpin(t.Context(), c)
				}
				if err == nil && i%4 == 3 {
					_, err = n.GC(t.Context(), node.GCOptions{})
				}
				if err != nil {
					return err
				}
			}
			return nil
		})
		backUp(t, n, dir)
		if err := load.Wait(); err != nil {
			t.Fatal(err)
		}
		pins := restored(t, dir)
		for i, c := range stay {
			if !pins[c] {
				t.Errorf("round %d: file %d is not in the backup", round, i)
			}
		}
	}
	backUp(t, n, dir) // of what the last load did after the backup beside it
	if res := backUp(t, n, dir); res.New > 0 || res.Segments < 3 {
		t.Errorf("nothing has changed, and %d of %d files were copied", res.New, res.Segments)
	}
	opened := mustOpen(t, dir)
	if err := opened.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := node.OpenBackup(dir); !errors.Is(err, node.ErrNoBackup) {
		t.Errorf("back up over a repo that was opened: %v, want ErrNoBackup", err)
	}
}

// TestBackupInterrupted ends a backup early at many places: what was there before still is.
func TestBackupInterrupted(t *testing.T) {
	n := mustOpen(t, t.TempDir())
	defer n.Close()
	add := func(seed byte) cid.Cid {
		link, err := n.Add(t.Context(), bytes.NewReader(randomBytes(seed, 300<<10)), node.AddOptions{})
		if err != nil {
			t.Fatal(err)
		}
		return link.Cid
	}
	first := add(1)
	dir := filepath.Join(t.TempDir(), "backup")
	backUp(t, n, dir)
	second := add(2)
	if err := n.Unpin(t.Context(), first); err != nil {
		t.Fatal(err)
	}
	folder, err := node.OpenBackup(dir)
	if err != nil {
		t.Fatal(err)
	}
	var stream bytes.Buffer
	if err := n.Backup(t.Context(), &stream, folder.Have()); err != nil {
		t.Fatal(err)
	}
	broken := errors.New("line is cut")
	for i := range 8 {
		part := stream.Bytes()[:stream.Len()*i/8]
		if folder, err = node.OpenBackup(dir); err != nil {
			t.Fatal(err)
		}
		if _, err := folder.Take(io.MultiReader(bytes.NewReader(part), iotest.ErrReader(broken))); !errors.Is(err, broken) {
			t.Errorf("after %d of 8 parts: %v", i, err)
		}
		if pins := restored(t, dir); !pins[first] || pins[second] {
			t.Errorf("after %d of 8 parts the backup is another one", i)
		}
	}
	if _, err := folder.Take(&stream); err != nil {
		t.Fatal(err)
	}
	if pins := restored(t, dir); pins[first] || !pins[second] {
		t.Error("the whole stream made no new backup")
	}
	// A crash between the two moves by which the state is replaced.
	if err := os.Rename(filepath.Join(dir, "state"), filepath.Join(dir, "state.old")); err != nil {
		t.Fatal(err)
	}
	if pins := restored(t, dir); !pins[second] {
		t.Error("the state was not moved back")
	}
}
