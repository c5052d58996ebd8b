package repo

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/p2pnode/p2pnode/internal/fsio/markfile"
	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
	"github.com/p2pnode/p2pnode/node/internal/store/statedb"
)

// A layout says which database of a state's folder is the state.
type layout int

const (
	layoutEmpty     layout = iota // no database, or no folder
	layoutBadger                  // a state from before format 3
	layoutMigrating               // a state of format 3 in MigratedFolder, and leftovers beside it
	layoutCurrent                 // a state of format 3
)

// contents says of which databases a folder has files. A damaged database counts too.
type contents struct {
	badger   bool
	migrated bool
	pebble   bool
}

func listContents(dir string) (contents, error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return contents{}, fmt.Errorf("open state: %w", err)
	}
	return contents{
		badger:   slices.ContainsFunc(entries, isUsedBadgerFile),
		migrated: slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == MigratedFolder }),
		pebble:   slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return statedb.IsOwnFile(e.Name()) }),
	}, nil
}

// readLayout finds the state in its folder.
//
// The names of files cannot decide that, because copying one repo over another leaves the databases of both. Only files
// with fixed names are always those of the copy's source. The mark is one, and its note names the engine. Earlier
// releases write no note, and for their repos the format decides.
func readLayout(dir string) (layout, error) {
	found, err := listContents(dir)
	switch {
	case err != nil:
		return layoutEmpty, err
	case found == contents{}:
		return layoutEmpty, nil
	case found == contents{badger: true}:
		return layoutBadger, nil
	case found == contents{pebble: true}:
		return layoutCurrent, nil
	}

	// The files leave room for doubt, so ask the mark's note.
	mark, err := markfile.Read(dir + MarkSuffix)
	if err != nil {
		return layoutEmpty, err
	}
	described, err := statedb.Describes(mark.Note, dir)
	if err != nil || described {
		return layoutCurrent, err
	}

	// The note does not describe this database, so the format decides.
	format, err := repodir.ReadFormat(filepath.Dir(dir))
	switch {
	case err != nil:
		return layoutEmpty, err
	case format < 3 && exists(filepath.Join(dir, badgerManifest)):
		return layoutBadger, nil
	case !found.migrated:
		return layoutCurrent, nil
	case !found.pebble:
		return layoutMigrating, nil
	}
	return readMigrated(dir, mark)
}

// readMigrated tells a migration that has installed some files from the leftover of one in an older copy. Only the
// former continues the mark.
func readMigrated(dir string, mark markfile.Mark) (layout, error) {
	db, err := statedb.Open(statedb.Options{Dir: layoutMigrating.database(dir), Mark: dir + MarkSuffix, ReadOnly: true})
	if errors.Is(err, statedb.ErrDamaged) {
		return layoutCurrent, nil
	}
	if err != nil {
		return layoutEmpty, err
	}
	defer db.Close()

	if mark.Found && db.LastCommit() != firstCommitAfter(mark) {
		return layoutCurrent, nil
	}
	return layoutMigrating, nil
}

// database returns the folder that has the database of a state in dir.
func (l layout) database(dir string) string {
	if l == layoutMigrating {
		return filepath.Join(dir, MigratedFolder)
	}
	return dir
}

// hasForeignDatabase reports whether a folder has another database than its state, and no migration explains that.
func (c contents) hasForeignDatabase(l layout) bool {
	switch l {
	case layoutBadger:
		return c.pebble || c.migrated
	case layoutCurrent:
		return c.badger || c.migrated
	}
	return false
}

// Names of badger's files.
const (
	badgerManifest = "MANIFEST"
	badgerLock     = "LOCK"
	tableExt       = ".sst"
)

// isBadgerFile reports whether only badger gives a file this name. Its tables are named like Pebble's.
func isBadgerFile(name string) bool {
	return slices.Contains([]string{badgerManifest, "KEYREGISTRY", "DISCARD"}, name) ||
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
	found, err := listContents(dir)
	if err == nil && found == (contents{}) {
		return fmt.Errorf("state database is missing: %w", statedb.ErrDamaged)
	}
	return err
}

// HasSeveralStates reports whether dir holds databases of several copies of a repo, which a salvage may merge.
func HasSeveralStates(dir string) bool {
	found, _ := listContents(dir) // a salvage finds nothing either
	return (found.badger && found.pebble && !found.migrated) || statedb.IsMixed(dir) || checkBadgerLogs(dir) != nil
}

// checkBadgerLogs returns statedb.ErrMixed if a repo before format 3 that was closed in order lies over one that was
// killed. Badger would replay the latter's log, whose pins lack their blocks. The sign is a transaction beyond the mark,
// although the block store was closed. So this must precede opening that store.
func checkBadgerLogs(dir string) error {
	logs, _ := fs.Glob(os.DirFS(dir), "*.mem") // opening the state reports every other fault
	if len(logs) == 0 || !exists(filepath.Join(filepath.Dir(dir), "blocks", "clean")) {
		return nil
	}
	if l, _ := readLayout(dir); l != layoutBadger {
		return nil
	}

	mark, _ := markfile.Read(dir + MarkSuffix)
	files, err := readBadger(dir)
	if err == nil && mark.Found && files.Last() > mark.Number {
		return fmt.Errorf("open state %s: %w", dir, statedb.ErrMixed)
	}
	return nil
}
