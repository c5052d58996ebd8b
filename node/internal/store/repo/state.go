package repo

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/internal/base/stall"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
	"github.com/p2pnode/p2pnode/node/internal/store/statedb"
)

// MarkSuffix turns the name of the state's folder into that of its high-water mark. The mark lies beside
// the folder, so that a lost or replaced folder is noticed too.
const MarkSuffix = ".mark"

// A database holds the entries of a state: a statedb.DB, or the badger database of a repo before format 3.
type database interface {
	Get(key []byte) ([]byte, error)
	Scan(prefix, from []byte, visit statedb.Visitor) error
	Commit([]statedb.Change) error
	Erase(prefixes []string) error
	Verify() error
	Close() error
}

// State is the datastore for all that cannot be rebuilt from blocks: pins, shares, documents, keys, the provider
// journal. Every write is on disk when it returns, and a batch is one commit.
type State struct {
	// Room, if set before the first write, refuses writes that the disk could not take.
	Room func(need int64) error

	db            database
	repo          *Repo        // nil for a copy, and if it is only read
	watch         *stall.Watch // nil likewise
	besideForeign bool         // its folder holds a database of another engine too

	claimed  atomic.Int64 // bytes that the running commits have asked for
	doubtful atomic.Bool
	reads    atomic.Int64
}

var _ ds.Batching = (*State)(nil)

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
	own, reserve := spaceFor(changes)
	claimed := s.claimed.Add(own)
	defer s.claimed.Add(-own)
	return s.write(claimed+reserve, func() error { return s.db.Commit(changes) })
}

// write runs an operation that changes the database, if need bytes are free.
func (s *State) write(need int64, change func() error) error {
	if s.Room != nil {
		if err := s.Room(need); err != nil {
			return fmt.Errorf("write state: %w", err)
		}
	}
	if err := change(); err != nil {
		if !errors.Is(err, errNoRoom) {
			s.doubtful.Store(true)
		}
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
	if s.Doubtful() {
		return statedb.ErrUnsettled // badger cannot tell
	}
	return nil
}

// Erase removes all keys that begin with one of the prefixes, and their values from the disk. Other writes wait
// meanwhile. If it is interrupted, either the keys are still there or the next Open completes it.
func (s *State) Erase(_ context.Context, prefixes []string) error {
	s.RemoveCopies()
	return s.write(statedb.SpaceMin, func() error { return s.db.Erase(prefixes) })
}

// Reclaim gives back the space of the deleted keys that begin with one of the prefixes, if the disk has the room for
// that. Other writes wait meanwhile.
func (s *State) Reclaim(_ context.Context, prefixes []string) error {
	return shrink(s.db, func(db *statedb.DB) error { return db.Reclaim(prefixes) })
}

// Tidy is Reclaim for all keys, if the state is small.
func (s *State) Tidy() error { return shrink(s.db, (*statedb.DB).Tidy) }

// shrink is no method, because every user of a State would then compile Pebble's generic types again.
func shrink(state database, reclaim func(*statedb.DB) error) error {
	db, ok := state.(*statedb.DB)
	if !ok {
		return nil // the migration does that
	}
	if err := reclaim(db); err != nil && !errors.Is(err, volume.ErrFull) {
		return fmt.Errorf("shrink state: %w", err)
	}
	return nil
}

// Stalled returns stall.ErrStalled while a write hangs. It never waits for the disk.
func (s *State) Stalled() error { return s.watch.Err() }

// Mixed reports whether the state was copied over another, whose blocks may lie among its own.
func (s *State) Mixed() bool {
	db, ok := s.db.(*statedb.DB)
	return s.besideForeign || (ok && db.Overwritten())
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
func (b *stateBatch) Commit(context.Context) error {
	if len(b.changes) == 0 { // it would sync the disk for nothing
		return nil
	}
	return b.state.commit(b.changes...)
}
