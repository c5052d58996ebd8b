package index_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/p2pnode/p2pnode/internal/blockstore/index"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func TestDamageInALargeIndexIsNeverAMissingBlock(t *testing.T) {
	dir := t.TempDir()
	x, err := index.Open(dir, index.Options{NoSync: true})
	must.Succeed(t, err)
	changes := make([]index.Change, 12_000) // with long keys, more than is verified at opening
	for i := range changes {
		changes[i] = index.Change{Multihash: fmt.Sprintf("%-400d", i), To: &index.Location{Segment: 1, Header: 40, Size: 1, Version: 1}}
	}
	_, err = x.Update(changes, nil)
	must.Succeed(t, errors.Join(err, x.Close()))
	f, err := os.OpenFile(filepath.Join(dir, "000001.sst"), os.O_WRONLY, 0)
	must.Succeed(t, err)
	_, err = f.WriteAt(make([]byte, 8<<10), 2<<20)
	must.Succeed(t, errors.Join(err, f.Close()))

	x, err = index.Open(dir, index.Options{})
	must.Succeed(t, err)
	defer x.Close()
	_, err = x.Load()
	must.Succeed(t, err)
	for i, c := range changes {
		if _, found, err := x.Lookup(c.Multihash); !found && !errors.Is(err, index.ErrDamaged) {
			t.Fatalf("entry %d is missing: %v", i, err)
		}
	}
	if !x.Incomplete() {
		t.Error("the next Open would trust the index")
	}
	if err := x.Each(func(index.Entry) bool { return true }); !errors.Is(err, index.ErrDamaged) {
		t.Errorf("listing: %v, want ErrDamaged", err)
	}
}
