package repo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/p2pnode/p2pnode/blockstore/disk/volume"
	"github.com/p2pnode/p2pnode/internal/fsio/markfile"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
)

// The migration to format 3 works inside the state's folder, which may be a mount point:
//
//  1. The old database is copied into a new one below scratchFolder, and the two are compared. Until here the repo is
//     unchanged, and earlier releases open it.
//  2. The repo is fenced, and the new database is renamed to MigratedFolder. From here on it is the state.
//  3. The old files are removed, and the new ones are linked into their place.
//  4. MigratedFolder is renamed to scratchFolder, which is removed.
//
// After a crash or an error, the next start repeats from step 3 if MigratedFolder exists, and otherwise from step 1.
const (
	scratchFolder = "scratch"
	// MigratedFolder lies in the state's folder, and holds the state while a migration is unfinished.
	MigratedFolder = "migrated"
)

// Migrate brings the repo to format 3, which earlier releases refuse. It must precede OpenState, with the block store
// open. After an error, ReadState still reads the state.
func (r *Repo) Migrate(ctx context.Context) error {
	if err := r.migrate(ctx, StateDir(r.dir)); err != nil {
		return fmt.Errorf("migrate %s to repo format %d: %w", r.dir, repodir.Format, err)
	}
	return nil
}

func (r *Repo) migrate(ctx context.Context, dir string) error {
	scratch, migrated := filepath.Join(dir, scratchFolder), filepath.Join(dir, MigratedFolder)
	if exists(scratch) {
		if err := outfile.RemoveAll(scratch); err != nil {
			return err
		}
	}
	l, layoutErr := readLayout(dir)
	marked, _, markErr := markfile.Read(dir + MarkSuffix)
	if err := errors.Join(layoutErr, markErr); err != nil {
		return err
	}
	switch {
	case l == layoutMigrating:
	case l == layoutBadger:
		if err := r.convert(ctx, dir, marked); err != nil {
			return errors.Join(err, outfile.RemoveAll(scratch))
		}
	case l == layoutEmpty && marked > 0:
		return nil // its disk is missing, so its format is unknown; OpenState says so
	default:
		return repodir.RequireFormat3(r.dir)
	}
	if err := install(dir); err != nil {
		return err
	}
	if err := rename(migrated, scratch); err != nil {
		return err
	}
	return outfile.RemoveAll(scratch)
}

// convert takes steps 1 and 2. The new database continues the old one's numbers, so one mark is true of both.
func (r *Repo) convert(ctx context.Context, dir string, marked uint64) error {
	scratch := filepath.Join(dir, scratchFolder)
	if err := os.Mkdir(scratch, 0o700); err != nil {
		return err
	}
	old, err := newState(openBadgerCopy(dir, scratch))
	if err != nil {
		return err
	}
	converted := filepath.Join(scratch, "state")
	if err := errors.Join(old.copyTo(ctx, converted, repodir.Format, max(marked, 1)), old.Close()); err != nil {
		return err
	}
	if err := repodir.RequireFormat3(r.dir); err != nil {
		return err
	}
	if err := rename(converted, filepath.Join(dir, MigratedFolder)); err != nil {
		return err
	}
	return outfile.RemoveAll(scratch)
}

// install takes step 3.
func install(dir string) error {
	// An earlier run may have failed to sync the rename that makes the old files dispensable.
	if err := volume.SyncDir(dir); err != nil {
		return err
	}
	old, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range old {
		if isBadgerFile(e.Name()) || e.Name() == "LOCK" || filepath.Ext(e.Name()) == ".sst" {
			if err := outfile.Remove(filepath.Join(dir, e.Name())); err != nil {
				return err
			}
		}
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
