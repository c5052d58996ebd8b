// Package transfertest is the world of the tests of downloads and mirrors: a node whose network is a store, trees and
// files, and a model of a user who changes the destination meanwhile (history.go). Its functions panic on a failure.
package transfertest

import (
	"bytes"
	"cmp"
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/fsio/infile"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

// Chunk is the size of a leaf in bytes.
const Chunk = 4096

// Noise returns bytes that depend only on the seed.
func Noise(seed byte, size int) []byte {
	b := make([]byte, size)
	rand.NewChaCha8([32]byte{seed}).Read(b)
	return b
}

// Layout is a way to build a DAG.
type Layout struct {
	V0    bool
	Chunk int // bytes; 0 is the constant
	Mode  fs.FileMode
	Time  time.Time
}

// Layouts returns the layouts that this system can write, by name.
func Layouts() map[string]Layout {
	all := map[string]Layout{"raw leaves": {}, "dag-pb leaves": {V0: true}}
	if runtime.GOOS == "linux" {
		all["modes and times"] = Layout{Mode: 0o755, Time: time.Unix(1e9, 5)}
	}
	return all
}

// Add builds a tree in a store, and returns its root.
func (l Layout) Add(t *testing.T, to *blockstore.Mem, content map[string][]byte) cid.Cid {
	tree := build.NewTree(to, build.Options{Profile: build.Profile{Name: "test", V0: l.V0, ChunkSize: cmp.Or(l.Chunk, Chunk), LinksMax: 16, ShardSize: 1 << 10, ShardFanout: 8}})
	for path, data := range content {
		must.Get(tree.File(t.Context(), path, bytes.NewReader(data), l.Mode, l.Time))
	}
	return must.Get(tree.Finish(t.Context(), nil)).Cid
}

// TreeOf returns a tree of "path=content" pairs.
func TreeOf(pairs string) map[string][]byte {
	tree := make(map[string][]byte)
	for pair := range strings.FieldsSeq(pairs) {
		at, text, _ := strings.Cut(pair, "=")
		tree[at] = []byte(text)
	}
	return tree
}

// Spell replaces C by a composed letter, D by the decomposed one, and M by a direction mark.
func Spell(text string) string {
	return strings.NewReplacer("C", "\u00e4", "D", "a\u0308", "M", "\u200f").Replace(text)
}

// Files lists what lies below dir, folders with a slash.
func Files(t *testing.T, dir string) []string {
	t.Helper()
	var names []string
	err := filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		rel, _ := filepath.Rel(dir, name)
		rel = filepath.ToSlash(rel)
		if d != nil && d.IsDir() {
			rel += "/"
		}
		if rel != "./" {
			names = append(names, rel)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}

// Put writes a file that was last changed long ago.
func Put(dir, at, text string) string {
	name, then := filepath.Join(dir, at), time.Now().Add(-time.Hour)
	must.Do(errors.Join(os.MkdirAll(filepath.Dir(name), 0o777), os.WriteFile(name, []byte(text), 0o644), os.Chtimes(name, then, then)))
	return name
}

// Begin returns a time that the volume's coarse clock puts after all earlier changes, and not after any later one.
func Begin(dir string) time.Time {
	name := Put(dir, "clock", "")
	defer os.Remove(name)
	for last := infile.ChangeTime(must.Get(os.Stat(name))); ; {
		must.Do(os.WriteFile(name, []byte("tick"), 0o644))
		if now := infile.ChangeTime(must.Get(os.Stat(name))); now.After(last) {
			return now
		}
	}
}
