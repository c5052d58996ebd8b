package repo

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/node/internal/store/statedb"
)

// StateSpaceMin is the free space in bytes that a write asks for: a log and the table that is made of it. A write then
// fails before it has touched the disk, which leaves nothing in doubt.
const StateSpaceMin = 2 * statedb.MemTableSize

// MarkSuffix turns the name of the state's folder into that of its high-water mark. The mark lies beside
// the folder, so that a lost or replaced folder is noticed too.
const MarkSuffix = ".mark"

// A database holds the entries of a state: a statedb.DB, or the badger database of a repo before format 3.
type database interface {
	Get(key []byte) ([]byte, error)
	Scan(prefix, from []byte, visit statedb.Visitor) error
	Commit([]statedb.Change) error
	Verify() error
	Close() error
}

// State is the datastore for all that cannot be rebuilt from blocks: pins, shares, documents, keys, the provider
// journal. Every write is on disk when it returns, and a batch is one commit.
type State struct {
	// Room, if set before the first write, refuses writes that the disk could not take.
	Room func(need int64) error

	db       database
	doubtful atomic.Bool
	reads    atomic.Int64
}

var _ ds.Batching = (*State)(nil)

// OpenState opens the state in dir for writing, in the format that it has, or creates one. In a large state,
// statedb.ErrDamaged may come only from the first read of the damaged part; all writes fail from then on.
func OpenState(dir string) (*State, error) {
	l, err := readLayout(dir)
	switch {
	case err != nil:
		return nil, err
	case l == layoutBadger:
		return newState(openBadger(dir, dir+MarkSuffix))
	case l == layoutMigrating:
		return nil, fmt.Errorf("open state %s: its migration is unfinished; run any command on the repo", dir)
	}
	return newState(statedb.Open(statedb.Options{Dir: dir, Mark: dir + MarkSuffix}))
}

// ReadState opens the state in dir without changing a file, and verifies all of it. A state from before format 3 is
// copied to a temporary folder first; for spare, see volume.ScratchWithSpare.
func ReadState(dir string, spare ...string) (s *State, err error) {
	l, err := readLayout(dir)
	if err != nil {
		return nil, err
	}
	if l == layoutBadger {
		s, err = newState(openBadgerCopy(dir, spare...))
	} else {
		s, err = newState(statedb.Open(statedb.Options{Dir: l.database(dir), Mark: dir + MarkSuffix, ReadOnly: true}))
	}
	if err != nil {
		return nil, err
	}
	if err := s.Verify(); err != nil {
		_ = s.Close() // it would repeat the error
		return nil, fmt.Errorf("open state %s: %w", dir, err)
	}
	return s, nil
}

func newState[DB database](db DB, err error) (*State, error) {
	if err != nil {
		return nil, fmt.Errorf("open state: %w", err)
	}
	return &State{db: db}, nil
}

// Reads counts the keys that were looked up or listed.
func (s *State) Reads() int64 { return s.reads.Load() }

// Verify checks all tables. The error is statedb.ErrDamaged for a bad one.
func (s *State) Verify() error { return s.db.Verify() }

// Get implements ds.Read.
func (s *State) Get(_ context.Context, key ds.Key) ([]byte, error) {
	s.reads.Add(1)
	value, err := s.db.Get(key.Bytes())
	if errors.Is(err, statedb.ErrNotFound) {
		return nil, ds.ErrNotFound
	}
	if err != nil {
		return nil, fmt.Errorf("read state: %w", err)
	}
	return value, nil
}

// Has implements ds.Read.
func (s *State) Has(ctx context.Context, key ds.Key) (bool, error) {
	return ds.GetBackedHas(ctx, s, key)
}

// GetSize implements ds.Read.
func (s *State) GetSize(ctx context.Context, key ds.Key) (int, error) {
	return ds.GetBackedSize(ctx, s, key)
}

// Put implements ds.Write.
func (s *State) Put(_ context.Context, key ds.Key, value []byte) error {
	return s.commit(statedb.Change{Key: key.Bytes(), Value: value})
}

// Delete implements ds.Write.
func (s *State) Delete(_ context.Context, key ds.Key) error {
	return s.commit(statedb.Change{Key: key.Bytes(), Delete: true})
}

func (s *State) commit(changes ...statedb.Change) error {
	return s.write(func() error { return s.db.Commit(changes) })
}

// write runs an operation that changes the database, if there is room.
func (s *State) write(change func() error) error {
	if s.Room != nil {
		if err := s.Room(StateSpaceMin); err != nil {
			return fmt.Errorf("write state: %w", err)
		}
	}
	if err := change(); err != nil {
		s.doubtful.Store(true)
		return fmt.Errorf("write state: %w", err)
	}
	return nil
}

// Doubtful reports whether a commit has failed. The next Open may find it all the same.
func (s *State) Doubtful() bool { return s.doubtful.Load() }

// Settled returns nil if the next Open will find no commit that was reported as failed.
func (s *State) Settled() error {
	if db, ok := s.db.(*statedb.DB); ok {
		return db.Settled()
	}
	return nil // no node writes to an older state
}

// Erase removes all keys that begin with one of the prefixes, and their values from the disk. Other writes wait
// meanwhile. If it is interrupted, either the keys are still there or the next Open completes it.
func (s *State) Erase(_ context.Context, prefixes []string) error {
	if old, ok := s.db.(*badgerState); ok {
		return s.write(func() error { return old.erase(prefixes) })
	}
	return s.write(func() error { return s.db.(*statedb.DB).Erase(prefixes) })
}

// Sync has nothing to do: every write is synced when it returns.
func (s *State) Sync(context.Context, ds.Key) error { return nil }

// Close closes the database.
func (s *State) Close() error { return s.db.Close() }

// Batch collects writes for one commit.
func (s *State) Batch(context.Context) (ds.Batch, error) {
	return &stateBatch{state: s}, nil
}

type stateBatch struct {
	state   *State
	changes []statedb.Change
}

func (b *stateBatch) Put(_ context.Context, key ds.Key, value []byte) error {
	b.changes = append(b.changes, statedb.Change{Key: key.Bytes(), Value: value})
	return nil
}

func (b *stateBatch) Delete(_ context.Context, key ds.Key) error {
	b.changes = append(b.changes, statedb.Change{Key: key.Bytes(), Delete: true})
	return nil
}

// Commit writes everything or nothing.
func (b *stateBatch) Commit(context.Context) error { return b.state.commit(b.changes...) }
