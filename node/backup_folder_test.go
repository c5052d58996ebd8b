package node_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

// backupOfOne returns a full backup of a node with one pin, and the offsets at which its files end.
func backupOfOne(t *testing.T, repo string, size int) (pin cid.Cid, stream []byte, ends []int) {
	t.Helper()
	n := mustOpen(t, repo)
	pin = addNamed(t, n, "", randomBytes(1, size))
	must.Succeed(t, n.Close())
	stream, ends = streamOf(t, repo)
	return pin, stream, ends
}

// streamOf returns a full backup of a repo, which may be damaged, and the offsets at which its files end.
func streamOf(t *testing.T, repo string) (stream []byte, ends []int) {
	t.Helper()
	n := mustOpen(t, repo)
	defer n.Close()
	var buf bytes.Buffer
	if err := n.Backup(t.Context(), &buf, nil); err != nil && !errors.Is(err, node.ErrSourceDamaged) {
		t.Fatal(err)
	}
	stream = buf.Bytes()
	for in := tar.NewReader(&buf); ; {
		h, err := in.Next()
		if err == io.EOF {
			return stream, ends
		} else if err != nil {
			t.Fatal(err)
		}
		ends = append(ends, len(stream)-buf.Len()+int(h.Size))
	}
}

func take(dir string, stream []byte) error {
	folder, err := node.OpenBackup(dir)
	if err == nil {
		_, err = folder.Take(bytes.NewReader(stream))
	}
	return err
}

// An unfinished first backup must not open as a repo without pins, and can be finished.
func TestBackupUnfinished(t *testing.T) {
	pin, stream, ends := backupOfOne(t, t.TempDir(), 1000)
	dir := t.TempDir()
	killed, err := outfile.Create(filepath.Join(dir, "backup.json"), outfile.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer killed.Close()
	killed.File.Close() // leaves its temporary file behind
	for _, end := range ends[:len(ends)-1] {
		if err := take(dir, stream[:end]); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Fatalf("take %d of %d bytes: %v", end, len(stream), err)
		}
		if n, err := node.Open(t.Context(), node.Options{Repo: dir, Offline: true}); err == nil {
			n.Close()
			t.Fatalf("%d of %d bytes opened as a repo", end, len(stream))
		}
	}
	if err := take(dir, stream); err != nil || !restored(t, dir)[pin] {
		t.Errorf("the backup was not finished: %v", err)
	}
	if left, _ := filepath.Glob(filepath.Join(dir, outfile.TempPrefix+"*")); len(left) > 0 {
		t.Error("the half-written file is still there")
	}
}

func TestBackupKeepsTheOldOne(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "backup [1]")
	pin, stream, _ := backupOfOne(t, t.TempDir(), 2000)
	if err := take(dir, stream); err != nil {
		t.Fatal(err)
	}
	_, stream, _ = backupOfOne(t, t.TempDir(), 3000)
	if err := take(dir, stream); err == nil || !restored(t, dir)[pin] {
		t.Fatalf("the backup of another repo replaced it: %v", err)
	}

	// The same peer with a shorter segment, as an interrupted compaction leaves it.
	same := t.TempDir()
	if err := errors.Join(os.Link(filepath.Join(dir, "key"), filepath.Join(same, "key")), os.CopyFS(filepath.Join(same, "state"), os.DirFS(filepath.Join(dir, "state")))); err != nil {
		t.Fatal(err)
	}
	emptied := must.Get(node.Open(t.Context(), node.Options{Repo: same, Offline: true, RebuildIndex: true}))
	if err := errors.Join(emptied.Unpin(t.Context(), pin), emptied.Close()); err != nil {
		t.Fatal(err)
	}
	next, stream, ends := backupOfOne(t, same, 1000)
	if err := take(dir, stream[:ends[len(ends)-2]]); err == nil || !restored(t, dir)[pin] {
		t.Fatalf("an interrupted backup replaced it: %v", err)
	}
	if err := take(dir, stream); err != nil || !restored(t, dir)[next] {
		t.Fatalf("a complete backup did not replace it: %v", err)
	}

	// A kill between the two renames that replace the state.
	if err := os.Rename(filepath.Join(dir, "state"), filepath.Join(dir, "state.old")); err != nil {
		t.Fatal(err)
	}
	n := mustOpen(t, t.TempDir())
	defer n.Close()
	if res, err := n.Restore(t.Context(), []string{dir}, node.RestoreOptions{}); err != nil || !res.PinsKnown || res.Pins != 1 {
		t.Errorf("restore: %+v, %v", res, err)
	}
}
