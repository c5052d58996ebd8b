package node_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs/build"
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

// linked adds files, whose content is their name, and symbolic links by name and target.
func linked(t *testing.T, n *node.Node, p build.Profile, files []string, links map[string]string) cid.Cid {
	a := n.NewAdd(node.AddOptions{Profile: p})
	for _, name := range files {
		must.Get(a.File(t.Context(), name, strings.NewReader(name), 0, time.Time{}))
	}
	for name, target := range links {
		must.Get(a.Symlink(t.Context(), name, target, time.Time{}))
	}
	return must.Get(a.Commit(t.Context(), nil)).Cid
}

func TestFSWithSymlinks(t *testing.T) {
	sharded := build.V1_2025
	sharded.ShardSize, sharded.ShardFanout = 100, 16
	links := map[string]string{"file": "a/b/file", "dir": "a/b/", "chain": "./file", "a/up": "../dir/../b/file", "a/b/root": "../.."}
	for i, p := range []build.Profile{build.V1_2025, build.V0_2015, sharded} {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			n := offline(t)
			fsys := n.FS(linked(t, n, p, []string{"a/b/file"}, links))
			if err := fstest.TestFS(fsys, "a/b/file", "file", "dir"); err != nil {
				t.Error(err)
			}
			for _, name := range []string{"file", "dir/file", "chain", "a/up", "dir/root/chain"} {
				if got, err := fs.ReadFile(fsys, name); string(got) != "a/b/file" {
					t.Errorf("%s: %q, %v", name, got, err)
				}
			}
			if runtime.GOOS == "windows" {
				return // creating links needs a privilege
			}
			out := t.TempDir()
			if err := os.CopyFS(out, fsys); err != nil {
				t.Fatal(err)
			}
			for name, want := range links {
				if got, err := os.Readlink(filepath.Join(out, name)); got != want {
					t.Errorf("copy of %s: %q, %v", name, got, err)
				}
			}
		})
	}
}

// A link that leads nowhere can be read, but not followed.
func TestFSWithBrokenSymlinks(t *testing.T) {
	n := offline(t)
	links := map[string]string{"dangling": "none", "absolute": "/file", "outside": "../file", "below": "file/..", "loop": "loop"}
	fsys := n.FS(linked(t, n, build.Profile{}, []string{"file"}, links))
	for name, want := range links {
		if _, err := fsys.Open(name); err == nil || errors.Is(err, fs.ErrNotExist) != (name != "loop") {
			t.Errorf("open %s: %v", name, err)
		}
		if got, err := fs.ReadLink(fsys, name); got != want {
			t.Errorf("read link %s: %q, %v", name, got, err)
		}
		if info, err := fs.Lstat(fsys, name); err != nil || info.Mode().Type() != fs.ModeSymlink {
			t.Errorf("lstat %s: %v, %v", name, info, err)
		}
	}
	if _, err := fs.ReadLink(fsys, "file"); !errors.Is(err, fs.ErrInvalid) {
		t.Errorf("read link of a file: %v", err)
	}
}
