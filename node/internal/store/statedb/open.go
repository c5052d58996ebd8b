package statedb

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/p2pnode/p2pnode/internal/fsio/failstop"
)

// openChecked opens an instance, unless the database lacks a commit up to the number want. It returns the number of the
// last commit.
func (db *DB) openChecked(want uint64) (*instance, uint64, error) {
	used, err := holdsCommits(db.o.Dir)
	switch {
	case err != nil:
		return nil, 0, err
	case !used && want > 0:
		return nil, 0, fmt.Errorf("the folder is missing or empty, but held %d commits (if it is on a disk of its own, mount that): %w", want, ErrDamaged)
	case !used && db.o.ReadOnly:
		in, err := openEmpty(db.o.Dir)
		return in, 0, err
	case !used:
		return db.openWritable(want)
	}

	// Opening for writing would remove the evidence of damage, so a read-only instance looks first.
	in, last, err := db.openReadOnly(want)
	if err != nil || db.o.ReadOnly {
		return in, last, err
	}
	in.removeUnfinishedTables()
	if err := in.close(); err != nil {
		return nil, 0, err
	}
	return db.openWritable(want)
}

// holdsCommits reports whether a folder has a table or a log that is not empty. Without one, Pebble can lose nothing by
// starting anew.
func holdsCommits(dir string) (bool, error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	for _, e := range entries {
		if filepath.Ext(e.Name()) != tableExt && !isLog(e.Name()) {
			continue
		}
		info, err := e.Info()
		if err != nil || info.Size() > 0 {
			return true, err
		}
	}
	return false, nil
}

// openWritable opens Pebble for writing, on a file system that stops it at the first failed write or sign of damage.
// Like openChecked, it requires the commits up to want, and returns the number of the last.
func (db *DB) openWritable(want uint64) (*instance, uint64, error) {
	mode := db.compactions
	room := func() error { return db.roomToCompact(mode) }
	files := failstop.New(failstop.Options{Hidden: db.foreign, Room: room, Watch: db.o.Watch, Inject: db.o.inject})
	db.removeForeign(files)

	o := pebbleOptions(files, func(err error) { files.Stop(db.noteDamage(err)) })
	o.DisableAutomaticCompactions = mode != automatic
	if mode != automatic { // a compaction of three levels takes along all that a wide table spans
		o.Experimental.MultiLevelCompactionHeuristic = pebble.NoMultiLevel{}
	}
	tableCuts := &cuts{keys: db.cuts, written: make(map[string]int)}
	o.Experimental.SpanPolicyFunc = tableCuts.policy
	if mode == tidying {
		compressTables(o)
	}
	in, err := openInstance(db.o.Dir, o)
	if err != nil && files.Err() != nil {
		return nil, 0, writeError(db.o.Dir, files.Err())
	}
	if err != nil {
		return nil, 0, explainOpen(err)
	}
	in.cuts = tableCuts
	last, err := db.checkCommits(in, want)
	if err != nil {
		return nil, 0, errors.Join(err, in.close())
	}
	return in, last, nil
}

func (db *DB) openReadOnly(want uint64) (*instance, uint64, error) {
	in, err := openForReading(db.o.Dir, db.foreign)
	if err != nil {
		return nil, 0, err
	}
	last, err := db.checkCommits(in, want)
	if err == nil {
		err = in.verifyIfSmall()
	}
	if err != nil {
		return nil, 0, errors.Join(err, in.close())
	}
	return in, last, nil
}

// openForReading opens an instance that changes no file, and does not see the hidden ones.
func openForReading(dir string, hidden []string) (*instance, error) {
	o := pebbleOptions(readOnlyFS(hidden), func(error) {})
	o.ReadOnly = true
	in, err := openInstance(dir, o)
	if err != nil {
		return nil, explainOpen(err)
	}
	return in, nil
}

// openEmpty stands in for a database that was never created and must not be. It lies in memory.
func openEmpty(dir string) (*instance, error) {
	files := readOnlyFS(nil)
	files.FS = vfs.NewMem()
	if err := files.FS.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	return openInstance(dir, pebbleOptions(files, func(error) {}))
}

func readOnlyFS(hidden []string) *failstop.FS {
	files := failstop.New(failstop.Options{Hidden: hidden})
	files.Stop(ErrReadOnly)
	return files
}

// checkCommits returns the number of an instance's last commit, or ErrDamaged if one up to want is missing.
func (db *DB) checkCommits(in *instance, want uint64) (uint64, error) {
	last, err := in.lastCommit()
	if err == nil && last < want {
		err = fmt.Errorf("commit %d of %d is unreadable or missing (high-water mark %s): %w", last+1, want, db.o.Mark, ErrDamaged)
	}
	return last, db.noteDamage(err)
}

// explainOpen says why Pebble could not open a file: the database is damaged, unless a system call has failed.
func explainOpen(err error) error {
	if errors.Is(err, ErrDamaged) {
		return err
	}
	_, failedCall := errors.AsType[*fs.PathError](err)
	if failedCall && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrDamaged, err)
}
