// Package badgerdb opens badger databases after a crash, and diagnoses
// those that cannot be opened. It also replaces badger's compactors (compact.go), and checks that no merge loses a
// table (step.go).
//
// It returns a plain *badger.DB. Repairing or rebuilding the content is the caller's job. Read badgerdb.go first,
// where [Open] lists the defects of badger that the package works around, and then commit.go.
//
// Invariant: OpenMarked returns a database with every commit that was acknowledged under SyncWrites, or it returns an
// error and removes none of them.
//
// Sources: badger v4.9, for its order of operations: db.go (Open), memtable.go, value.go, manifest.go, levels.go and
// table/{table,builder,iterator}.go.
package badgerdb

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"math/bits"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"

	"github.com/p2pnode/p2pnode/internal/blockstore/mapped"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
)

// ErrDamaged means that a badger database cannot be opened: its files differ from those that badger has written.
var ErrDamaged = errors.New("database is damaged")

// Open opens the badger database in o.Dir, in any state that a crash has left. It must not be open elsewhere. The error
// names the cause: volume.ErrFull, a syscall.Errno, or ErrDamaged. It expects one folder for everything, no encryption
// and no compression.
//
// It differs from badger.Open in these defects of badger:
//
//   - A log that was being made or removed when the process died has no bytes.
//     Badger takes it for new and then complains that it is; here it is removed.
//   - A damaged table is a panic in a goroutine of badger's, which ends the
//     process; here it is ErrDamaged.
//   - Without its manifest, or with a damaged record length in it, badger takes tables for
//     leftovers, removes them and reports success; here it is ErrDamaged, and nothing is touched.
//   - It writes through maps of sparse files, to which a full disk is SIGBUS; here
//     half a memtable must be free, or it is volume.ErrFull.
//   - It calls log.Fatal if it cannot open one of its files; here that is an error.
//   - Of the cause of an error badger keeps only the text; here errors.Is works.
//   - With 32-bit words badger corrupts large tables; here their sizes are adapted, and only Commit starts compactions.
//
// A damaged log still passes for a torn one. A database that cannot be rebuilt needs OpenMarked.
func Open(o badger.Options) (*badger.DB, error) { return open(o, nil, math.MaxInt64) }

// OpenMarked is Open with a high-water mark in the file at path, outside the database: Commit
// numbers each transaction and records the last durable one there. If a transaction up to the mark
// is missing, the error is ErrDamaged, and badger has not truncated or deleted anything.
// Without a readable mark the database is accepted as it is.
func OpenMarked(o badger.Options, path string) (*badger.DB, error) {
	return open(o, &mark{path: path}, math.MaxInt64)
}

// Sizes in bytes, for OpenLazy.
const (
	// eagerSizeMax is the size up to which a database is verified at once, in about two milliseconds.
	eagerSizeMax = 4 << 20
	// baseLevelSize bounds the level that each compaction rewrites. Every Close after a write adds a table, so short
	// processes compact often.
	baseLevelSize = 1 << 20
)

// OpenLazy is OpenMarked, or Open if path is empty, for a database that must be cheap to open and to leave idle. It
// reads only the index and both ends of each table. In return, every read must follow VerifyKey or VerifyPrefix and
// precede Confirm, and writes must use Commit, which also starts compactions.
func OpenLazy(o badger.Options, path string) (*badger.DB, error) {
	var m *mark
	if path != "" {
		m = &mark{path: path}
	}
	o = compactOnCommit(o).WithBaseLevelSize(baseLevelSize)
	return open(o.WithChecksumVerificationMode(options.NoVerification), m, eagerSizeMax)
}

func open(o badger.Options, m *mark, verifiedSizeMax int64) (db *badger.DB, err error) {
	err = mapped.Guard(func() error {
		db, err = openUnguarded(o, m, verifiedSizeMax)
		return err
	})
	if errors.Is(err, mapped.ErrFault) { // the first write to a new log
		err = cmp.Or(volume.CheckSpace(o.Dir, o.MemTableSize/2), err)
	}
	if err != nil {
		return nil, fmt.Errorf("open database %s: %w", o.Dir, explain(err))
	}
	return db, nil
}

// openUnguarded panics on some kinds of damage.
func openUnguarded(o badger.Options, m *mark, verifiedSizeMax int64) (db *badger.DB, err error) {
	if bits.UintSize == 32 {
		o = fitArena(o)
	}
	found, err := inspect(o)
	w := newWatch(o.Logger, m, found.tables)
	if err == nil && found.size <= verifiedSizeMax {
		err = w.verify(w.tables, keyRange{prefix: true})
	}
	if err == nil && m != nil {
		err = m.check(found)
	}
	if err == nil {
		err = prepare(o)
	}
	if err == nil {
		db, err = openBadger(o.WithLogger(w))
	}
	if err == nil && m != nil {
		m.start(found.last)
	}
	return db, err
}

// prepare makes the folder fit for badger.Open.
func prepare(o badger.Options) error {
	if err := os.MkdirAll(o.Dir, 0o700); err != nil {
		return err
	}
	if err := volume.CheckSpace(o.Dir, o.MemTableSize/2); err != nil {
		return err
	}
	return removeEmptyLogs(o.Dir)
}

// removeEmptyLogs removes the logs that have no bytes. Badger makes a log, then gives it its size, then writes; and
// when all of a log is in tables, on disk and in the manifest, it cuts the log to nothing and then removes it. So an
// empty one never holds an acknowledged commit.
//
// Badger would remove empty tables and earlier value logs without entries itself, but fails if a scanner has one open.
// Only Windows has that problem. Elsewhere they stay, so that a refused database is unchanged.
func removeEmptyLogs(dir string) error {
	logs, err := filesOf(dir, logExt, valueLogExt, tableExt)
	if err != nil {
		return err
	}
	isValueLog := func(name string) bool { return filepath.Ext(name) == valueLogExt }
	for i, name := range logs {
		info, err := os.Lstat(name)
		if err != nil {
			return err
		}
		emptyLog := info.Size() == 0 && filepath.Ext(name) != tableExt
		spentValueLog := isValueLog(name) && info.Size() == logHeaderSize && slices.ContainsFunc(logs[i+1:], isValueLog)
		unused := info.Size() == 0 || spentValueLog
		if !emptyLog && (!unused || runtime.GOOS != "windows") {
			continue
		}
		if err := outfile.Remove(name); err != nil {
			return err
		}
	}
	return nil
}

// explain classifies the error of a failed open: the database is damaged, unless the error has another cause.
func explain(err error) error {
	text := err.Error()
	// A lock means another process, on Windows in the latter words.
	if errors.Is(err, ErrDamaged) || strings.Contains(text, "directory lock") || strings.Contains(text, "lock file") {
		return err
	}
	if caused, ok := externalCause(err); ok {
		return caused
	}
	return fmt.Errorf("%w: %w", ErrDamaged, err)
}

// externalCause recognises an error of badger's whose cause lies outside the database, and makes errors.Is work
// on it. Badger keeps only the text of a cause.
func externalCause(err error) (error, bool) {
	if errors.Is(err, volume.ErrFull) {
		return err, true
	}
	if volume.IsFull(err) {
		return fmt.Errorf("%w: %w", volume.ErrFull, err), true
	}
	for _, cause := range volume.OuterCauses() {
		if !errors.Is(err, cause) && !strings.Contains(err.Error(), cause.Error()) {
			continue
		}
		if volume.IsFull(cause) {
			return fmt.Errorf("%w: %w", volume.ErrFull, &causedError{err, cause}), true
		}
		return &causedError{err, cause}, true
	}
	return err, false
}

// causedError is an error whose text already names the cause.
type causedError struct{ err, cause error }

func (e *causedError) Error() string   { return e.err.Error() }
func (e *causedError) Unwrap() []error { return []error{e.err, e.cause} }
