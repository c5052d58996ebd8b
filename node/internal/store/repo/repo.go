// Package repo manages a node's folder: format version, lock, private key, and the state database, which holds
// everything that cannot be rebuilt from blocks.
//
// It neither opens the block store nor interprets the state's keys. Read repo.go first, then state.go, which makes a
// datastore of package statedb. state_layout.go finds the state among the files of several copies, migrate.go converts
// that of an earlier release, and folders.go guards the folders that may lie outside the repo.
//
// Invariant: one process at a time has a repo open, and a folder with a version file is complete.
package repo

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/gofrs/flock"
	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/p2pnode/p2pnode/internal/base/errno"
	"github.com/p2pnode/p2pnode/internal/fsio/dirlock"
	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
)

// Errors that callers branch on.
var (
	// ErrNoRepo means that the folder holds no repo.
	ErrNoRepo = repodir.ErrNoRepo
	// ErrVersion means a repo of a newer program.
	ErrVersion = errors.New("repo has a newer version")
	// ErrKubo means a folder that Kubo keeps its data in.
	ErrKubo = errors.New("the folder is a Kubo repo, which p2pnode cannot use")
	// ErrKeyMode means a private key that others can read.
	ErrKeyMode = errors.New("private key is readable by others")
)

// Repo is a folder that this process owns until Close.
type Repo struct {
	Key        crypto.PrivKey
	ReadOnly   bool // the file system takes no writes
	KeyWasOpen bool // the group of the key's file could read it until now
	Exposed    bool // other users can still read the key, or on Windows the folder

	dir         string
	lock        *flock.Flock
	folderLocks map[string]io.Closer // by the folder's name
	mixed       bool                 // see Mixed
	leftovers   bool                 // an earlier release may have left copies of the state
}

// Init makes a repo in dir if there is none, and reports whether it did.
func Init(dir string) (made bool, err error) {
	if err := Check(dir); err == nil {
		return false, nil
	} else if !errors.Is(err, ErrNoRepo) {
		return false, err
	}
	r, err := Open(dir)
	if err != nil {
		return false, err
	}
	return true, r.Close()
}

// Check reports whether dir holds a repo that this program can open: nil,
// ErrNoRepo, ErrVersion or ErrKubo. It takes no lock.
func Check(dir string) error {
	if isKubo(dir) {
		return fmt.Errorf("open %s: %w", dir, ErrKubo)
	}
	v, err := repodir.ReadVersion(dir)
	if err != nil {
		return err
	}
	format, _ := repodir.ReadFormat(dir) // the block store reports its file if that cannot be read
	v = max(v, format)
	if v > repodir.Format {
		return fmt.Errorf("open %s: version %d, this build supports up to %d: %w", dir, v, repodir.Format, ErrVersion)
	}
	return nil
}

// isKubo looks for files that every Kubo repo has, and no repo of this program.
func isKubo(dir string) bool {
	has := func(name string) bool {
		_, err := os.Lstat(filepath.Join(dir, name))
		return err == nil
	}
	return has("datastore_spec") || (has("config") && has("datastore"))
}

// checkFolder refuses a folder that cannot become a repo, or is one that this program
// cannot open. Nothing in it is changed.
func checkFolder(dir string) error {
	if err := Check(dir); err != nil && !errors.Is(err, ErrNoRepo) {
		return err
	}
	if _, err := readKey(filepath.Join(dir, "key")); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Open takes the lock of dir, making the repo first if there is none.
func Open(dir string) (_ *Repo, err error) {
	if err := checkFolder(dir); err != nil {
		return nil, err
	}

	r := &Repo{dir: dir}
	err = os.MkdirAll(dir, 0o700)
	if err == nil {
		RestrictFolder(dir)
		err = r.takeLock(os.O_CREATE | os.O_RDWR)
	}
	// A complete repo on a read-only file system is opened for reading.
	if errno.Is(err, errno.ReadOnly) && Check(dir) == nil {
		r.ReadOnly = true
		err = r.takeLock(os.O_RDONLY)
	}
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			r.Close()
		}
	}()

	if r.ReadOnly {
		err = r.lockFolders(dirlock.Shared)
	} else {
		err = r.takeOver()
	}
	if err != nil {
		return nil, err
	}

	if err := r.loadKey(); err != nil {
		return nil, err
	}

	// The version is written last: a folder that has it has everything.
	switch err := Check(dir); {
	case errors.Is(err, ErrNoRepo):
		if err := repodir.WriteFormat(dir); err != nil {
			return nil, fmt.Errorf("make repo: %w", err)
		}
	case err != nil:
		return nil, err
	}
	return r, nil
}

// takeOver makes the repo's folders this process's to write.
func (r *Repo) takeOver() error {
	if err := r.lockFolders(dirlock.Exclusive); err != nil {
		return err
	}
	if err := r.claimFolders(); err != nil {
		return err
	}
	if err := checkBadgerLogs(StateDir(r.dir)); err != nil {
		return err
	}
	return r.leaveBackup()
}

// Close releases the repo. The lock file stays, empty: removing it would let two processes lock two files
// of one name.
func (r *Repo) Close() error {
	if !r.ReadOnly && r.lock.Locked() {
		_ = os.Truncate(r.lock.Path(), 0)
		chownToOwner(r.dir)
	}
	r.unlockFolders()
	return r.lock.Unlock()
}
