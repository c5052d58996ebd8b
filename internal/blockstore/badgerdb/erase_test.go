package badgerdb_test

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/dgraph-io/badger/v4"

	"github.com/p2pnode/p2pnode/internal/blockstore/badgerdb"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
)

// Deleted and live values leave the log and the tables of every level; their neighbours stay.
func TestErase(t *testing.T) {
	const keys = 3000 // of each prefix: some memtables
	m := newMarked(t)
	db, err := badgerdb.OpenMarked(badgerOptions(m.path("db")).WithBaseLevelSize(1<<20).WithBaseTableSize(256<<10).WithNumLevelZeroTables(1), m.path("mark"))
	if err != nil {
		t.Fatal(err)
	}
	prefixes := []string{"a kept", "b deleted", "c live", "d kept"}
	const batch = 100
	for first := 0; first < keys; first += batch {
		for _, p := range prefixes {
			inBatch(t, db, first, batch, func(txn *badger.Txn, i int) error {
				return txn.Set(fmt.Append(nil, p, i), bytes.Repeat([]byte(p+" value "), 30))
			})
		}
	}
	for first := 0; first < keys; first += batch {
		inBatch(t, db, first, batch, func(txn *badger.Txn, i int) error { return txn.Delete(fmt.Append(nil, "b deleted", i)) })
	}
	erased := [][]byte{[]byte("b deleted"), []byte("c live")}
	if err := badgerdb.Erase(db, erased, func(int64) error { return volume.ErrFull }); !errors.Is(err, volume.ErrFull) || countKeys(t, db, "c live") != keys {
		t.Errorf("on a full disk: %v, and %d keys are left", err, countKeys(t, db, "c live"))
	}
	if err := badgerdb.Erase(db, erased, func(int64) error { return nil }); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(put(db, "d kept later", nil), badgerdb.Close(db)); err != nil {
		t.Fatal(err)
	}
	for name, data := range m.files(t) {
		if bytes.Contains(data, erased[0]) || bytes.Contains(data, erased[1]) {
			t.Errorf("%s still holds erased bytes", name)
		}
	}
	db = m.mustOpen(t)
	defer badgerdb.Close(db)
	for i, want := range []int{keys, 0, 0, keys + 1} {
		if got := countKeys(t, db, prefixes[i]); got != want {
			t.Errorf("%s: %d keys, want %d", prefixes[i], got, want)
		}
	}
}

func inBatch(t *testing.T, db *badger.DB, first, count int, change func(*badger.Txn, int) error) {
	t.Helper()
	txn := db.NewTransaction(true)
	defer txn.Discard()
	for i := range count {
		if err := change(txn, first+i); err != nil {
			t.Fatal(err)
		}
	}
	if err := badgerdb.Commit(db, txn); err != nil {
		t.Fatal(err)
	}
}
