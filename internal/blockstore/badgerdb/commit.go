package badgerdb

import (
	"errors"
	"fmt"
	"math/bits"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4"

	"github.com/p2pnode/p2pnode/internal/blockstore/mapped"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
)

// failuresMax is how often badger may fail to write a table before the waiting call gets the error. Badger
// retries every second.
const failuresMax = 2

// flushFailed is the start of the message that badger logs when it cannot write a table.
const flushFailed = "error flushing memtable"

// ErrUnsettled means that an earlier commit has failed, or may still take effect. Badger would end the process
// at a further write, so nothing is written until the database is opened again.
var ErrUnsettled = errors.New("an earlier write failed; reopen the database")

// Commit is txn.Commit for a database that Open has opened, with two differences. An acknowledged commit is
// durable on every system, if the database syncs its writes. And where badger cannot make its files, and would
// wait for ever, it returns an error with the cause.
//
// In a database with a mark, transactions must not read: a conflict would leave a gap in their numbers.
func Commit(db *badger.DB, txn *badger.Txn) error {
	w, watched := db.Opts().Logger.(*watch)
	if !watched {
		return txn.Commit()
	}

	if w.unsettled() {
		return ErrUnsettled
	}
	if err := Damage(db); err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	w.compactor.admit(db)

	// The commit is asynchronous, so that await can give up on it when badger keeps failing to write a table.
	done := make(chan error, 1)
	number, err := w.mark.send(txn, func(err error) { done <- err })
	if err != nil {
		return err
	}
	err, ended := w.await(done)
	if err == nil && db.Opts().SyncWrites && w.settler != nil {
		err = w.settler.settle(db.Opts().Dir)
	}
	if err == nil {
		w.mark.raise(number)
	}

	// A conflict has written nothing. After any other failure the state on disk is unknown, so no write may follow.
	conflict := ended && errors.Is(err, badger.ErrConflict)
	if err == nil || conflict {
		return err
	}
	w.giveUp()
	err, _ = externalCause(err)
	return fmt.Errorf("commit: %w", err)
}

// Close is db.Close for a database that Open has opened. Where badger cannot write
// its last table it returns an error in place of waiting for ever, and the database
// is as a kill would leave it. A running compaction finishes first.
func Close(db *badger.DB) error {
	w, watched := db.Opts().Logger.(*watch)
	if !watched {
		return db.Close()
	}
	if bits.UintSize == 32 {
		defer runtime.GC() // the arenas of fitArena outlive one collection, and some fifty fill the address space
	}
	defer w.mark.close()
	w.compactor.running.Lock()
	defer w.compactor.running.Unlock()
	// The disk may have filled during a compaction.
	if err := volume.CheckSpace(db.Opts().Dir, db.Opts().MemTableSize/2); errors.Is(err, volume.ErrFull) && !db.IsClosed() {
		return fmt.Errorf("close database %s: %w", db.Opts().Dir, err)
	}
	done := make(chan error, 1)
	go func() { done <- mapped.Guard(db.Close) }()
	err, ended := w.await(done)
	if !ended {
		err, _ = externalCause(err)
		return fmt.Errorf("close database %s: %w", db.Opts().Dir, err)
	}
	if err == nil && w.settler != nil {
		err = w.settler.settle(db.Opts().Dir) // the last table
	}
	return err
}

// watch is a badger.Logger that notices when badger cannot write a table. It also carries our state of a
// database.
type watch struct {
	badger.Logger              // never nil
	settler       *settler     // nil where badger needs none
	mark          *mark        // nil without OpenMarked
	tables        []*tableFile // those found at opening; later ones are trusted
	damage        atomic.Pointer[error]
	compactor     compactor

	mu      sync.Mutex // guards the following
	failure error      // the last one
	failed  chan struct{}
	gaveUp  bool // a write has failed, or was abandoned before its end
}

func watchOf(db *badger.DB) *watch { return db.Opts().Logger.(*watch) }

func newWatch(next badger.Logger, m *mark, tables []*tableFile) *watch {
	if next == nil {
		next = nopLogger{}
	}
	return &watch{Logger: next, settler: newSettler(), mark: m, tables: tables, failed: make(chan struct{})}
}

// Errorf implements badger.Logger.
func (w *watch) Errorf(format string, args ...any) {
	w.Logger.Errorf(format, args...)
	if !strings.HasPrefix(format, flushFailed) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.failure = errors.New(format)
	if len(args) > 0 {
		if err, ok := args[0].(error); ok {
			w.failure = err
		}
	}
	close(w.failed)
	w.failed = make(chan struct{})
}

// await returns the result from done, and true. If badger fails repeatedly to write a table meanwhile, it
// returns that failure and false.
func (w *watch) await(done <-chan error) (error, bool) {
	for range failuresMax {
		w.mu.Lock()
		failed := w.failed
		w.mu.Unlock()
		select {
		case err := <-done:
			return err, true
		case <-failed:
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.failure, false
}

func (w *watch) giveUp() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.gaveUp = true
}

func (w *watch) unsettled() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.gaveUp
}

// nopLogger is a badger.Logger that discards all messages.
type nopLogger struct{}

func (nopLogger) Errorf(string, ...any)   {}
func (nopLogger) Warningf(string, ...any) {}
func (nopLogger) Infof(string, ...any)    {}
func (nopLogger) Debugf(string, ...any)   {}
