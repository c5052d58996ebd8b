package badgerdb_test

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"

	"github.com/dgraph-io/badger/v4"

	"github.com/p2pnode/p2pnode/internal/blockstore/badgerdb"
)

// The database has several tables, a log, overwritten and deleted keys, and values in the value log.
func TestReaderEqualsBadger(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 1))
	dir := t.TempDir()
	want := make(map[string][]byte)
	change := func(txn *badger.Txn) error {
		for range 20 {
			key := fmt.Sprintf("/%d/%03d", rnd.IntN(3), rnd.IntN(300))
			if rnd.IntN(4) == 0 {
				delete(want, key)
				if err := txn.Delete([]byte(key)); err != nil {
					return err
				}
				continue
			}
			want[key] = bytes.Repeat([]byte{byte(rnd.Uint32())}, rnd.IntN(1200))
			if err := txn.Set([]byte(key), want[key]); err != nil {
				return err
			}
		}
		return nil
	}

	var killed string
	for range 4 {
		db, err := badger.Open(badgerOptions(dir).WithSyncWrites(false))
		if err != nil {
			t.Fatal(err)
		}
		for range 30 {
			if err := db.Update(change); err != nil {
				t.Fatal(err)
			}
		}
		killed = image(t, dir)
		if err := db.Close(); err != nil {
			t.Fatal(err)
		}
	}

	for _, folder := range []string{dir, killed} {
		r, err := badgerdb.OpenReader(badgerOptions(folder), filepath.Join(t.TempDir(), "no mark"))
		if err != nil {
			t.Fatal(err)
		}
		for _, bounds := range [][2]string{{"", ""}, {"/1/", ""}, {"/1/", "/1/150"}, {"/2/29", "/0"}, {"/3", ""}} {
			prefix, from := []byte(bounds[0]), []byte(bounds[1])
			wantKeys := slices.DeleteFunc(slices.Sorted(maps.Keys(want)), func(key string) bool {
				return !bytes.HasPrefix([]byte(key), prefix) || key < bounds[1]
			})

			var gotKeys []string
			err := r.Scan(prefix, from, func(key, value []byte) bool {
				gotKeys = append(gotKeys, string(key))
				if !bytes.Equal(value, want[string(key)]) {
					t.Errorf("%s has %.10q, want %.10q", key, value, want[string(key)])
				}
				return true
			})
			if err != nil || !slices.Equal(gotKeys, wantKeys) {
				t.Errorf("scan of %q: %d keys, %v; want %d", bounds, len(gotKeys), err, len(wantKeys))
			}
		}
	}
}
