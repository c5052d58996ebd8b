// Package failstop is a file system for Pebble that stops writing at its first failure.
//
// Pebble treats a failed write to its log or manifest as fatal, and ends the process so that its files stay as a crash
// would leave them. A daemon must serve on. This file system gives the files the same guarantee without ending
// anything: after the first failed call it changes nothing more on the disk. Pebble hears of no error that it could not
// handle. Its later files go to memory, and its owner, which must ask [FS.Err] before it acknowledges a write, opens
// the database again.
//
// A compaction can wait, so it is given up before it fills the disk (compaction.go).
//
// Invariant: the files on disk are always those that a kill at some moment would have left.
package failstop

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/p2pnode/p2pnode/internal/base/stall"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// FS implements vfs.FS for a database in one folder. Its files are private to the user. It takes no lock: the caller
// must keep other processes out.
type FS struct {
	vfs.FS            // the disk, for reading
	memory *vfs.MemFS // the files created since the stop, by base name
	o      Options

	listing   atomic.Pointer[[]string] // the result of the last List
	created   atomic.Uint64            // see Created
	lostLog   atomic.Bool              // see TakeLostLog
	scheduler pebble.CompactionScheduler
	paused    atomic.Bool // a compaction has lacked room a short while ago

	stopOnce sync.Once
	stopped  chan struct{}
	cause    error // set before stopped is closed
}

// An Injector lets a test fail a call. It is asked about each listing, and before each operation that would change the disk.
type Injector func(op, path string) error

// Options of a file system. The zero value works.
type Options struct {
	// Hidden names the files of the folder that Pebble must not find. Default: none.
	Hidden []string
	// Room is asked before a compaction writes a table; an error postpones the compaction. Default: there is room.
	Room func() error
	// Watch times each change of the disk. Default: none.
	Watch *stall.Watch
	// NoSync skips all syncs, for a database that need not survive a power loss.
	NoSync bool
	// Inject is for tests.
	Inject Injector
}

// New returns a file system that writes to the disk.
func New(o Options) *FS {
	f := &FS{FS: vfs.Default, memory: vfs.NewMem(), o: o, stopped: make(chan struct{})}
	f.scheduler = newScheduler(f)
	return f
}

// Created counts the logs, manifests and other files besides tables that Pebble has created.
func (f *FS) Created() uint64 { return f.created.Load() }

// TakeLostLog reports whether Pebble has synced a log that another program has deleted, since the last call.
func (f *FS) TakeLostLog() bool { return f.lostLog.Swap(false) }

// Stop ends all writing to the disk. Only the first cause is kept.
func (f *FS) Stop(cause error) {
	f.stopOnce.Do(func() {
		f.cause = cause
		close(f.stopped)
	})
}

// Stopped returns a channel that is closed by Stop.
func (f *FS) Stopped() <-chan struct{} { return f.stopped }

// Err returns the cause of the stop. While it is nil, every call that has returned has reached the disk.
func (f *FS) Err() error {
	select {
	case <-f.stopped:
		return f.cause
	default:
		return nil
	}
}

// change runs an operation that changes the disk, unless the file system has stopped. A failure stops it.
func (f *FS) change(op, path string, run func() error) error {
	end := f.o.Watch.Begin(path)
	defer end()

	err := f.Err()
	if err == nil && f.o.Inject != nil {
		err = f.o.Inject(op, path)
	}
	if err == nil {
		err = run()
	}
	if err != nil {
		f.Stop(err)
	}
	return err
}

// Create implements vfs.FS.
func (f *FS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if category == compactionCategory {
		if err := f.admitTable(); err != nil {
			return nil, err
		}
	}
	return f.openForWriting(name, os.O_TRUNC, category)
}

// ReuseForWrite implements vfs.FS. Pebble overwrites an old log, because syncing a file that does not grow is faster.
func (f *FS) ReuseForWrite(oldName, newName string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if err := f.Rename(oldName, newName); err != nil {
		return nil, err
	}
	return f.openForWriting(newName, 0, category)
}

func (f *FS) openForWriting(name string, flag int, category vfs.DiskWriteCategory) (vfs.File, error) {
	var opened *os.File
	err := f.change("create", name, func() (err error) {
		opened, err = os.OpenFile(name, os.O_WRONLY|os.O_CREATE|flag, 0o600)
		return err
	})
	if err != nil {
		return f.memory.Create(filepath.Base(name), category)
	}
	if filepath.Ext(name) != tableExt {
		f.created.Add(1)
	}
	return &file{File: vfs.NewMemFile(nil), fs: f, path: name, disk: opened}, nil
}

// Open implements vfs.FS.
func (f *FS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	if f.inMemory(name) {
		return f.memory.Open(filepath.Base(name))
	}
	return f.FS.Open(name, opts...)
}

// Stat implements vfs.FS.
func (f *FS) Stat(name string) (vfs.FileInfo, error) {
	if f.inMemory(name) {
		return f.memory.Stat(filepath.Base(name))
	}
	return f.FS.Stat(name)
}

func (f *FS) inMemory(name string) bool {
	_, err := f.memory.Stat(filepath.Base(name))
	return err == nil && filepath.Ext(name) == tableExt // Pebble reads back nothing else
}

// List implements vfs.FS. Pebble lists its folder again at the end of Open, when a compaction may be running, and would
// close its caches under that one. So only the first listing can fail. The stop makes an outdated one harmless.
func (f *FS) List(dir string) ([]string, error) {
	names, err := f.FS.List(dir)
	if err == nil && f.o.Inject != nil {
		err = f.o.Inject("list", dir)
	}
	if err == nil {
		names = slices.DeleteFunc(names, func(name string) bool { return slices.Contains(f.o.Hidden, name) })
		f.listing.Store(new(slices.Clone(names)))
		return names, nil
	}
	f.Stop(err)
	if earlier := f.listing.Load(); earlier != nil {
		return slices.Clone(*earlier), nil
	}
	return nil, err
}

// OpenDir implements vfs.FS.
func (f *FS) OpenDir(name string) (vfs.File, error) {
	return folder{File: vfs.NewMemFile(nil), fs: f, path: name}, nil
}

// Rename implements vfs.FS.
func (f *FS) Rename(oldName, newName string) error {
	if f.change("rename", oldName, func() error { return outfile.Rename(oldName, newName) }) != nil {
		_ = f.memory.Rename(filepath.Base(oldName), filepath.Base(newName)) // a file on the disk keeps its name
	}
	return nil
}

// Remove implements vfs.FS.
func (f *FS) Remove(name string) error {
	remove := func() error {
		if err := outfile.Remove(name); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	if f.change("remove", name, remove) != nil {
		_ = f.memory.Remove(filepath.Base(name)) // a file on the disk stays
	}
	return nil
}

// MkdirAll implements vfs.FS.
func (f *FS) MkdirAll(dir string, _ os.FileMode) error {
	_ = f.change("mkdir", dir, func() error { return os.MkdirAll(dir, 0o700) })
	return nil
}

// Lock implements vfs.FS, and locks nothing.
func (f *FS) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }

// Link implements vfs.FS. Only checkpoints and ingestion need it.
func (f *FS) Link(string, string) error { return errors.ErrUnsupported }

// RemoveAll implements vfs.FS. Only checkpoints need it.
func (f *FS) RemoveAll(string) error { return errors.ErrUnsupported }

// OpenReadWrite implements vfs.FS. Only remote storage needs it.
func (f *FS) OpenReadWrite(string, vfs.DiskWriteCategory, ...vfs.OpenOption) (vfs.File, error) {
	return nil, errors.ErrUnsupported
}

// folder is an open directory, which Pebble only syncs and closes.
type folder struct {
	vfs.File
	fs   *FS
	path string
}

func (d folder) Sync() error {
	if !d.fs.o.NoSync {
		_ = d.fs.change("sync", d.path, func() error { return outfile.SyncDir(d.path) })
	}
	return nil
}

func (folder) Close() error { return nil }
