package badgerdb

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"
)

// keyRange is one key, all keys with a prefix, or the keys from one to another.
type keyRange struct {
	from   []byte
	to     []byte // inclusive
	prefix bool
}

func (r keyRange) endsBefore(key []byte) bool {
	if r.to != nil {
		return bytes.Compare(r.to, key) < 0
	}
	return bytes.Compare(r.from, key) < 0 && (!r.prefix || !bytes.HasPrefix(key, r.from))
}

// VerifyKey must precede the read of a key in a database that OpenLazy has opened. It verifies the blocks that the
// read will touch, each only once. After an error the key must not be read.
func VerifyKey(db *badger.DB, key []byte) error {
	w := watchOf(db)
	return w.verify(w.tables, keyRange{from: key})
}

// VerifyPrefix is VerifyKey for a forward iterator with the option Prefix.
func VerifyPrefix(db *badger.DB, prefix []byte) error {
	w := watchOf(db)
	return w.verify(w.tables, keyRange{from: prefix, prefix: true})
}

// Damage returns the first ErrDamaged that was found since the database was opened, or nil. Commit fails with it too.
func Damage(db *badger.DB) error {
	if err := watchOf(db).damage.Load(); err != nil {
		return *err
	}
	return nil
}

func (w *watch) verify(tables []*tableFile, keys keyRange) error {
	for _, t := range tables {
		if err := t.verify(keys); err != nil {
			err := fmt.Errorf("check table %s: %w", t.path, err)
			if errors.Is(err, ErrDamaged) {
				w.damage.CompareAndSwap(nil, &err)
			}
			return err
		}
	}
	return nil
}

// verifyTables must precede the rewriting of tables, which would give damaged entries a good checksum.
func verifyTables(db *badger.DB, rewritten func(badger.TableInfo) bool) error {
	ids := make(map[uint64]bool)
	for _, t := range db.Tables() {
		ids[t.ID] = rewritten(t)
	}
	w := watchOf(db)
	return w.verify(slices.DeleteFunc(slices.Clone(w.tables), func(t *tableFile) bool { return !ids[t.id] }), keyRange{prefix: true})
}

// Verify checks the files of all tables of an open database, even those that were verified before. Unlike
// db.VerifyChecksum it reads no mapped memory, where a truncated file or a bad sector ends the process.
func Verify(db *badger.DB) error {
	for _, t := range db.Tables() {
		err := verifyTable(table.NewFilename(t.ID, db.Opts().Dir))
		// A compaction may have removed it meanwhile.
		if err != nil && slices.ContainsFunc(db.Tables(), func(now badger.TableInfo) bool { return now.ID == t.ID }) {
			return fmt.Errorf("check table %d: %w", t.ID, explain(err))
		}
	}
	return nil
}
