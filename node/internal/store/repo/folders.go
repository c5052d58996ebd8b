package repo

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/internal/fsio/dirlock"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
)

// A folder is one of a repo's folders that may be a link or a mount point. A copy of the repo has the same links, and two
// containers can mount one volume, so the repo's lock does not cover it.
type folder struct {
	name string // relative to the repo, with slashes
	// rebuilt folders check their own content, so repos may take turns in one.
	rebuilt bool
}

const indexFolder = "blocks/index"

func folders() []folder {
	return []folder{
		{name: "state"},
		{name: "blocks"},
		{name: SegmentsFolder},
		{name: indexFolder},
		{name: "blocks/quarantine", rebuilt: true},
		{name: "derived", rebuilt: true},
	}
}

func (f folder) in(repo string) string { return filepath.Join(repo, filepath.FromSlash(f.name)) }

// ErrSharedFolder means that two repos lead to one folder.
var ErrSharedFolder = errors.New("two repos share one folder")

// lockFolders locks the folders that exist and are not locked yet.
func (r *Repo) lockFolders(mode dirlock.Mode) error {
	for _, f := range folders() {
		path := f.in(r.dir)
		if r.folderLocks[f.name] != nil || !exists(path) {
			continue
		}
		if runtime.GOOS == "windows" && !isLink(path) {
			continue // the lock would be a file that no program can copy
		}

		lock, err := dirlock.Lock(path, mode)
		if errors.Is(err, dirlock.ErrHeld) {
			return &LockedError{Repo: r.dir, Folder: resolve(path)}
		}
		if err != nil {
			return fmt.Errorf("lock folder: %w", err)
		}
		if r.folderLocks == nil {
			r.folderLocks = make(map[string]io.Closer)
		}
		r.folderLocks[f.name] = lock
	}
	return nil
}

// ReleaseIndex unlocks the block index, just before the block store opens it and takes the same lock.
func (r *Repo) ReleaseIndex() {
	if lock := r.folderLocks[indexFolder]; lock != nil && !r.ReadOnly {
		_ = lock.Close()
		r.folderLocks[indexFolder] = io.NopCloser(nil)
	}
}

// Settle locks the folders that the node has created since Open, and hands its new files to the repo's owner.
func (r *Repo) Settle() error {
	if r.ReadOnly {
		return nil
	}
	chownToOwner(r.dir)
	if r.folderLocks == nil {
		r.folderLocks = make(map[string]io.Closer)
	}
	if r.folderLocks[indexFolder] == nil {
		r.folderLocks[indexFolder] = io.NopCloser(nil) // the block store has it
	}
	return r.lockFolders(dirlock.Exclusive)
}

func (r *Repo) unlockFolders() {
	for _, lock := range r.folderLocks {
		_ = lock.Close() // nothing was written through it
	}
	r.folderLocks = nil
}

// claimFolders makes sure that no other repo uses a linked folder, even while that repo is stopped. The two would write
// pins whose blocks only one of them has, or collect each other's blocks. So a linked folder names its repo in a file,
// and passes to another only once that repo has moved or leads elsewhere.
func (r *Repo) claimFolders() error {
	self := resolve(r.dir)
	linked := slices.DeleteFunc(folders(), func(f folder) bool {
		return f.rebuilt || !isLink(f.in(self)) || !exists(f.in(self))
	})

	for _, f := range linked {
		if other, shared := f.otherUser(self); shared {
			const advice = "remove the repo that you no longer need, or replace its link by a copy of the folder; cp -aL and rsync -aL copy a repo with its linked folders"
			return fmt.Errorf("open %s: %w: %s leads to %s, which %s uses too (%s)", r.dir, ErrSharedFolder, f.name, resolve(f.in(self)), other, advice)
		}
	}

	for _, f := range linked {
		if f.claimant(self) != self {
			// A full disk must not keep the repo from opening.
			_ = outfile.Write(filepath.Join(f.in(self), repodir.ClaimName), []byte(self+"\n"), outfile.Options{NewMode: 0o600})
		}
	}
	return nil
}

// claimant returns the repo that a folder names, or "".
func (f folder) claimant(repo string) string {
	text, _ := os.ReadFile(filepath.Join(f.in(repo), repodir.ClaimName))
	return strings.TrimSuffix(string(text), "\n")
}

// otherUser returns another repo that leads to the same folder: the claimant, or one that the folder lies in.
func (f folder) otherUser(self string) (string, bool) {
	around := strings.TrimSuffix(resolve(f.in(self)), string(filepath.Separator)+filepath.FromSlash(f.name))
	for _, other := range []string{f.claimant(self), around} {
		if other != "" && !sameFile(other, self) && sameFile(f.in(other), f.in(self)) && repodir.Holds(other) {
			return other, true
		}
	}
	return "", false
}

func sameFile(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

// isLink reports whether path is a symbolic link or a junction.
func isLink(path string) bool {
	_, err := os.Readlink(path)
	return err == nil
}

// resolve returns an absolute path without links, as far as that is possible.
func resolve(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		path = abs
	}
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	return path
}
