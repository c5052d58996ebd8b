package badgerdb

import (
	"errors"
	"io/fs"
	"os"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// newSettler returns a settler, because msync leaves its data in the drive's cache.
func newSettler() *settler {
	return &settler{flush: func() error { return nil }, sync: syncFile}
}

// syncFile is F_FULLFSYNC, which empties the drive's cache.
func syncFile(name string) error {
	f, err := os.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // all of it is in a newer table
	}
	if err != nil {
		return err
	}
	return errors.Join(outfile.Sync(f), f.Close())
}
