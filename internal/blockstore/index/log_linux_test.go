package index_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/p2pnode/p2pnode/internal/blockstore/index"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
)

// Another program takes every free byte between two updates, through the first log and into the second. The index is
// given no warning, as if that happened right after the store's check.
func TestAFullDiskIsAnError(t *testing.T) {
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=32m"); err != nil {
		t.Skip("mount:", err)
	}
	defer unix.Unmount(dir, unix.MNT_DETACH)
	x, err := index.Open(filepath.Join(dir, "index"), index.Options{})
	if err != nil {
		t.Fatal(err)
	}
	filler := filepath.Join(dir, "filler")
	refused := 0
	for round := range 45 {
		changes := make([]index.Change, index.ChangesMax)
		for i := range changes {
			changes[i] = index.Change{Multihash: fmt.Sprintf("%017d%017d", round, i), To: &index.Location{Segment: 1, Header: 1}}
		}
		awaitFlush(t, filepath.Join(dir, "index"))
		free, _, err := volume.Space(dir)
		if err = errors.Join(err, volume.Reserve(filler, free)); err != nil {
			t.Fatal(err)
		}
		_, err = x.Update(changes, nil)
		os.Remove(filler)
		if errors.Is(err, volume.ErrFull) {
			refused++
			_, err = x.Update(changes, nil)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "index", "00001.mem")); err == nil || refused == 0 {
		t.Errorf("%d updates were refused, and the first log: %v", refused, err)
	}
	if err := errors.Join(x.Each(func(index.Entry) bool { return true }), x.Close()); err != nil {
		t.Error(err)
	}
}

// awaitFlush returns once badger writes no table, which it does while it has two logs in use.
func awaitFlush(t *testing.T, dir string) {
	for t.Context().Err() == nil {
		second, err := os.Stat(filepath.Join(dir, "00002.mem"))
		if err != nil || second.Size() == 0 {
			return
		}
		if _, err := os.Stat(filepath.Join(dir, "00001.mem")); err != nil {
			return
		}
	}
}
