package repo

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4"
	badgeropts "github.com/dgraph-io/badger/v4/options"
	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/blockstore/disk/badgerdb"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// Sizes in bytes.
const (
	// StateTableSize is the size of one badger memtable. Three of them are the
	// ceiling of what the state costs in memory.
	StateTableSize = 8 << 20
	// What must be free on disk for a write, and for the last table at the end:
	// less, so that what could be opened can be closed.
	stateWriteSpaceMin = StateTableSize
	stateCloseSpaceMin = StateTableSize / 2
)

// MarkSuffix turns the name of the state's folder into that of its high-water mark. The mark lies beside
// the folder, so that a lost or replaced folder is noticed too.
const MarkSuffix = ".mark"

var errStateClosed = errors.New("state database is closed")

// State is a datastore over badger for what is small and must not be lost:
// pins, the provider journal, settings. Every write is on disk when it
// returns, and a batch is one transaction.
type State struct {
	// Room, if set before the first write, refuses writes that the disk could not take.
	Room func(need int64) error

	doubtful atomic.Bool
	reads    atomic.Int64
	scratch  string // folder to be removed at the end; "" for none

	// mu is held across I/O: shared by transactions, and exclusively by Erase and Close, which
	// badger does not allow beside them.
	mu       sync.RWMutex
	db       *badger.DB
	unusable error // after Close, or a failed Erase
}

var _ ds.Batching = (*State)(nil)

func stateOptions(dir string) badger.Options {
	return badger.DefaultOptions(dir).
		WithSyncWrites(true).
		WithMemTableSize(StateTableSize).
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

// OpenState opens or creates the database in dir. In a large one, badgerdb.ErrDamaged may come only from the first
// read of the damaged part; all writes fail from then on.
func OpenState(dir string) (*State, error) { return openMarkedState(dir, dir+MarkSuffix) }

func openMarkedState(dir, mark string) (*State, error) {
	db, err := badgerdb.OpenLazy(stateOptions(dir), mark)
	if err != nil {
		return nil, fmt.Errorf("open state: %w", err)
	}
	return &State{db: db}, nil
}

// OpenStateCopy opens a temporary copy of the database in dir, which is on a
// file system that takes no writes, or is full: badger must write to replay its
// log. All of the copy is verified. For spare, see volume.Scratch.
func OpenStateCopy(dir string, spare ...string) (*State, error) {
	scratch, err := badgerdb.CopyWithSpare(dir, StateTableSize, spare...)
	if err != nil {
		return nil, err
	}
	mark := filepath.Join(scratch, filepath.Base(dir)+MarkSuffix)
	if err := copyMark(mark, dir+MarkSuffix); err != nil {
		return nil, errors.Join(fmt.Errorf("open state: %w", err), outfile.RemoveAll(scratch))
	}
	s, err := openMarkedState(scratch, mark)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open a copy of %s: %w", dir, err), outfile.RemoveAll(scratch))
	}
	s.scratch = scratch
	if err := s.Verify(); err != nil {
		return nil, errors.Join(fmt.Errorf("open a copy of %s: %w", dir, err), s.Close())
	}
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

// view runs f in a read-only transaction.
func (s *State) view(f func(*badger.Txn) error) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.unusable != nil {
		return s.unusable
	}
	return s.db.View(f)
}

func (s *State) item(tx *badger.Txn, key ds.Key) (*badger.Item, error) {
	s.reads.Add(1)
	raw := key.Bytes()
	if err := badgerdb.VerifyKey(s.db, raw); err != nil {
		return nil, fmt.Errorf("read state: %w", err)
	}
	return tx.Get(raw)
}

// Reads counts the keys that were looked up or listed.
func (s *State) Reads() int64 { return s.reads.Load() }

// Verify checks all tables. The error is badgerdb.ErrDamaged for a bad one.
func (s *State) Verify() error {
	return s.view(func(*badger.Txn) error { return badgerdb.Verify(s.db) })
}

func (s *State) Get(_ context.Context, key ds.Key) (value []byte, err error) {
	err = s.view(func(tx *badger.Txn) error {
		item, err := s.item(tx, key)
		if err != nil {
			return err
		}
		value, err = item.ValueCopy(nil)
		return err
	})
	if errors.Is(err, badger.ErrKeyNotFound) {
		return nil, ds.ErrNotFound
	}
	return value, err
}

func (s *State) Has(ctx context.Context, key ds.Key) (bool, error) {
	_, err := s.GetSize(ctx, key)
	if errors.Is(err, ds.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

func (s *State) GetSize(_ context.Context, key ds.Key) (size int, err error) {
	err = s.view(func(tx *badger.Txn) error {
		item, err := s.item(tx, key)
		if err == nil {
			size = int(item.ValueSize())
		}
		return err
	})
	if errors.Is(err, badger.ErrKeyNotFound) {
		return -1, ds.ErrNotFound
	}
	return size, err
}

// update runs f in a transaction. Badger writes through maps of sparse files, so
// a write that the disk cannot take is not an error but the end of the process:
// hence the question before.
func (s *State) update(f func(*badger.Txn) error) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.unusable != nil {
		return s.unusable
	}
	if err := s.checkRoom(stateWriteSpaceMin); err != nil {
		return fmt.Errorf("write state: %w", err)
	}
	txn := s.db.NewTransaction(true)
	defer txn.Discard()
	if err := f(txn); err != nil {
		return err
	}
	err := badgerdb.Commit(s.db, txn)
	if err != nil {
		s.doubtful.Store(true)
	}
	return err
}

// Doubtful reports whether a commit has failed. The next Open may find it all the same.
func (s *State) Doubtful() bool { return s.doubtful.Load() }

func (s *State) checkRoom(need int64) error {
	if s.Room == nil {
		return nil
	}
	return s.Room(need)
}

// Erase removes all keys that begin with one of the prefixes, and their bytes from the disk. Other calls
// wait meanwhile.
func (s *State) Erase(_ context.Context, prefixes []string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.unusable != nil {
		return s.unusable
	}
	raw := make([][]byte, len(prefixes))
	for i, p := range prefixes {
		raw[i] = []byte(p)
	}
	err := badgerdb.Erase(s.db, raw, s.checkRoom)
	if err != nil {
		err = fmt.Errorf("erase state: %w", err)
	}
	if errors.Is(err, badgerdb.ErrUnsettled) {
		s.unusable = err
	}
	return err
}

func (s *State) Put(_ context.Context, key ds.Key, value []byte) error {
	return s.update(func(tx *badger.Txn) error { return tx.Set(key.Bytes(), value) })
}

func (s *State) Delete(_ context.Context, key ds.Key) error {
	return s.update(func(tx *badger.Txn) error { return tx.Delete(key.Bytes()) })
}

// Sync has nothing to do: every write is synced when it returns.
func (s *State) Sync(context.Context, ds.Key) error { return nil }

// Close closes the database. Badger then writes a table: where there is no room
// for that, it is left as a kill would leave it.
func (s *State) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.unusable == errStateClosed {
		return nil
	}
	s.unusable = errStateClosed
	if s.scratch == "" {
		if err := s.checkRoom(stateCloseSpaceMin); err != nil {
			return fmt.Errorf("close state: %w", err)
		}
	}
	err := errors.Join(badgerdb.Close(s.db), badgerdb.Damage(s.db)) // a compaction has no other caller to report to
	if s.scratch != "" {
		err = errors.Join(err, outfile.RemoveAll(s.scratch))
	}
	return err
}

// Batch collects writes for one transaction.
func (s *State) Batch(context.Context) (ds.Batch, error) {
	return &stateBatch{state: s}, nil
}

type stateBatch struct {
	state *State
	ops   []func(*badger.Txn) error
}

func (b *stateBatch) Put(_ context.Context, key ds.Key, value []byte) error {
	b.ops = append(b.ops, func(tx *badger.Txn) error { return tx.Set(key.Bytes(), value) })
	return nil
}

func (b *stateBatch) Delete(_ context.Context, key ds.Key) error {
	b.ops = append(b.ops, func(tx *badger.Txn) error { return tx.Delete(key.Bytes()) })
	return nil
}

// Commit writes everything or nothing; a batch that is larger than a badger
// transaction can be is refused with badger.ErrTxnTooBig.
func (b *stateBatch) Commit(context.Context) error {
	return b.state.update(func(tx *badger.Txn) error {
		for _, op := range b.ops {
			if err := op(tx); err != nil {
				return err
			}
		}
		return nil
	})
}
