package repo

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/gofrs/flock"

	"github.com/p2pnode/p2pnode/internal/fsio/dirlock"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
)

// A backup is a repo with these additional files, which package backup describes. They are removed when it is
// opened for writing.
const (
	BackupName    = "backup.json" // makes the folder a backup
	BackupOrigin  = "backup.origin"
	BackupReport  = "backup.report"
	BackupChecks  = "backup.checks"
	BackupSuspect = "backup.suspect"
	// The state of a backup is replaced as a whole: the new one is written beside it, then the two are renamed.
	NewState, OldState = "state.new", "state.old"
)

// MixedName marks a repo or backup whose segments are not all of its state's time, so that the state cannot know which
// of their blocks are private. A backup has it while a run is unfinished, and a repo after it was copied over another.
const MixedName = "backup.mixed"

// Mixed reports whether the repo has blocks of another time than its state.
func (r *Repo) Mixed() bool { return r.mixed || exists(filepath.Join(r.dir, MixedName)) }

// noteMixed makes Mixed true, durably, before the evidence is removed.
func (r *Repo) noteMixed() error {
	r.mixed = true
	return volume.WriteFile(filepath.Join(r.dir, MixedName), nil)
}

// ForgetMixed ends Mixed, once the node has durably hidden the doubtful blocks.
func (r *Repo) ForgetMixed() error {
	r.mixed = false
	return outfile.RemoveAll(filepath.Join(r.dir, MixedName))
}

// hasIndex reports whether dir has a block index. A backup has one only if it was copied over a repo.
func hasIndex(dir string) bool { return exists(filepath.Join(dir, indexFolder, badgerManifest)) }

// HasForeignIndex reports whether the block index is that of a repo over which a backup was copied.
func (r *Repo) HasForeignIndex() bool { return (IsBackup(r.dir) || r.WasBackup()) && hasIndex(r.dir) }

// SegmentsFolder is the path of the block files in a repo, with slashes.
const SegmentsFolder = "blocks/segments"

// IsBackup reports whether dir is a backup that was never opened for writing.
func IsBackup(dir string) bool { return exists(filepath.Join(dir, BackupName)) }

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// StateDir returns the folder of the state of the repo in dir. It is not the usual one in a backup that was killed
// between the two renames.
func StateDir(dir string) string {
	state, old := filepath.Join(dir, "state"), filepath.Join(dir, OldState)
	if !exists(state) && exists(old) {
		return old
	}
	return state
}

// SettleBackup ends an interrupted replacement of a backup's state, and removes half-written files. The caller
// holds the lock.
func SettleBackup(dir string) error {
	old, fresh := filepath.Join(dir, OldState), filepath.Join(dir, NewState)
	if StateDir(dir) == old {
		if err := outfile.Rename(old, filepath.Join(dir, "state")); err != nil {
			return err
		}
		if err := volume.SyncDir(dir); err != nil {
			return err
		}
	}
	const temp = outfile.TempPrefix + "*"
	for _, pattern := range []string{temp, "blocks/" + temp, SegmentsFolder + "/" + temp, SegmentsFolder + "/*.car.new"} {
		names, _ := fs.Glob(os.DirFS(dir), pattern)
		for _, name := range names {
			_ = outfile.Remove(filepath.Join(dir, name)) // it only costs space
		}
	}
	return errors.Join(outfile.RemoveAll(old), outfile.RemoveAll(fresh), outfile.RemoveAll(fresh+MarkSuffix))
}

// checkFinished refuses a backup whose first run never ended: it would pass for a repo without pins.
func checkFinished(dir string) error {
	if IsBackup(dir) && !(exists(StateDir(dir)) && exists(filepath.Join(dir, "version"))) {
		return fmt.Errorf("open backup %s: the backup was never finished (back up again, or salvage its blocks with p2pnode restore): %w", dir, fs.ErrNotExist)
	}
	return nil
}

// leaveBackup makes a repo of a backup that is about to be opened for writing: from then on the two differ.
func (r *Repo) leaveBackup() error {
	dir := r.dir
	if !IsBackup(dir) {
		return nil
	}
	if err := checkFinished(dir); err != nil {
		return err
	}
	err := SettleBackup(dir)
	if err == nil && hasIndex(dir) {
		err = r.noteMixed()
	}
	if err == nil {
		err = outfile.Rename(filepath.Join(dir, BackupName), filepath.Join(dir, backupLeft))
	}
	if err != nil {
		return fmt.Errorf("open backup %s: %w", dir, err)
	}
	for _, name := range []string{BackupOrigin, BackupReport, BackupChecks, BackupSuspect} {
		_ = outfile.Remove(filepath.Join(dir, name)) // without the list it means nothing
	}
	return nil
}

// backupLeft is the file that marks a repo from the moment it stops being a backup until ForgetBackup.
const backupLeft = "backup.left"

// WasBackup reports whether the repo was a backup, whose original may have gone on after it.
func (r *Repo) WasBackup() bool { return exists(filepath.Join(r.dir, backupLeft)) }

// ForgetBackup ends WasBackup, once the node has durably drawn its conclusions.
func (r *Repo) ForgetBackup() error { return outfile.Remove(filepath.Join(r.dir, backupLeft)) }

// Lock takes the lock of dir as Open does, and does nothing else.
func Lock(dir string) (*Repo, error) {
	r := &Repo{dir: dir}
	return r, r.takeLock(os.O_CREATE | os.O_RDWR)
}

// LockShared keeps writers out of dir, and lets other readers in. It changes no file, so a folder without
// a lock file stays unlocked.
func LockShared(dir string) (*Repo, error) {
	path := filepath.Join(dir, "lock")
	r := &Repo{dir: dir, ReadOnly: true, lock: flock.New(path, flock.SetFlag(os.O_RDONLY))}
	if free, err := r.lock.TryRLock(); err == nil && !free {
		return nil, &LockedError{Repo: dir, PID: readOwner(path)}
	}
	if err := r.lockFolders(dirlock.Shared); err != nil {
		return nil, errors.Join(err, r.Close())
	}
	r.mixed = r.HasForeignIndex()
	return r, nil
}

// OpenReadOnly opens an existing repo without changing it; a backup stays one. The key's mode is not checked:
// a disk that is only read may keep no modes, and cannot be tested for that.
func OpenReadOnly(dir string) (*Repo, error) {
	if err := checkFinished(dir); err != nil {
		return nil, err
	}
	if err := Check(dir); err != nil {
		return nil, err
	}
	r, err := LockShared(dir)
	if err != nil {
		return nil, err
	}
	if r.Key, err = parseKey(filepath.Join(dir, "key")); err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}
