package statedb

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

var faultStep = flag.Int64("faults.step", testbed.Size[int64](23, 7), "fail every so many calls in turn; 1 fails each")

// A ledger knows the values that each key may have: the acknowledged one, and those of failed commits since.
type ledger map[string][]string

const absent = "(absent)"

func (l ledger) put(db *DB, key, value string) error {
	err := put(db, key, value)
	l.note(key, value, err)
	return err
}

func (l ledger) note(key, value string, err error) {
	switch {
	case err == nil:
		l[key] = nil
	case l[key] == nil:
		l[key] = []string{absent}
	}
	l[key] = append(l[key], value)
}

func (l ledger) check(db *DB) error {
	got, err := entries(db)
	if err != nil {
		return err
	}
	for key, allowed := range l {
		value, ok := got[key]
		if !ok {
			value = absent
		}
		if !slices.Contains(allowed, value) {
			return fmt.Errorf("%s is %.20q, want one of %.20q", key, value, allowed)
		}
	}
	return nil
}

// aged returns the files of a database whose next start compacts, and its entries.
func aged(t *testing.T) (map[string][]byte, ledger) {
	root, l := t.TempDir(), make(ledger)
	for run := range 5 {
		db := open(t, at(root))
		must.Succeed(t, l.put(db, fmt.Sprint("/pins/", run), "pinned"), l.put(db, "/docs/a", fmt.Sprint("secret ", run)), db.Close())
	}
	return files(t, root), l
}

// work opens a database, fills its first memtable, and erases a key. It reads back after each step, also a failed one.
func work(t *testing.T, o Options, l ledger) (failures int) {
	db, err := Open(o)
	if err != nil {
		t.Fatalf("a database that cannot be written must open for reading: %v", err)
	}
	defer func() { must.Succeed(t, db.Close()) }()
	step := func(err error) {
		if err != nil {
			failures++
		}
		must.Succeed(t, l.check(db))
	}
	for i := range 4 {
		step(l.put(db, fmt.Sprint("/large/", i), strings.Repeat("x", 100<<10)))
	}
	err = db.Erase([]string{"/docs/"})
	l.note("/docs/a", absent, err)
	step(err)
	step(l.put(db, "/last", "written"))
	return failures
}

// TestEachCallFails fails the Nth call that changes the disk, for each N: once, and from there on. The latter leaves the
// files as a kill at that call would.
func TestEachCallFails(t *testing.T) {
	start, acknowledged := aged(t)
	for _, lasting := range []bool{false, true} {
		for n, reached := int64(1), true; reached; n += *faultStep {
			root, l := restore(t, start), maps.Clone(acknowledged)
			var calls atomic.Int64
			o := at(root)
			o.inject = func(op, path string) error {
				if op == "list" { // a database that cannot be listed cannot be read either
					return nil
				}
				if call := calls.Add(1); call == n || (lasting && call > n) {
					return &fs.PathError{Op: op, Path: path, Err: syscall.EIO}
				}
				return nil
			}
			failures := work(t, o, l)
			reached = calls.Load() >= n
			if !lasting && failures > 1 {
				t.Errorf("call %d has failed once, and %d writes with it", n, failures)
			}

			db := open(t, at(root))
			if err := errors.Join(l.check(db), db.Verify(), put(db, "/after", "")); err != nil {
				t.Fatalf("after a failure of call %d (lasting: %v): %v", n, lasting, err)
			}
			_, err := db.Get([]byte("/docs/a"))
			must.Succeed(t, db.Close())
			if found := filesWith(t, root, "secret"); errors.Is(err, ErrNotFound) && len(found) > 0 {
				t.Errorf("after a failure of call %d (lasting: %v), erased values stay in %v", n, lasting, found)
			}
		}
	}
}

// TestCloseFlushesTheLog fails each call of that flush and all later ones, and at last none.
func TestCloseFlushesTheLog(t *testing.T) {
	for n := int64(1); ; n++ {
		root, l := t.TempDir(), make(ledger)
		var closing atomic.Bool
		var calls atomic.Int64
		o := at(root)
		o.inject = func(op, path string) error {
			if closing.Load() && calls.Add(1) >= n {
				return &fs.PathError{Op: op, Path: path, Err: syscall.EIO}
			}
			return nil
		}
		db := open(t, o)
		must.Succeed(t, l.put(db, "/large", strings.Repeat("x", 100<<10)), l.put(db, "/last", "the last value"))
		closing.Store(true)
		must.Succeed(t, db.Close())
		holders := filesWith(t, root, "the last value")

		db = open(t, at(root))
		must.Succeed(t, l.check(db), db.Verify(), db.Close())
		if calls.Load() >= n {
			continue
		}
		if !slices.ContainsFunc(holders, func(name string) bool { return strings.HasSuffix(name, ".sst") }) {
			t.Errorf("the last commit is only in %v", holders)
		}
		return
	}
}

// A commit that was reported as failed and turns up later ends all writing: its caller's counts would be wrong.
func TestFailedCommitThatTurnsUp(t *testing.T) {
	for failing, want := range map[string]error{"write": nil, "sync": ErrUnsettled} {
		var broken atomic.Bool
		o := at(t.TempDir())
		o.inject = func(op, path string) error {
			if broken.Load() && (op == failing || op == "probe") {
				return &fs.PathError{Op: op, Path: path, Err: syscall.EIO}
			}
			return nil
		}
		db := open(t, o)
		broken.Store(true)
		if err := put(db, "/doubtful", ""); !errors.Is(err, syscall.EIO) {
			t.Fatalf("a failed %s: %v", failing, err)
		}
		if _, err := db.Get([]byte("/doubtful")); !errors.Is(err, ErrNotFound) {
			t.Errorf("a failed %s is visible: %v", failing, err)
		}
		if err := db.Settled(); !errors.Is(err, want) {
			t.Errorf("Settled after a failed %s: %v, want %v", failing, err, want)
		}
		broken.Store(false)
		if err := put(db, "/next", ""); !errors.Is(err, want) {
			t.Errorf("the write after a failed %s: %v, want %v", failing, err, want)
		}
	}
}

// The last step of Pebble's Open lists the folder, while the compaction that it has started is running.
func TestListingFailsDuringACompaction(t *testing.T) {
	start, acknowledged := aged(t)
	var flushed atomic.Bool
	o := at(restore(t, start))
	o.inject = func(op, path string) error {
		if op == "create" {
			flushed.Store(true)
		}
		if op == "list" && flushed.Load() {
			return &fs.PathError{Op: op, Path: path, Err: syscall.EIO}
		}
		return nil
	}
	must.Succeed(t, acknowledged.check(open(t, o)))
}
