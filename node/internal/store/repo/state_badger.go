package repo

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/dgraph-io/badger/v4"
	badgeropts "github.com/dgraph-io/badger/v4/options"

	"github.com/p2pnode/p2pnode/blockstore/disk/badgerdb"
	"github.com/p2pnode/p2pnode/blockstore/disk/volume"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/node/internal/store/statedb"
)

// badgerTableSize is the size of a memtable in bytes, as earlier releases set it.
const badgerTableSize = 8 << 20

// badgerState is the state of a repo before format 3. No node writes to one. It is read for a migration or a restore,
// and written only as a part of a backup that an earlier release sends or asks for.
type badgerState struct {
	scratch string // a folder to remove at Close; "" for none

	mu sync.RWMutex // held across I/O: shared by transactions, and exclusively by erase and Close
	db *badger.DB   // nil after Close
}

func badgerOptions(dir string) badger.Options {
	return badger.DefaultOptions(dir).
		WithSyncWrites(true).
		WithMemTableSize(badgerTableSize).
		WithNumMemtables(2).
		WithValueThreshold(1 << 20). // everything inline: the value log swallows sync errors
		WithValueLogFileSize(16 << 20).
		WithBlockCacheSize(0).      // tables are mapped; a cache would be a copy
		WithDetectConflicts(false). // transactions that write do not read
		WithCompression(badgeropts.None).
		WithNumCompactors(2).
		WithNumVersionsToKeep(1).
		WithMetricsEnabled(false).
		WithVerifyValueChecksum(true).
		WithLogger(nil)
}

func openBadger(dir, mark string) (*badgerState, error) {
	db, err := badgerdb.OpenLazy(badgerOptions(dir), mark)
	if err != nil {
		return nil, err
	}
	return &badgerState{db: db}, nil
}

// openBadgerCopy opens a temporary copy of the database in dir, because badger writes even to replay its log.
func openBadgerCopy(dir string, spare ...string) (*badgerState, error) {
	scratch, err := badgerdb.CopyWithSpare(dir, badgerTableSize, spare...)
	if err != nil {
		return nil, err
	}
	mark := filepath.Join(scratch, filepath.Base(dir)+MarkSuffix)
	if err := copyMark(mark, dir+MarkSuffix); err != nil {
		return nil, errors.Join(err, outfile.RemoveAll(scratch))
	}
	s, err := openBadger(scratch, mark)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open a copy of %s: %w", dir, err), outfile.RemoveAll(scratch))
	}
	s.scratch = scratch
	return s, nil
}

func copyMark(to, from string) error {
	mark, err := os.ReadFile(from)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return os.WriteFile(to, mark, 0o600)
}

// createBadger makes a database of the entries that scan visits.
func createBadger(dir string, scan func(statedb.Visitor) error) error {
	db, err := badgerdb.Open(badgerOptions(dir))
	if err != nil {
		return err
	}
	all := db.NewWriteBatch()
	defer all.Cancel()
	var writeErr error
	err = scan(func(key, value []byte) bool {
		writeErr = all.Set(slices.Clone(key), slices.Clone(value))
		return writeErr == nil
	})
	return errors.Join(err, writeErr, all.Flush(), badgerdb.Close(db))
}

func (s *badgerState) view(f func(*badger.Txn) error) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.db == nil {
		return statedb.ErrClosed
	}
	return s.db.View(f)
}

func (s *badgerState) Get(key []byte) (value []byte, err error) {
	err = s.view(func(tx *badger.Txn) error {
		if err := badgerdb.VerifyKey(s.db, key); err != nil {
			return err
		}
		item, err := tx.Get(key)
		if err != nil {
			return err
		}
		value, err = item.ValueCopy(nil)
		return err
	})
	if errors.Is(err, badger.ErrKeyNotFound) {
		return nil, statedb.ErrNotFound
	}
	return value, err
}

func (s *badgerState) Scan(prefix, from []byte, visit statedb.Visitor) error {
	return s.view(func(tx *badger.Txn) (err error) {
		if err := badgerdb.VerifyPrefix(s.db, prefix); err != nil {
			return err
		}
		it := tx.NewIterator(badger.IteratorOptions{Prefix: prefix})
		defer it.Close()
		var value []byte
		for it.Seek(from); it.Valid(); it.Next() {
			key := it.Item().Key()
			if key[0] == '!' || badgerdb.IsPlaceholder(key) {
				continue
			}
			value, err = it.Item().ValueCopy(value)
			if err != nil || !visit(key, value) {
				return err
			}
		}
		return nil
	})
}

func (s *badgerState) Verify() error {
	return s.view(func(*badger.Txn) error { return badgerdb.Verify(s.db) })
}

// checkRoom must precede each write: badger writes through maps of sparse files, so a full disk would end the process.
func (s *badgerState) checkRoom(need int64) error { return volume.CheckSpace(s.db.Opts().Dir, need) }

func (s *badgerState) Commit(changes []statedb.Change) error {
	return s.view(func(*badger.Txn) error {
		if err := s.checkRoom(badgerTableSize); err != nil {
			return err
		}
		tx := s.db.NewTransaction(true)
		defer tx.Discard()
		for _, c := range changes {
			if err := addChange(tx, c); err != nil {
				return err
			}
		}
		return badgerdb.Commit(s.db, tx)
	})
}

func addChange(tx *badger.Txn, c statedb.Change) error {
	if c.Delete {
		return tx.Delete(c.Key)
	}
	return tx.Set(c.Key, c.Value)
}

func (s *badgerState) erase(prefixes []string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.db == nil {
		return statedb.ErrClosed
	}
	raw := make([][]byte, len(prefixes))
	for i, p := range prefixes {
		raw[i] = []byte(p)
	}
	return badgerdb.Erase(s.db, raw, s.checkRoom)
}

func (s *badgerState) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.db == nil {
		return nil
	}
	err := errors.Join(badgerdb.Close(s.db), badgerdb.Damage(s.db))
	s.db = nil
	if s.scratch != "" {
		return outfile.RemoveAll(s.scratch) // nothing depends on the copy's last table
	}
	return err
}
