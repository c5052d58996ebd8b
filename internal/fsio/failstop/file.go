package failstop

import (
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

const (
	tableExt = ".sst"
	logExt   = ".log"
)

// file is a file on disk that Pebble writes from start to end.
type file struct {
	vfs.File // an empty one in memory, for the calls that only feed metrics or give hints
	fs       *FS
	path     string
	disk     *os.File
}

// change is FS.change with the error that Pebble gets to see. It reads its tables back, so it must learn that one is
// incomplete; it then writes the table again, into memory. It never reads back a log or a manifest while it is open.
func (f *file) change(op string, run func() error) error {
	err := f.fs.change(op, f.path, run)
	if filepath.Ext(f.path) != tableExt {
		return nil
	}
	return err
}

func (f *file) Write(p []byte) (int, error) {
	err := f.change("write", func() error {
		_, err := f.disk.Write(p)
		return err
	})
	if err != nil {
		return 0, err
	}
	return len(p), nil
}

func (f *file) Sync() error {
	if f.fs.o.NoSync {
		return nil
	}
	err := f.change("sync", func() error { return outfile.SyncData(f.disk) })
	if info, statErr := f.disk.Stat(); statErr == nil && outfile.Names(info) == 0 && filepath.Ext(f.path) == logExt {
		f.fs.lostLog.Store(true)
	}
	return err
}

func (f *file) SyncData() error { return f.Sync() }

func (f *file) Close() error {
	err := f.disk.Close()
	return f.change("close", func() error { return err })
}

// Fd hides the descriptor, so that Pebble does not write behind the file system's back.
func (f *file) Fd() uintptr { return vfs.InvalidFd }
