package badgerdb

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"

	"github.com/dgraph-io/badger/v4"
)

// flattenRatio bounds the work of Erase: all levels are merged only if that rewrites at most this many
// bytes for each one erased.
const flattenRatio = 8

// placeholder returns a key that Erase sets, because badger skips a prefix whose keys are all deleted.
func placeholder(prefix []byte) []byte { return append(bytes.Clone(prefix), 0) }

// IsPlaceholder reports whether a key is one that an interrupted Erase has left. The next Erase of the
// same prefixes removes it.
func IsPlaceholder(key []byte) bool { return bytes.HasSuffix(key, []byte{0}) }

// Erase removes all keys with one of the prefixes, and their old values, from the files of a database
// that Open has opened. A delete does not: it adds a tombstone, and the value stays until a compaction
// happens to merge the two. No transaction may be open meanwhile.
//
// The first call after OpenLazy verifies all tables.
// Otherwise the cost grows with the erased bytes, not with the database. Room is asked for the bytes of new
// tables. Keys in the newest tables go last, in one step. After ErrUnsettled the database must not
// be read either.
func Erase(db *badger.DB, prefixes [][]byte, room func(size int64) error) error {
	if len(prefixes) == 0 {
		return nil
	}
	c := &watchOf(db).compactor
	c.running.Lock()
	defer c.running.Unlock()

	// Dropping keys can move the base level, so any table may be rewritten.
	if err := VerifyPrefix(db, nil); err != nil {
		return err
	}
	before, rewritten := tableSizes(db)
	if err := room(rewritten + 2*db.Opts().MemTableSize); err != nil {
		return err
	}

	// DropPrefix skips a prefix without a live key, so each prefix gets one first.
	txn := db.NewTransaction(true)
	defer txn.Discard()
	for _, p := range prefixes {
		if err := txn.Set(placeholder(p), nil); err != nil {
			return err
		}
	}
	if err := Commit(db, txn); err != nil {
		return err
	}
	if err := maintain(db, func() error { return db.DropPrefix(prefixes...) }); err != nil {
		return err
	}

	// Badger only logs a failed compaction of level 0, where the placeholders are.
	err := db.View(func(txn *badger.Txn) error { _, err := txn.Get(placeholder(prefixes[0])); return err })
	if !errors.Is(err, badger.ErrKeyNotFound) {
		return cmp.Or(err, errors.New("rewrite tables: level 0 was not compacted"))
	}

	// Merging the levels also drops related keys that were deleted singly.
	// It is optional, and is skipped if it would rewrite too much or lacks the space.
	if after, _ := tableSizes(db); (before-after)*flattenRatio < after || room(after+db.Opts().MemTableSize) != nil {
		return nil
	}
	return maintain(db, func() error { return db.Flatten(1) })
}

// tableSizes returns the bytes of all tables, and of those that a compaction of level 0 rewrites.
func tableSizes(db *badger.DB) (all, top int64) {
	for _, l := range db.Levels() {
		all += l.Size
		if l.Level == 0 || l.IsBaseLevel {
			top += l.Size
		}
	}
	return all, top
}

// maintain runs an operation that writes tables, and makes them durable.
func maintain(db *badger.DB, op func() error) error {
	w := watchOf(db)
	done := make(chan error, 1)
	go func() { done <- op() }()
	err, _ := w.await(done)
	if err == nil && w.settler != nil {
		err = w.settler.settle(db.Opts().Dir)
	}
	if err != nil {
		w.giveUp()
		err, _ = externalCause(err)
		return fmt.Errorf("rewrite tables: %w: %w", err, ErrUnsettled)
	}
	return nil
}
