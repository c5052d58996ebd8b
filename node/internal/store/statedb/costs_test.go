package statedb

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// erasedAtCost returns the bytes of the tables that an erasure leaves in place of others.
func erasedAtCost(t *testing.T, db *DB, root string, prefixes ...string) (size int) {
	before := files(t, root)
	must.Succeed(t, db.Erase(prefixes))
	for name, data := range files(t, root) {
		if filepath.Ext(name) == tableExt && before[name] == nil {
			size += len(data)
		}
	}
	return size
}

func TestErasureLeavesTheTablesBesideItsKeys(t *testing.T) {
	root := t.TempDir()
	db := open(t, at(root))
	fill(t, db, "/m/")
	must.Succeed(t, db.Reclaim([]string{"/"}))

	if size := erasedAtCost(t, db, root, "/m/000", "/m/255"); size > 2*tableSize {
		t.Errorf("prefixes at both ends of a folder cost %d bytes", size)
	}
	if size := erasedAtCost(t, db, root, "/m/064/never", "/m/128/never"); size > 10<<10 {
		t.Errorf("prefixes that never had a key cost %d bytes", size)
	}
	if left := must.Get(entries(db)); len(left) != 254*48 {
		t.Errorf("%d entries are left", len(left))
	}
}

func TestEraseRemovesAValueThatOnlyAnOldLogHas(t *testing.T) {
	root := t.TempDir()
	db := open(t, at(root))
	must.Succeed(t, put(db, "/m/key", "secret"), db.Commit([]Change{{Key: []byte("/m/key"), Delete: true}}))
	must.Succeed(t, db.instance.pebble.Flush(), put(db, "/m/a", ""), put(db, "/m/z", ""), db.instance.compact([][]byte{[]byte("/")}))
	if must.Get(db.instance.hasTrace([]byte("/m/key"))) {
		t.Fatal("a table still has the key")
	}
	before := db.instance

	must.Succeed(t, db.Erase([]string{"/m/key"}))
	if found := filesWith(t, root, "secret"); len(found) > 0 || db.instance == before {
		t.Errorf("the logs were kept; the value is in %v", found)
	}
}

func TestOnlyAFolderWithManyWritesGetsTablesOfItsOwn(t *testing.T) {
	db := open(t, at(t.TempDir()))
	const folder = "/crdt/log/"

	// flush writes some values beside other keys, and counts the new tables and those that mix them.
	flush := func(values int) (tables, mixed int) {
		first := db.instance.pebble.Metrics().Levels[0].TablesCount
		var newest uint64
		for _, table := range must.Get(db.instance.tables()) {
			newest = max(newest, uint64(table.FileNum))
		}
		changes := []Change{{Key: []byte("/crdt/commits/a")}, {Key: []byte("/crdt/tips/a")}}
		for i := range values {
			changes = append(changes, Change{Key: fmt.Append(nil, folder, first, i), Value: make([]byte, 4<<10)})
		}
		must.Succeed(t, db.Commit(changes), db.instance.pebble.Flush())

		for _, table := range must.Get(db.instance.tables()) {
			if uint64(table.FileNum) <= newest {
				continue
			}
			tables++
			from, to := table.Smallest.UserKey, table.Largest.UserKey
			overlaps := string(from) < "/crdt/log0" && string(to) > folder
			if overlaps && slices.ContainsFunc([][]byte{from, to}, func(k []byte) bool { return !bytes.HasPrefix(k, []byte(folder)) }) {
				mixed++
			}
		}
		return tables, mixed
	}

	if tables, _ := flush(10); tables != 1 {
		t.Errorf("a few writes leave %d tables", tables)
	}
	if _, mixed := flush(MemTableSize / (4 << 10)); mixed > 0 {
		t.Errorf("%d tables have the folder's keys and others", mixed)
	}
}

func TestConsecutivePrefixesShareACompaction(t *testing.T) {
	got := joined(bytes.Fields([]byte("/m/a /m/b /m/c /m/e")))
	if text := fmt.Sprintf("%s", got); text != "[{/m/a /m/d} {/m/e /m/f}]" {
		t.Errorf("the ranges are %s", text)
	}
}
