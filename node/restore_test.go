package node_test

import (
	"bytes"
	"encoding/base64"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// oldRepo is a repo with a pinned directory, a pinned file without a name, and garbage.
type oldRepo struct {
	dir        string
	tree, file cid.Cid
}

func makeOldRepo(t *testing.T) oldRepo {
	t.Helper()
	r := oldRepo{dir: t.TempDir()}
	n := mustOpen(t, r.dir)
	a := n.NewAdd(node.AddOptions{Name: "a tree"})
	for i, path := range []string{"x/one", "x/two", "three"} {
		if _, err := a.File(t.Context(), path, bytes.NewReader(randomBytes(byte(50+i), 2000)), 0, time.Time{}); err != nil {
			t.Fatal(err)
		}
	}
	link, err := a.Commit(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	r.tree = link.Cid
	file, err := n.Add(t.Context(), bytes.NewReader(randomBytes(60, 3<<20)), node.AddOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := n.Add(t.Context(), bytes.NewReader(randomBytes(61, 3000)), node.AddOptions{NoPin: true}); err != nil {
		t.Fatal(err)
	}
	r.file = file.Cid
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	return r
}

// What was pinned in a repo is here after a restore, and after a collection, whatever is left of
// that repo.
func TestRestore(t *testing.T) {
	for name, c := range map[string]struct {
		damage func(t *testing.T, old oldRepo)
		path   string // in the old repo
		want   node.RestoreResult
		name   string // of the tree's pin
	}{
		"whole": {func(*testing.T, oldRepo) {}, ".", node.RestoreResult{Pins: 2, PinsKnown: true}, "a tree"},
		"without its pins": {func(t *testing.T, old oldRepo) {
			if err := os.RemoveAll(filepath.Join(old.dir, "state")); err != nil {
				t.Fatal(err)
			}
		}, ".", node.RestoreResult{Pins: 3}, "restored"},
		"with damaged pins": {func(t *testing.T, old oldRepo) {
			files, err := filepath.Glob(filepath.Join(old.dir, "state", "0*"))
			if err != nil || len(files) == 0 {
				t.Fatalf("tables: %v, %v", files, err)
			}
			for _, f := range files {
				if err := os.WriteFile(f, []byte("no table"), 0o600); err != nil {
					t.Fatal(err)
				}
			}
		}, ".", node.RestoreResult{Pins: 3}, "restored"},
		"only its segments": {func(*testing.T, oldRepo) {}, "blocks/segments", node.RestoreResult{Pins: 3}, "restored"},
	} {
		t.Run(name, func(t *testing.T) {
			old := makeOldRepo(t)
			c.damage(t, old)
			n := offline(t)
			pins := map[cid.Cid]string{}
			got, err := n.Restore(t.Context(), []string{filepath.Join(old.dir, c.path)}, node.RestoreOptions{
				Pinned: func(p node.Pin) { pins[p.Cid] = p.Name },
			})
			if err != nil {
				t.Fatal(err)
			}
			if got.Blocks < 9 || got.BadBytes != 0 || got.Pins != c.want.Pins || got.PinsKnown != c.want.PinsKnown || got.Incomplete != 0 {
				t.Errorf("got %+v, want %+v", got, c.want)
			}
			if pins[old.tree] != c.name {
				t.Errorf("pins: %v", pins)
			}
			if _, err := n.GC(t.Context(), node.GCOptions{}); err != nil {
				t.Fatal(err)
			}
			for _, root := range []cid.Cid{old.tree, old.file} {
				if _, err := unixfs.Fetch(t.Context(), n.Local(), root, unixfs.FetchOptions{}); err != nil {
					t.Errorf("after a collection: %v", err)
				}
			}
		})
	}
}

// Of a tree that lacks a block, the rest is kept.
func TestRestoreIncomplete(t *testing.T) {
	old := makeOldRepo(t)
	flip(t, old.dir, randomBytes(52, 2000))
	n := offline(t)
	got, err := n.Restore(t.Context(), []string{old.dir}, node.RestoreOptions{})
	if err != nil || got.Incomplete != 1 || got.BadBytes == 0 {
		t.Errorf("got %+v, %v", got, err)
	}
	if _, err := n.GC(t.Context(), node.GCOptions{}); err != nil {
		t.Fatal(err)
	}
	for i := range 2 {
		link, err := n.Add(t.Context(), bytes.NewReader(randomBytes(byte(50+i), 2000)), node.AddOptions{OnlyHash: true})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := n.Local().Get(t.Context(), link.Cid); err != nil {
			t.Errorf("file %d of the tree: %v", i, err)
		}
	}
}

func TestRestoreRefuses(t *testing.T) {
	old, n := t.TempDir(), offline(t)
	running := mustOpen(t, old)
	var locked *node.LockedError
	if _, err := n.Restore(t.Context(), []string{old}, node.RestoreOptions{}); !errors.As(err, &locked) {
		t.Errorf("of a repo that is in use: %v", err)
	}
	if err := running.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := n.Restore(t.Context(), []string{t.TempDir()}, node.RestoreOptions{}); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("of an empty folder: %v", err)
	}
}

// paddable is a CARv1 with the block "leaf\n" and without roots.
const paddable = "OqJlcm9vdHOB2CpFAAFVAABndmVyc2lvbgEpAVUSICbQusnwx6NbLzMioPStRRcmX1aywPSy7Xy1y9MMWGjibGVhZgo="

// Zeros behind an archive are padding, and anything behind them is not.
func TestImportPadded(t *testing.T) {
	archive, err := base64.StdEncoding.DecodeString(paddable)
	if err != nil {
		t.Fatal(err)
	}
	archive[0] = byte(len("\xa2\x65roots\x81\xd8\x2a\x45\x00\x01\x55\x00\x00\x67version\x01"))
	padded := append(archive, make([]byte, 5000)...)
	n := offline(t)
	roots, err := n.ImportCAR(t.Context(), bytes.NewReader(padded))
	if err != nil || len(roots) != 1 || node.CanBePinned(roots[0]) || countPins(t, n) != 0 {
		t.Errorf("got %v, %v, %d pins", roots, err, countPins(t, n))
	}
	if _, err := n.ImportCAR(t.Context(), bytes.NewReader(append(padded, 1))); !errors.Is(err, node.ErrCAR) {
		t.Errorf("with more behind it: %v", err)
	}
}
