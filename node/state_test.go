package node_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/blockstore/badgerdb"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/node"
)

// A lost state folder is not a repo without pins, to Open or to Restore. Removing the mark accepts the loss.
func TestLostStateIsReported(t *testing.T) {
	dir, root, content := repoWithPin(t)
	state := filepath.Join(dir, "state")
	if err := errors.Join(os.RemoveAll(state), os.Mkdir(state, 0o700)); err != nil {
		t.Fatal(err)
	}
	if _, err := node.Open(t.Context(), node.Options{Repo: dir, Offline: true}); !errors.Is(err, badgerdb.ErrDamaged) {
		t.Fatalf("got %v, want ErrDamaged", err)
	}
	fresh := mustOpen(t, t.TempDir())
	if res, err := fresh.Restore(t.Context(), []string{dir}, node.RestoreOptions{}); err != nil || res.PinsKnown || res.Pins != 1 {
		t.Errorf("restore: %+v, %v", res, err)
	}
	if err := os.Remove(state + ".mark"); err != nil {
		t.Fatal(err)
	}
	if got := read(t, t.Context(), mustOpen(t, dir), root); !bytes.Equal(got, content) {
		t.Error("got other bytes")
	}
}

// writeDoc makes a document whose edits each hold its name.
func writeDoc(t *testing.T, n *node.Node, name string, edits int) *replica.Doc {
	t.Helper()
	d, err := docs(t, n).CreatePublic(t.Context(), name)
	for i := 0; i < edits && err == nil; i++ {
		_, err = d.Update(t.Context(), func(tx *crdt.Tx) error { tx.Set("key", fmt.Sprint(name, i)); return nil })
	}
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// filesWith returns the files of the state that contain a text.
func filesWith(t *testing.T, repo, text string) (names []string) {
	t.Helper()
	state := os.DirFS(filepath.Join(repo, "state"))
	err := fs.WalkDir(state, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := fs.ReadFile(state, name)
		if errors.Is(err, fs.ErrNotExist) {
			return nil // Pebble removes a replayed log in the background
		}
		if bytes.Contains(data, []byte(text)) {
			names = append(names, name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}

// When Forget returns, neither tables nor logs hold the document's name, edits or ID.
func TestForgetErasesBytes(t *testing.T) {
	dir, root, content := repoWithPin(t)
	n := mustOpen(t, dir)
	inTable := writeDoc(t, n, "flushed secret", 100).ID()
	writeDoc(t, n, "kept", 100)
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	n = mustOpen(t, dir)
	inLog := writeDoc(t, n, "logged secret", 100).ID()
	if found := filesWith(t, dir, "secret"); len(found) != 2 {
		t.Fatalf("the documents are in %v, want a table and a log", found)
	}
	if err := errors.Join(docs(t, n).Forget(t.Context(), "logged secret"), docs(t, n).Forget(t.Context(), "flushed secret")); err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"secret", inTable.String(), inLog.String(), string(inTable[:]), string(inLog[:])} {
		if found := filesWith(t, dir, text); len(found) > 0 {
			t.Errorf("%q is still in %v", text, found)
		}
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	n = mustOpen(t, dir)
	kept, err := docs(t, n).Open(t.Context(), "kept")
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, kept, `{"key":"kept99"}`)
	if got := read(t, t.Context(), n, root); !bytes.Equal(got, content) || countPins(t, n) != 1 || len(docs(t, n).Docs()) != 1 {
		t.Error("the pin or the list of documents has changed")
	}
}

// The work is counted in allocations, which the load of the machine does not change.
func TestForgetIsLinear(t *testing.T) {
	testbed.Long(t)
	allocations := func(edits int) uint64 {
		n := mustOpen(t, t.TempDir())
		defer n.Close()
		writeDoc(t, n, "notes", edits)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		if err := docs(t, n).Forget(t.Context(), "notes"); err != nil {
			t.Fatal(err)
		}
		runtime.ReadMemStats(&after)
		return after.Mallocs - before.Mallocs
	}
	if short, long := allocations(750), allocations(3000); long > 5*short {
		t.Errorf("%d allocations for 750 edits, %d for 3,000", short, long)
	}
}
