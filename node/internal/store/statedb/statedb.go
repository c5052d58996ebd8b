// Package statedb is the key-value store for the part of a repo that cannot be rebuilt: pins, shares, documents, keys.
//
// It runs Pebble, which checksums every byte that it stores, and adds these promises:
//
//   - A failed system call is an error, never the end of the process. Pebble runs on package failstop, and is opened
//     again by the next write (commit.go).
//   - A lost commit is noticed. Commits are numbered, and a markfile outside the folder holds the last number
//     (history.go). Damage is ErrDamaged, and a database that Open refuses is unchanged.
//   - Files of another copy of the database are never read. The mark names the files that belong (generation.go), and
//     Open hides and removes the others (foreign.go).
//   - After Close, all commits are in tables, and no unfinished table takes space (space.go).
//   - Erase removes the bytes of deleted values from the files (erase.go).
//
// The package takes no lock: its caller keeps other processes out of the folder.
//
// Read this file first, then commit.go.
//
// Invariant: a commit that has returned nil survives any crash, and readers see no commit before its sync has ended.
package statedb

import (
	"bytes"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/p2pnode/p2pnode/internal/base/stall"
	"github.com/p2pnode/p2pnode/internal/blockstore/badgerdb"
	"github.com/p2pnode/p2pnode/internal/fsio/failstop"
	"github.com/p2pnode/p2pnode/internal/fsio/markfile"
)

// Errors that callers branch on. Programs know the first two by their public names.
var (
	// ErrDamaged means that the files differ from those that the database has written.
	ErrDamaged = badgerdb.ErrDamaged
	// ErrUnsettled means that a commit has reached the disk although it was reported as failed. Its caller's memory
	// then disagrees with the database, so nothing more is written before the next Open.
	ErrUnsettled = badgerdb.ErrUnsettled
	// ErrNotFound means that a key has no value.
	ErrNotFound = errors.New("key not found")
	// ErrClosed is the error of every call after Close.
	ErrClosed = errors.New("state database is closed")
	// ErrReadOnly is the error of a write under Options.ReadOnly.
	ErrReadOnly = errors.New("state database is open for reading only")
)

// Options say where a database lies.
type Options struct {
	Dir      string // its folder; required
	Mark     string // the path of its high-water mark, outside Dir; required
	ReadOnly bool   // change no file

	// Room refuses a table of Erase or Reclaim unless need bytes are free. Default: there is room.
	Room func(need int64) error
	// Overwritten is called before the files of another copy are removed, and an error keeps them. Default: none.
	Overwritten func() error
	// Watch times the writes. Default: none.
	Watch *stall.Watch

	inject failstop.Injector // for tests
}

// DB is an open database. Its methods are safe for concurrent use. Keys must not begin with "!", which the database's
// own keys do.
type DB struct {
	o      Options
	mark   markfile.Writer
	damage atomic.Pointer[error] // the first ErrDamaged; all writes fail with it

	overwritten bool // Open has found the files of another copy

	inDoubt atomic.Bool // a commit has failed, and Settled has not ruled out that it is in the log

	queueMu sync.Mutex // guards queue
	queue   []*request // commits that wait for the next sync

	turn         chan struct{}  // holds a token while a writer is at work; guards the following
	last         uint64         // the number of the last acknowledged commit
	foreign      []string       // the files of other generations that are still in the folder
	note         string         // the last one that was read from the mark, or written to it
	noteOutdated bool           // the disk may still have an earlier note that omits a log
	compactions  compactionMode // of the next instance
	cuts         [][]byte       // the keys at which the next instance ends its tables, sorted
	refusal      error          // why nothing is written any more; nil if writes are accepted

	// mu is held across I/O: shared by readers, and exclusively to replace the instance. A writer that has the turn
	// may use the instance without it.
	mu       sync.RWMutex
	instance *instance // nil after Close, and if it could not be opened again
	closed   bool
}

// Open opens the database, or creates one if the folder holds none and the mark names no commit. If the disk takes no
// writes at the moment, an existing database still opens, and each write tries again.
//
// A large database is verified as it is read, so ErrDamaged may come from a later call.
func Open(o Options) (*DB, error) {
	db := &DB{o: o, turn: make(chan struct{}, 1)}
	if err := db.open(); err != nil {
		_ = db.Close()
		return nil, fmt.Errorf("open database %s: %w", o.Dir, err)
	}
	return db, nil
}

func (db *DB) open() (err error) {
	// The folder may have been copied over another, so find the files that belong to the other database.
	mark, err := markfile.Read(db.o.Mark)
	if err != nil {
		return err
	}
	if db.foreign, err = db.findForeign(mark); err != nil {
		return err
	}
	if db.overwritten, err = isOverwritten(db.o.Dir, db.foreign); err != nil {
		return err
	}

	db.instance, db.last, err = db.openChecked(mark.Number)
	if err != nil {
		return err
	}
	if db.o.ReadOnly {
		db.refusal = ErrReadOnly
		return nil
	}

	db.mark.Open(db.o.Mark, mark.Number)
	db.note = mark.Note
	if db.instance.fs.Err() == nil { // Pebble has copied the log to a synced table
		db.mark.Raise(db.last)
	}
	_ = db.describe() // a failure stops the instance
	if db.last == 0 {
		return db.Commit(nil) // so that the mark records the database even while it is empty
	}
	_ = db.withTurn(db.finishErasure) // the next Open or Erase tries again
	return nil
}

// Overwritten reports whether Open has found files of another copy of the database.
func (db *DB) Overwritten() bool { return db.overwritten }

// LastCommit returns the number of the last acknowledged commit.
func (db *DB) LastCommit() (last uint64) {
	_ = db.withTurn(func() error {
		last = db.last
		return nil
	})
	return last
}

// read calls f with the state after the last acknowledged commit.
func (db *DB) read(f func(*instance) error) error {
	db.mu.RLock()
	if db.instance == nil && !db.closed {
		db.mu.RUnlock()
		_ = db.withTurn(db.reopenIfStopped) // readers go on even if writers cannot
		db.mu.RLock()
	}
	defer db.mu.RUnlock()
	switch {
	case db.closed:
		return ErrClosed
	case db.instance == nil:
		return fmt.Errorf("read database %s: it could not be opened again after a failed write; check the disk", db.o.Dir)
	}
	return f(db.instance)
}

// noteDamage gives a corruption error of Pebble's our name, and remembers it.
func (db *DB) noteDamage(err error) error {
	if pebble.IsCorruptionError(err) && !errors.Is(err, ErrDamaged) {
		err = fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	if errors.Is(err, ErrDamaged) {
		db.damage.CompareAndSwap(nil, &err)
	}
	return err
}

func (db *DB) damaged() error {
	if err := db.damage.Load(); err != nil {
		return *err
	}
	return nil
}

// Get returns the value of a key, or ErrNotFound.
func (db *DB) Get(key []byte) (value []byte, err error) {
	err = db.read(func(in *instance) error {
		value, err = in.get(key)
		return err
	})
	return value, db.noteDamage(err)
}

// A Visitor gets each entry of a scan, and returns false to end it. It must neither keep the slices nor write to the
// database.
type Visitor func(key, value []byte) bool

// Scan visits the entries whose keys have a prefix and are not below from, in order and as of one moment.
func (db *DB) Scan(prefix, from []byte, visit Visitor) error {
	return db.noteDamage(db.read(func(in *instance) error {
		return in.scan(prefix, from, func(key, value []byte) bool {
			return isOwnKey(key) || visit(key, value)
		})
	}))
}

func isOwnKey(key []byte) bool { return bytes.HasPrefix(key, []byte("!")) }

// Verify checks the checksums of all tables, even of those that were read before.
func (db *DB) Verify() error {
	return db.read((*instance).verifyTables)
}

// Close closes the database. All commits are on disk already, so a failure to write is no error. Damage that a read or a
// compaction has met is one, because the latter has no other caller to report to.
func (db *DB) Close() error {
	return db.withTurn(func() error {
		db.mu.Lock()
		defer db.mu.Unlock()
		if db.closed {
			return nil
		}
		db.closed, db.refusal = true, ErrClosed
		if db.instance != nil && !db.o.ReadOnly {
			db.closeInOrder()
		}
		db.closeInstance()
		db.mark.Close()
		return db.damaged()
	})
}

// closeInOrder closes a writable instance, and leaves a folder that needs no log. If the disk refuses that, it leaves
// the logs, and gives back the space of the attempt. mu is held.
func (db *DB) closeInOrder() {
	in := db.instance
	db.instance = nil

	var flushErr error
	if in.hasCommits && in.fs.Err() == nil {
		flushErr = in.pebble.Flush()
	}
	if err := errors.Join(flushErr, in.close()); err == nil {
		removeLogs(db.o.Dir)
		if l, err := list(db.o.Dir); err == nil {
			_ = db.writeNote(l) // an earlier note hides nothing, since no log is needed
		}
		return
	}

	if db.damaged() != nil {
		return // its files are evidence
	}
	if left, _, err := db.openReadOnly(db.last); err == nil {
		left.removeUnfinishedTables()
		_ = left.close() // it was only read
	}
}

// closeInstance closes Pebble. mu is held.
func (db *DB) closeInstance() {
	if db.instance != nil {
		_ = db.instance.close() // the next instance finds the files as after a kill
		db.instance = nil
	}
}
