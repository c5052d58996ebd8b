package disk_test

import (
	"errors"
	"io/fs"
	"path/filepath"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
)

// sizeOnDisk is what the files below dir take, as du counts.
func sizeOnDisk(t *testing.T, dir string) (sum int64) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() {
			var n int64
			n, err = volume.Taken(path)
			sum += n
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return sum
}

// TestSizeMax fills a store up to its limit, makes room, and fills it again; what is on disk is
// never more. A store that is opened with a limit below its size keeps all, and takes nothing.
func TestSizeMax(t *testing.T) {
	const limit = 96 << 20 // bytes
	dir := t.TempDir()
	o := disk.Options{SizeMax: limit}
	s := open(t, dir, o)
	bs := randomBlocks(t, 100, 1<<20)
	held := 0
	fill := func() {
		t.Helper()
		for ; held < len(bs); held++ {
			if err := s.Put(t.Context(), bs[held]); err != nil {
				if !errors.Is(err, disk.ErrLimit) || !errors.Is(err, disk.ErrFull) {
					t.Fatalf("after %d blocks: %v, want ErrLimit", held, err)
				}
				break
			}
			if size := sizeOnDisk(t, dir); size > limit {
				t.Fatalf("%d bytes are on disk, the limit is %d", size, limit)
			}
		}
	}
	fill()
	if first := held; first < 40 || first == len(bs) {
		t.Fatalf("%d blocks of 1 MiB fit", first)
	}
	if s.Shortage(1<<20) == 0 {
		t.Error("a store at its limit wants nothing to go")
	}
	deleteAll(t, s, bs[:20]...)
	if _, err := s.Compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	before := held
	if fill(); held < before+15 {
		t.Errorf("%d blocks went in again after 20 had gone", held-before)
	}
	if got, err := s.SizeOf(t.Context(), func(c cid.Cid) bool { return c.Equals(bs[before].Cid()) }); err != nil || got < 1<<20 || got > 1<<20+100 {
		t.Errorf("size of a block: %d, %v", got, err)
	}
	mustClose(t, s)

	s = open(t, dir, disk.Options{SizeMax: limit / 4})
	mustHave(t, s, bs[20:held]...)
	if err := s.Put(t.Context(), bs[0]); !errors.Is(err, disk.ErrLimit) {
		t.Errorf("put above a lowered limit: %v", err)
	}
	deleteAll(t, s, bs[20])
}
