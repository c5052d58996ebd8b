package repo

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/internal/blockstore/index"
	"github.com/p2pnode/p2pnode/internal/fsio/dirlock"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
)

// Prefixes of temporary folders that may hold a state. A number follows.
const (
	scratchPrefix = "p2pnode-scratch-"
	// Earlier releases lock none of theirs.
	oldBackupPrefix  = "p2pnode-backup-"
	oldRestorePrefix = "p2pnode-restore-"
	oldCopyPrefix    = "p2pnode-" // of a badger database
)

// oldCopyIdleMin is how long an unfinished copy of an earlier release must lie unchanged before it counts as abandoned.
const oldCopyIdleMin = time.Minute

// BackupHistoryKey is where a state lists the IDs of its backup runs, oldest first.
const BackupHistoryKey = "/backups"

// A Scratch is a temporary folder for a copy of a state. It is locked while it is in use, so that the next run can tell
// one that a kill has left, and remove it.
type Scratch struct {
	Dir  string
	lock io.Closer
}

// NewScratch makes a temporary folder with need bytes of free space. It lies in the repo in dir, unless dir is "" or
// its disk is too full.
func NewScratch(dir string, need int64) (*Scratch, error) {
	const triesMax = 3 // another process may take a new folder for an abandoned one before it is locked
	for try := 1; ; try++ {
		path, err := makeScratch(dir, need)
		if err != nil {
			return nil, err
		}
		lock, err := dirlock.Lock(path, dirlock.Exclusive)
		if err == nil && exists(path) {
			return &Scratch{path, lock}, nil
		}
		if err == nil {
			err = errors.Join(fs.ErrNotExist, lock.Close())
		}
		_ = outfile.Remove(path)
		if try == triesMax {
			return nil, err
		}
	}
}

func makeScratch(dir string, need int64) (string, error) {
	const pattern = scratchPrefix + "*"
	switch {
	case dir == "":
		return volume.Scratch(pattern, need)
	case need == 0 || volume.CheckSpace(dir, need+index.SpaceMin) == nil:
		return os.MkdirTemp(dir, pattern)
	}
	return volume.ScratchWithSpare(pattern, need, dir)
}

// Remove removes the folder. If that fails, a later run does.
func (s *Scratch) Remove() {
	if runtime.GOOS == "windows" {
		_ = s.lock.Close() // there the lock is an open file in the folder
	} else {
		defer s.lock.Close()
	}
	_ = outfile.RemoveAll(s.Dir)
}

// removeOwnScratch removes the temporary folders that killed runs have left in the repo.
func (r *Repo) removeOwnScratch() {
	for _, path := range numbered(r.dir, scratchPrefix, oldBackupPrefix, oldRestorePrefix) {
		removeUnlocked(path)
	}
}

// RemoveCopies removes the copies of states that killed runs have left, in the repo and in the system's temporary
// folders. They would keep erased documents and old keys. It does nothing unless the state is a repo's.
func (s *State) RemoveCopies() {
	if s.repo == nil {
		return
	}
	s.repo.removeOwnScratch()

	for _, parent := range append(volume.ScratchParents(), s.repo.dir, filepath.Dir(resolve(s.repo.dir))) {
		for _, path := range numbered(parent, scratchPrefix, oldBackupPrefix, oldCopyPrefix) {
			abandoned := true
			switch name := filepath.Base(path); {
			case strings.HasPrefix(name, oldBackupPrefix):
				abandoned = s.isAbandonedBackup(path)
			case !strings.HasPrefix(name, scratchPrefix):
				abandoned = isAbandonedBadgerCopy(path)
			}
			if abandoned {
				removeUnlocked(path)
			}
		}
	}
}

// numbered returns the folders in parent whose names are one of the prefixes and a number.
func numbered(parent string, prefixes ...string) (paths []string) {
	f, err := os.Open(parent)
	if err != nil {
		return nil
	}
	defer f.Close()

	entries, _ := f.ReadDir(-1) // as far as they can be read
	for _, e := range entries {
		matches := slices.ContainsFunc(prefixes, func(prefix string) bool {
			number, found := strings.CutPrefix(e.Name(), prefix)
			if !found {
				return false
			}
			_, err := strconv.ParseUint(number, 10, 32)
			return err == nil
		})
		if matches && e.IsDir() {
			paths = append(paths, filepath.Join(parent, e.Name()))
		}
	}
	return paths
}

func removeUnlocked(path string) {
	lock, err := dirlock.Lock(path, dirlock.Exclusive)
	if err != nil {
		return
	}
	(&Scratch{path, lock}).Remove()
}

// isAbandonedBadgerCopy judges a folder in which an earlier release has copied a badger database. That release adds the
// mark last, and locks the folder only when badger opens it. So the lock tells a live copy from an abandoned one only
// once badger's lock file is there. A user's folder of such a name has other files.
func isAbandonedBadgerCopy(path string) bool {
	entries, err := os.ReadDir(path)
	if err != nil || len(entries) == 0 {
		return false
	}

	hasMark, wasOpened := false, false
	for _, e := range entries {
		switch name := e.Name(); {
		case filepath.Ext(name) == MarkSuffix:
			hasMark = true
		case name == badgerLock:
			wasOpened = true
		case !isBadgerFile(name) && filepath.Ext(name) != tableExt:
			return false
		}
	}
	return (hasMark && wasOpened) || isIdle(path)
}

// isAbandonedBackup judges the temporary folder of an earlier release's backup, which may be another repo's and still
// running. It is this repo's if this state knows the run, and then it has ended, since one process has the repo.
func (s *State) isAbandonedBackup(path string) bool {
	dir := filepath.Join(path, "state")
	if !exists(dir + MarkSuffix) {
		return exists(dir) && isIdle(dir)
	}
	copied, err := ReadState(dir)
	if err != nil {
		return false
	}
	defer copied.Close()

	ctx, key := context.Background(), ds.NewKey(BackupHistoryKey)
	theirs, _ := copied.Get(ctx, key) // without a history nothing is known
	ours, _ := s.Get(ctx, key)
	runs := strings.Fields(string(theirs))
	return len(runs) > 0 && slices.Contains(strings.Fields(string(ours)), runs[len(runs)-1])
}

func isIdle(dir string) bool {
	info, err := os.Stat(dir)
	return err == nil && time.Since(info.ModTime()) > oldCopyIdleMin
}
