package repo

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/dgraph-io/badger/v4"
	badgeropts "github.com/dgraph-io/badger/v4/options"

	"github.com/p2pnode/p2pnode/internal/blockstore/badgerdb"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
	"github.com/p2pnode/p2pnode/node/internal/store/statedb"
)

// badgerTableSize is the size of a memtable in bytes, as earlier releases set it.
const badgerTableSize = 8 << 20

// errNoRoom marks a write that was refused before it began.
var errNoRoom = errors.New("nothing was written")

// badgerState is the state of a repo before format 3, open for writing. A node writes to one only while its disk is too
// full for the migration. An old backup may have one too.
type badgerState struct {
	room func(need int64) error // nil: the disk's free space decides

	mu sync.RWMutex // held across I/O: shared by transactions, and exclusively by Erase and Close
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
		WithBypassLockGuard(true). // the repo has taken the same lock
		WithLogger(nil)
}

func openBadger(dir, mark string, room func(need int64) error) (*badgerState, error) {
	// Badger can lose the tables of a merge that fails, as it may on a full disk. So it merges none.
	db, err := badgerdb.OpenLazy(badgerOptions(dir).WithNumLevelZeroTables(math.MaxInt32-1), mark)
	if err != nil {
		return nil, err
	}
	return &badgerState{db: db, room: room}, nil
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
			if isBadgersKey(key) {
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
func (s *badgerState) checkRoom(need int64) (err error) {
	if s.room == nil {
		err = volume.CheckSpace(s.db.Opts().Dir, need)
	} else {
		err = s.room(need)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errNoRoom, err)
	}
	return nil
}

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

func (s *badgerState) Erase(prefixes []string) error {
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
	return err
}

// isBadgersKey reports whether a key is no entry of the state, but one of badger's or of package badgerdb's.
func isBadgersKey(key []byte) bool { return key[0] == '!' || badgerdb.IsPlaceholder(key) }

// badgerFiles is the state of a repo before format 3, read from its files without changing or copying them.
type badgerFiles struct{ *badgerdb.Reader }

func readBadger(dir string) (badgerFiles, error) {
	r, err := badgerdb.OpenReader(badgerOptions(dir), dir+MarkSuffix)
	return badgerFiles{r}, err
}

func (b badgerFiles) Get(key []byte) (value []byte, err error) {
	found := false
	err = b.Reader.Scan(key, nil, func(first, v []byte) bool {
		found = bytes.Equal(first, key)
		value = slices.Clone(v)
		return false
	})
	if err == nil && !found {
		return nil, statedb.ErrNotFound
	}
	return value, err
}

func (b badgerFiles) Scan(prefix, from []byte, visit statedb.Visitor) error {
	return b.Reader.Scan(prefix, from, func(key, value []byte) bool { return isBadgersKey(key) || visit(key, value) })
}

func (badgerFiles) Commit([]statedb.Change) error { return statedb.ErrReadOnly }
func (badgerFiles) Erase([]string) error          { return statedb.ErrReadOnly }
func (badgerFiles) Close() error                  { return nil }
