package repo

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/p2pnode/p2pnode/node/internal/store/statedb"
)

// A layout is the format of a state's folder, as its file names show it.
type layout int

const (
	layoutEmpty     layout = iota // no database, or no folder
	layoutBadger                  // a state from before format 3
	layoutMigrating               // a state of format 3 in MigratedFolder, and leftovers beside it
	layoutCurrent                 // a state of format 3
)

// readLayout looks at the names of a folder's files, so a damaged database has a layout too.
func readLayout(dir string) (layout, error) {
	entries, err := os.ReadDir(dir)
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return layoutEmpty, fmt.Errorf("open state: %w", err)
	case slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == MigratedFolder }):
		return layoutMigrating, nil
	case slices.ContainsFunc(entries, isUsedBadgerFile):
		return layoutBadger, nil
	case slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return statedb.IsOwnFile(e.Name()) }):
		return layoutCurrent, nil
	}
	return layoutEmpty, nil
}

// database returns the folder that has the database of a state in dir.
func (l layout) database(dir string) string {
	if l == layoutMigrating {
		return filepath.Join(dir, MigratedFolder)
	}
	return dir
}

// isBadgerFile reports whether only badger gives a file this name. Its tables are named like Pebble's.
func isBadgerFile(name string) bool {
	return slices.Contains([]string{"MANIFEST", "KEYREGISTRY", "DISCARD"}, name) ||
		slices.Contains([]string{".mem", ".vlog"}, filepath.Ext(name))
}

// isUsedBadgerFile is isBadgerFile, but an empty file counts for nothing.
func isUsedBadgerFile(e fs.DirEntry) bool {
	if !isBadgerFile(e.Name()) {
		return false
	}
	info, err := e.Info()
	return err != nil || info.Size() > 0
}

// CheckState returns statedb.ErrDamaged if dir holds no state of any format, not even a damaged one.
func CheckState(dir string) error {
	l, err := readLayout(dir)
	if err == nil && l == layoutEmpty {
		return fmt.Errorf("state database is missing: %w", statedb.ErrDamaged)
	}
	return err
}
