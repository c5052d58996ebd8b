package disk_test

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/blockstore/storetest"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// unmount leaves an empty folder in the place of one of a store's, until remount hides whatever was written there.
func unmount(t *testing.T, dir string) (remount func()) {
	t.Helper()
	if err := errors.Join(os.Rename(dir, dir+" away"), os.Mkdir(dir, 0o700)); err != nil {
		t.Fatal(err)
	}
	return func() {
		if err := errors.Join(os.RemoveAll(dir), os.Rename(dir+" away", dir)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestTheDiskOfTheSegmentsIsMissing(t *testing.T) {
	dir, bs := t.TempDir(), storetest.NewBlocks(t, 10, 100)
	s := open(t, dir, disk.Options{})
	put(t, s, bs...)
	mustClose(t, s)
	remount := unmount(t, filepath.Join(dir, "segments"))
	for range 2 {
		if _, err := disk.Open(dir, disk.Options{}); !errors.Is(err, disk.ErrMissing) || !errors.Is(err, disk.ErrIndex) {
			t.Fatalf("Open: %v", err)
		}
	}
	remount()
	mustHave(t, open(t, dir, disk.Options{}), bs...)
}

// The store runs on a rebuilt index and removes segments. The old index then comes back with its disk.
func TestTheDiskOfTheIndexIsLate(t *testing.T) {
	dir, bs := t.TempDir(), storetest.NewBlocks(t, 20, 100)
	s := open(t, dir, disk.Options{})
	put(t, s, bs[:10]...)
	mustClose(t, s)
	remount := unmount(t, filepath.Join(dir, "index"))
	s = open(t, dir, disk.Options{})
	for _, b := range bs[:9] {
		if err := s.Delete(t.Context(), b.Cid()); err != nil {
			t.Fatal(err)
		}
	}
	if res, err := s.Compact(t.Context()); err != nil || res.Segments == 0 {
		t.Fatalf("Compact: %+v, %v", res, err)
	}
	put(t, s, bs[10:]...)
	mustClose(t, s)
	remount()
	mustHave(t, open(t, dir, disk.Options{}), bs[9:]...)
}

func TestADiskIsUnmountedUnderAnOpenStore(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("open files cannot be moved")
	}
	dir, bs := t.TempDir(), storetest.NewBlocks(t, 2, 100)
	s := open(t, dir, disk.Options{SegmentSizeMax: 100})
	put(t, s, bs[0])
	remount := unmount(t, filepath.Join(dir, "segments"))
	if err := s.Put(t.Context(), bs[1]); !errors.Is(err, disk.ErrBroken) {
		t.Errorf("Put into the mount point: %v", err)
	}
	remount()
	put(t, s, bs[1])
	mustHave(t, s, bs...)
}

func TestALinkedIndexStaysOnItsDisk(t *testing.T) {
	testbed.NeedLinks(t)
	dir, other, bs := t.TempDir(), filepath.Join(t.TempDir(), "index"), storetest.NewBlocks(t, 10, 100)
	if err := os.Symlink(other, filepath.Join(dir, "index")); err != nil {
		t.Fatal(err)
	}
	if _, err := disk.Open(dir, disk.Options{}); err == nil {
		t.Fatal("a store with a dangling link has opened")
	}
	if err := os.MkdirAll(filepath.Join(other, "lost+found"), 0o700); err != nil {
		t.Fatal(err)
	}
	s := open(t, dir, disk.Options{})
	put(t, s, bs...)
	mustClose(t, s)
	if _, err := disk.RebuildIndex(t.Context(), dir, disk.Options{}); err != nil {
		t.Fatal(err)
	}
	_, notLink := os.Readlink(filepath.Join(dir, "index"))
	_, noIndex := os.Stat(filepath.Join(other, "MANIFEST"))
	_, noFolder := os.Stat(filepath.Join(other, "lost+found"))
	if err := errors.Join(notLink, noIndex, noFolder); err != nil {
		t.Error(err)
	}
	mustHave(t, open(t, dir, disk.Options{}), bs...)
}
