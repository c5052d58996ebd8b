package badgerdb_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/dgraph-io/badger/v4"

	"github.com/p2pnode/p2pnode/internal/blockstore/badgerdb"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// The values have the sizes that waste most of an arena. Only a build with 32-bit words can fail.
func TestTablesFitTheirArena(t *testing.T) {
	testbed.SlowUnderRace(t)
	for _, sizes := range [][]int{{200}, {0, 500}, {0, 1250}, {0, 2530}, {0, 8680}, {0, 100_000}} {
		t.Run(fmt.Sprint(sizes), func(t *testing.T) {
			largest := sizes[len(sizes)-1]
			o := badgerOptions(t.TempDir()).WithSyncWrites(false).WithValueThreshold(int64(largest + 1)).WithBaseTableSize(256 << 10)
			db, err := badgerdb.OpenLazy(o, "")
			if err != nil {
				t.Fatal(err)
			}
			defer badgerdb.Close(db)
			key := func(i int) []byte { return fmt.Appendf(nil, "k%06d", i) }
			value := func(i int) []byte { return bytes.Repeat([]byte{byte(i)}, sizes[i%len(sizes)]) }
			const batches = 90 // of 100 kB: enough for a compaction
			batch := len(sizes) * (100_000 / largest)
			for i := range batches {
				inBatch(t, db, i*batch, batch, func(txn *badger.Txn, i int) error { return txn.Set(key(i), value(i)) })
			}
			// Erase empties the memtables and level 0.
			if err := badgerdb.Erase(db, [][]byte{[]byte("none")}, func(int64) error { return nil }); err != nil {
				t.Fatal(err)
			}
			inBatch(t, db, 0, batches*batch, func(txn *badger.Txn, i int) error {
				item, err := txn.Get(key(i))
				if err != nil {
					return fmt.Errorf("read %s: %w", key(i), err)
				}
				if got, _ := item.ValueCopy(nil); !bytes.Equal(got, value(i)) {
					return fmt.Errorf("%s has a wrong value", key(i))
				}
				return nil
			})
		})
	}
}
