package statedb

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/stall"
	"github.com/p2pnode/p2pnode/internal/fsio/failstop"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// large returns changes that set or delete 10 MiB below a prefix.
func large(prefix string, remove bool) (changes []Change) {
	for i := range 40 {
		c := Change{Key: fmt.Append(nil, prefix, i), Delete: remove}
		if !remove {
			c.Value = []byte(strings.Repeat("x", 256<<10))
		}
		changes = append(changes, c)
	}
	return changes
}

func tableBytes(t *testing.T, root string) (size int) {
	for name, data := range files(t, root) {
		if filepath.Ext(name) == tableExt {
			size += len(data)
		}
	}
	return size
}

func TestAFailedFlushLeavesNoTable(t *testing.T) {
	root := t.TempDir()
	o := at(root)
	var tables atomic.Int64
	o.inject = func(op, path string) error {
		if op == "create" && filepath.Ext(path) == tableExt && tables.Add(1) > 2 {
			return &fs.PathError{Op: op, Path: path, Err: syscall.ENOSPC}
		}
		return nil
	}
	db := open(t, o)
	must.Succeed(t, db.Commit(large("/", false)), db.Close())

	for run := range 3 {
		if size := tableBytes(t, root); size > 0 {
			t.Fatalf("after %d starts, unfinished tables take %d bytes", run, size)
		}
		tables.Store(0)
		must.Succeed(t, open(t, o).Close())
	}
	if got, err := entries(open(t, at(root))); err != nil || len(got) != 40 {
		t.Errorf("with room again: %d entries, %v; want 40", len(got), err)
	}
}

func TestReclaim(t *testing.T) {
	root := t.TempDir()
	o := at(root)
	var full atomic.Bool
	o.Room = func(int64) error {
		if full.Load() {
			return volume.ErrFull
		}
		return nil
	}
	db := open(t, o)
	must.Succeed(t, db.Commit(large("/doc/", false)), put(db, "/doc/kept", "value"), db.Commit(large("/doc/", true)))

	full.Store(true)
	if err := db.Reclaim([]string{"/doc/"}); !errors.Is(err, volume.ErrFull) {
		t.Errorf("without room: got %v, want ErrFull", err)
	}
	must.Succeed(t, db.instance.fs.Err(), put(db, "/after", "a compaction without room stops nothing"))

	full.Store(false)
	must.Succeed(t, db.Reclaim([]string{"/doc/"}))
	got, err := entries(db)
	must.Succeed(t, err, db.Close())
	if size := tableBytes(t, root); size > 100<<10 || len(got) != 2 {
		t.Errorf("the tables have %d bytes and %d entries, want a few bytes and 2", size, len(got))
	}
}

func TestCompactionsResumeAfterAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var full atomic.Bool
		full.Store(true)
		files := failstop.New(failstop.Options{NoSync: true, Room: func() error {
			if full.Load() {
				return volume.ErrFull
			}
			return nil
		}})
		in, err := openInstance(t.TempDir(), pebbleOptions(files, files.Stop))
		must.Succeed(t, err)
		for i := range 10 {
			must.Succeed(t, in.pebble.Set([]byte("/key"), fmt.Append(nil, i), nil), in.pebble.Flush(), in.publish())
		}
		synctest.Wait()
		before := in.pebble.Metrics().Levels[0].TablesCount

		full.Store(false)
		time.Sleep(2 * time.Minute)
		if after := in.pebble.Metrics().Levels[0].TablesCount; before < 10 || after >= before {
			t.Errorf("level 0 has %d tables on a full disk and %d afterwards, want 10 and fewer", before, after)
		}
		must.Succeed(t, in.close())
	})
}

func TestAHangingSyncIsAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := at(t.TempDir())
		o.Watch = stall.New(slog.New(slog.DiscardHandler))
		var hangs atomic.Bool
		release := make(chan struct{})
		o.inject = func(op, _ string) error {
			if op == "sync" && hangs.Load() {
				<-release
			}
			return nil
		}
		db := open(t, o)

		hangs.Store(true)
		done := make(chan error)
		go func() { done <- put(db, "/key", "value") }()
		time.Sleep(stall.Limit + time.Second)
		if err := o.Watch.Err(); !errors.Is(err, stall.ErrStalled) || !strings.Contains(err.Error(), logExt) {
			t.Errorf("during the stall: got %v, want ErrStalled with the log's name", err)
		}

		close(release)
		must.Succeed(t, <-done, o.Watch.Err(), db.Close())
	})
}
