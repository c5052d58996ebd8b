package main

import (
	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
)

type badgerEngine struct{ db *badger.DB }

// openBadger uses the options of release 0.3.0, without the guards of badgerdb.
func openBadger(dir string) (engine, error) {
	db, err := badger.Open(badger.DefaultOptions(dir).
		WithSyncWrites(true).
		WithMemTableSize(8 << 20).
		WithNumMemtables(2).
		WithValueThreshold(1 << 20).
		WithValueLogFileSize(16 << 20).
		WithBlockCacheSize(0).
		WithDetectConflicts(false).
		WithCompression(options.None).
		WithNumCompactors(2).
		WithNumVersionsToKeep(1).
		WithMetricsEnabled(false).
		WithVerifyValueChecksum(true).
		WithLogger(nil))
	return badgerEngine{db}, err
}

func (e badgerEngine) commit(changes []change) error {
	return e.db.Update(func(tx *badger.Txn) (err error) {
		for _, c := range changes {
			if c.value == nil {
				err = tx.Delete(c.key)
			} else {
				err = tx.Set(c.key, c.value)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

func (e badgerEngine) scan(visit func(key, value []byte)) error {
	return e.db.View(func(tx *badger.Txn) error {
		it := tx.NewIterator(badger.IteratorOptions{})
		defer it.Close()
		for it.Rewind(); it.Valid(); it.Next() {
			value, err := it.Item().ValueCopy(nil)
			if err != nil {
				return err
			}
			visit(it.Item().Key(), value)
		}
		return nil
	})
}

// purge first sets a key, because badger skips a prefix whose keys are all deleted.
func (e badgerEngine) purge() error {
	if err := e.commit([]change{{[]byte(secretPrefix), []byte{0}}}); err != nil {
		return err
	}
	return e.db.DropPrefix([]byte(secretPrefix))
}

func (e badgerEngine) close() error { return e.db.Close() }
