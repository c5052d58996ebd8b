package repo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"

	"github.com/p2pnode/p2pnode/internal/fsio/markfile"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
	"github.com/p2pnode/p2pnode/node/internal/store/statedb"
)

// The migration to format 3 works inside the state's folder, which may be a mount point:
//
//  1. The old database is read into a new one below scratchFolder, and the two are compared. Until here the repo is
//     unchanged.
//  2. Files of an abandoned earlier migration are removed. The version file is raised, and the new database is renamed to
//     MigratedFolder. From here on it is the state.
//  3. The old files are removed, the new ones are linked into their place, and are compared there.
//  4. MigratedFolder is renamed to scratchFolder, which is removed.
//
// After a crash or an error, the next start repeats from step 3 if MigratedFolder exists, and otherwise from step 1.
const (
	scratchFolder = "scratch"
	// MigratedFolder lies in the state's folder, and holds the state while a migration is unfinished.
	MigratedFolder = "migrated"
)

// Migrate brings the repo to format 3. After an error, ReadState still reads the state.
func (r *Repo) Migrate(ctx context.Context) error {
	if err := r.migrate(ctx, StateDir(r.dir)); err != nil {
		return fmt.Errorf("migrate %s to repo format %d: %w", r.dir, repodir.Format, err)
	}
	return nil
}

// migrate takes the four steps that are listed above, or the last two if an earlier run has completed the others.
func (r *Repo) migrate(ctx context.Context, dir string) error {
	scratch, migrated := filepath.Join(dir, scratchFolder), filepath.Join(dir, MigratedFolder)
	if exists(scratch) {
		if err := outfile.RemoveAll(scratch); err != nil {
			return err
		}
	}

	l, layoutErr := readLayout(dir)
	mark, markErr := markfile.Read(dir + MarkSuffix)
	if err := errors.Join(layoutErr, markErr); err != nil {
		return err
	}
	switch {
	case l == layoutMigrating:
	case l == layoutBadger:
		if err := r.convert(ctx, dir, mark); err != nil {
			return errors.Join(err, outfile.RemoveAll(scratch))
		}
	case l == layoutEmpty && mark.Number > 0:
		return nil // its disk is missing, so its format is unknown; OpenState says so
	default:
		return repodir.RaiseFormat(r.dir)
	}

	if err := install(dir); err != nil {
		return err
	}
	if err := checkInstalled(dir); err != nil {
		return err
	}
	if err := rename(migrated, scratch); err != nil {
		return err
	}
	return outfile.RemoveAll(scratch)
}

// firstCommitAfter returns the number at which a migrated database starts. It continues the old one's numbers, so one
// mark is true of both.
func firstCommitAfter(mark markfile.Mark) uint64 { return max(mark.Number, 1) }

// convert takes steps 1 and 2.
func (r *Repo) convert(ctx context.Context, dir string, mark markfile.Mark) error {
	old, err := newState(readBadger(dir))
	if err != nil {
		return err
	}
	if err := checkRoomForCopy(old, dir); err != nil {
		return err
	}

	scratch := filepath.Join(dir, scratchFolder)
	if err := os.Mkdir(scratch, 0o700); err != nil {
		return err
	}
	converted := filepath.Join(scratch, "state")
	if err := old.copyTo(ctx, converted, firstCommitAfter(mark)); err != nil {
		return err
	}

	if err := r.removeAbandonedMigration(dir); err != nil {
		return err
	}
	if err := repodir.RaiseFormat(r.dir); err != nil {
		return err
	}
	if err := rename(converted, filepath.Join(dir, MigratedFolder)); err != nil {
		return err
	}
	return outfile.RemoveAll(scratch)
}

// checkRoomForCopy returns volume.ErrFull unless the entries of a state fit into dir once more. Finding that out by trying
// would fill the disk at each start.
func checkRoomForCopy(s *State, dir string) error {
	const entryOverhead = 16 // bytes in a table
	size := int64(0)
	err := s.db.Scan(nil, nil, func(key, value []byte) bool {
		size += int64(len(key) + len(value) + entryOverhead)
		return true
	})
	if err != nil {
		return err
	}
	return volume.CheckSpace(dir, size+statedb.SpaceReserve)
}

// removeAbandonedMigration removes the format 3 state over which an older repo was copied. Once the version is raised it would
// pass for the current one. Its tables cannot be told from badger's, and go with those.
func (r *Repo) removeAbandonedMigration(dir string) error {
	found, err := listContents(dir)
	if err != nil || !found.hasForeignDatabase(layoutBadger) {
		return err
	}
	if err := r.noteMixed(); err != nil {
		return err
	}
	return removeFrom(dir, func(name string) bool {
		return name == MigratedFolder || (statedb.IsFile(name) && filepath.Ext(name) != tableExt)
	})
}

// removeForeignDatabases removes the older state over which a repo of format 3 was copied.
func (r *Repo) removeForeignDatabases(dir string) error {
	found, err := listContents(dir)
	if err != nil || !found.hasForeignDatabase(layoutCurrent) {
		return err
	}
	if err := r.noteMixed(); err != nil {
		return err
	}
	return removeFrom(dir, func(name string) bool { return name == MigratedFolder || isBadgerFile(name) })
}

// removeFrom durably removes the files and folders in dir whose names match.
func removeFrom(dir string, matches func(name string) bool) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if !matches(e.Name()) {
			continue
		}
		if err := outfile.RemoveAll(filepath.Join(dir, e.Name())); err != nil {
			return err
		}
	}
	return volume.SyncDir(dir)
}

// install takes step 3.
func install(dir string) error {
	// An earlier run may have failed to sync the rename that makes the old files dispensable.
	if err := volume.SyncDir(dir); err != nil {
		return err
	}
	err := removeFrom(dir, func(name string) bool {
		isStaleLock := name == badgerLock && runtime.GOOS != "windows" // there it is the repo's own, or gone
		return isBadgerFile(name) || statedb.IsFile(name) || isStaleLock
	})
	if err != nil {
		return err
	}

	migrated := filepath.Join(dir, MigratedFolder)
	files, err := os.ReadDir(migrated)
	if err != nil {
		return err
	}
	for _, e := range files {
		if err := linkOrCopy(filepath.Join(migrated, e.Name()), filepath.Join(dir, e.Name())); err != nil {
			return err
		}
	}
	return volume.SyncDir(dir)
}

// checkInstalled compares the state at its final place with the one in MigratedFolder.
func checkInstalled(dir string) error {
	open := func(folder string) (*statedb.DB, error) {
		return statedb.Open(statedb.Options{Dir: folder, Mark: dir + MarkSuffix, ReadOnly: true})
	}
	migrated, err := open(filepath.Join(dir, MigratedFolder))
	if err != nil {
		return err
	}
	want, err := digestOf(migrated)
	if err != nil {
		return err
	}

	installed, err := open(dir)
	if err != nil {
		return err
	}
	return checkCopy(installed, dir, want)
}

// linkOrCopy gives a file a second name, or makes a synced copy where the file system has no links.
func linkOrCopy(from, to string) error {
	if err := outfile.RemoveAll(to); err != nil {
		return err
	}
	if os.Link(from, to) == nil {
		return nil
	}
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, outfile.Sync(out), out.Close())
}

// rename renames durably, within the folder of to.
func rename(from, to string) error {
	if err := outfile.Rename(from, to); err != nil {
		return err
	}
	return volume.SyncDir(filepath.Dir(to))
}
