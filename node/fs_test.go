package node_test

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"testing"
	"testing/fstest"
	"time"

	"github.com/p2pnode/p2pnode/node"
)

// The standard library's own judge of file systems.
func TestFS(t *testing.T) {
	ctx := t.Context()
	n := offline(t)
	a := n.NewAdd(node.AddOptions{})
	defer a.Abort()
	files := []string{"a.txt", "dir/b.txt", "dir/deep/er/c.txt", "ünï/ code.txt"}
	for _, name := range files {
		if _, err := a.File(ctx, name, bytes.NewReader([]byte("content of "+name)), 0, time.Time{}); err != nil {
			t.Fatal(err)
		}
	}
	root, err := a.Commit(ctx, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := fstest.TestFS(n.FS(root.Cid), files...); err != nil {
		t.Error(err)
	}
}

// A search for content that nobody has ends with the context.
func TestFSContext(t *testing.T) {
	n := online(t, node.Options{})
	missing, err := n.Add(t.Context(), bytes.NewReader([]byte("elsewhere")), node.AddOptions{OnlyHash: true})
	if err != nil {
		t.Fatal(err)
	}
	for name, call := range map[string]func(fs.FS) (any, error){
		"ReadFile": func(f fs.FS) (any, error) { return fs.ReadFile(f, "a") },
		"Stat":     func(f fs.FS) (any, error) { return fs.Stat(f, "a") },
		"ReadDir":  func(f fs.FS) (any, error) { return fs.ReadDir(f, ".") },
	} {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		_, err := call(n.FSContext(ctx, missing.Cid))
		cancel()
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
