package disk_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/blockstore/storetest"
)

// dueForMerge opens a store whose next write makes badger merge its tables. Each Close has added one.
func dueForMerge(t *testing.T, dir string, bs []block.Block) *disk.Store {
	t.Helper()
	const tables = 6
	for i := range tables {
		s := open(t, dir, disk.Options{})
		put(t, s, bs[i*len(bs)/tables:(i+1)*len(bs)/tables]...)
		mustClose(t, s)
	}
	return open(t, dir, disk.Options{})
}

// takeTableName makes the creation of the index's nth next table fail.
func takeTableName(t *testing.T, dir string, nth int) {
	t.Helper()
	tables, err := filepath.Glob(filepath.Join(dir, "index", "*.sst"))
	var last int
	if err == nil {
		_, err = fmt.Sscanf(filepath.Base(tables[len(tables)-1]), "%d.sst", &last)
	}
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "index", fmt.Sprintf("%06d.sst", last+nth)), nil, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// Badger deletes the tables of a merge even if it could not write the result.
func TestALostTableIsRepaired(t *testing.T) {
	bs := storetest.NewBlocks(t, 61, 100)
	for name, then := range map[string]func(*testing.T, string, *disk.Store) *disk.Store{
		"while the store runs": func(_ *testing.T, _ string, s *disk.Store) *disk.Store { return s },
		"after Close": func(t *testing.T, dir string, s *disk.Store) *disk.Store {
			mustClose(t, s)
			return open(t, dir, disk.Options{})
		},
		"after a kill": func(t *testing.T, dir string, _ *disk.Store) *disk.Store {
			return open(t, image(t, dir), disk.Options{})
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s := dueForMerge(t, dir, bs[1:])
			takeTableName(t, dir, 1)
			put(t, s, bs[0])
			for strings.Contains(names(filepath.Join(dir, "index")), "000006.sst") {
				runtime.Gosched() // until the merge has deleted its tables
			}
			s = then(t, dir, s)
			mustHave(t, s, bs...)
			if all, err := list(t, s); err != nil || len(all) != len(bs) {
				t.Errorf("%d of %d blocks are listed, %v", len(all), len(bs), err)
			}
			put(t, s, storetest.NewBlock(t, 1000, 10))
		})
	}
}

// One of several tables is lost, while readers ask for blocks throughout.
func TestNoReaderSeesALostTable(t *testing.T) {
	bs := storetest.NewBlocks(t, 60_001, 8)
	dir := t.TempDir()
	s := dueForMerge(t, dir, bs[1:])
	takeTableName(t, dir, 2)
	first := s.Index()
	var readers sync.WaitGroup
	for r := range 2 {
		readers.Go(func() {
			for i := r; s.Index() == first && t.Context().Err() == nil; i += 997 {
				if _, err := s.Size(t.Context(), bs[1+i%60_000].Cid()); err != nil {
					t.Error(err)
					return
				}
				if _, err := s.Size(t.Context(), storetest.NewBlock(t, i, 20).Cid()); !errors.Is(err, block.ErrNotFound) {
					t.Errorf("an absent block: %v", err)
					return
				}
			}
		})
	}
	put(t, s, bs[0])
	readers.Wait()
	if all, err := list(t, s); err != nil || len(all) != len(bs) {
		t.Errorf("%d of %d blocks are listed, %v", len(all), len(bs), err)
	}
}

func TestAWholeMergeRepairsNothing(t *testing.T) {
	bs := storetest.NewBlocks(t, 61, 100)
	s := dueForMerge(t, t.TempDir(), bs[1:])
	first := s.Index()
	if err := s.Delete(t.Context(), bs[1].Cid()); err != nil {
		t.Fatal(err)
	}
	mustClose(t, s) // waits for the merge
	if first.Incomplete() {
		t.Error("the index counts as damaged")
	}
}

// A release that did not check its merges may have closed an index that lacks entries.
func TestAnEarlierCloseIsNotTrusted(t *testing.T) {
	dir := t.TempDir()
	bs := storetest.NewBlocks(t, 10, 100)
	s := open(t, dir, disk.Options{})
	put(t, s, bs...)
	state := s.Index().State()
	mustClose(t, s)
	loseIndexEntry(t, dir, bs[3].Cid())
	if err := os.WriteFile(filepath.Join(dir, "clean"), state.Encode(), 0o600); err != nil {
		t.Fatal(err)
	}
	mustHave(t, open(t, dir, disk.Options{}), bs...)
}

// A record of a clean shutdown that outlived Open would vouch for the index after a crash.
func TestOpenFailsIfTheRecordOfTheLastCloseStays(t *testing.T) {
	dir := t.TempDir()
	bs := storetest.NewBlocks(t, 1, 100)
	s := open(t, dir, disk.Options{})
	put(t, s, bs...)
	mustClose(t, s)

	// Not even root can remove a folder that has content.
	record := filepath.Join(dir, "clean")
	if err := errors.Join(os.Remove(record), os.MkdirAll(filepath.Join(record, "content"), 0o700)); err != nil {
		t.Fatal(err)
	}
	s, err := disk.Open(dir, disk.Options{})
	if err == nil {
		s.Close()
		t.Fatal("the store takes writes beside the record")
	}

	if err := os.RemoveAll(record); err != nil {
		t.Fatal(err)
	}
	mustHave(t, open(t, dir, disk.Options{}), bs...)
}
