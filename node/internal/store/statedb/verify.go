package statedb

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// eagerSizeMax is the size in bytes up to which Open verifies all tables, which takes about two milliseconds. Damage is
// then refused before anything is written.
const eagerSizeMax = 4 << 20

// tables returns the tables that are in use.
func (in *instance) tables() ([]pebble.SSTableInfo, error) {
	levels, err := in.pebble.SSTables()
	return slices.Concat(levels...), err
}

func (in *instance) verifyIfSmall() error {
	tables, err := in.tables()
	if err != nil {
		return err
	}
	var size uint64
	for _, t := range tables {
		size += t.Size
	}
	if size > eagerSizeMax {
		return nil
	}
	return in.verifyTables()
}

// verifyTables reads all tables from their files, past the cache.
func (in *instance) verifyTables() error {
	tables, err := in.tables()
	if err != nil {
		return err
	}
	for _, t := range tables {
		path := filepath.Join(in.dir, t.BackingSSTNum.String()+tableExt)
		err := in.verifyTable(path)
		if err == nil {
			continue
		}
		if errors.Is(err, fs.ErrNotExist) && in.replaced(t) {
			continue
		}
		return fmt.Errorf("check table %s: %w", path, explainOpen(err))
	}
	return nil
}

// replaced reports whether a compaction has taken a table out of use.
func (in *instance) replaced(table pebble.SSTableInfo) bool {
	tables, err := in.tables()
	return err == nil && !slices.ContainsFunc(tables, func(t pebble.SSTableInfo) bool { return t.FileNum == table.FileNum })
}

func (in *instance) verifyTable(path string) error {
	f, err := in.fs.Open(path)
	if err != nil {
		return err
	}
	return readTable(in.options, f, (*sstable.Reader).ValidateBlockChecksums)
}

// readTable calls read with a reader of a table, and closes its file.
func readTable(o *pebble.Options, f vfs.File, read func(*sstable.Reader) error) error {
	readable, err := sstable.NewSimpleReadable(f)
	if err != nil {
		return errors.Join(err, f.Close())
	}
	r, err := sstable.NewReader(context.Background(), readable, o.MakeReaderOptions())
	if err != nil {
		return errors.Join(err, readable.Close())
	}
	return errors.Join(read(r), r.Close())
}
