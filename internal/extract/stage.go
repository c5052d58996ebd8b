package extract

import (
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/p2pnode/p2pnode/internal/assemble"
	"github.com/p2pnode/p2pnode/internal/outfile"
)

// madeMarker is a file in the stage which says that the get has created the folder around it.
const madeMarker = "new-folder"

// A stage is the folder in which files are assembled. It is inside the target, or next to a single file, so a rename
// completes them. Its name and those of its files follow from the download, so a repeated get finds them.
type stage struct {
	top     *os.Root // the folder that holds it
	name    string
	path    string   // absolute
	root    *os.Root // the stage itself
	lock    *os.File
	resumed bool // an earlier get has made it
}

// openStage makes or resumes the stage of key in top, whose absolute path is dir.
func openStage(top *os.Root, dir, key string) (_ *stage, err error) {
	s := &stage{top: top, name: outfile.StageName(key)}
	s.path = filepath.Join(dir, s.name)
	err = top.Mkdir(s.name, 0o700)
	if s.resumed = errors.Is(err, fs.ErrExist); err == nil || s.resumed {
		err = s.open()
	}
	if err != nil {
		s.close()
		return nil, fmt.Errorf("%w: %w", assemble.ErrUnsuitable, err)
	}
	return s, nil
}

func (s *stage) open() (err error) {
	if s.root, err = s.top.OpenRoot(s.name); err != nil {
		return err
	}
	if s.lock, err = s.root.Open("."); err != nil {
		return err
	}
	if isHeld(s.lock) {
		return fmt.Errorf("another get uses %s", s.path)
	}
	if s.resumed && !s.isMine() {
		return fmt.Errorf("%s is not a folder of this user", s.path)
	}
	return nil
}

// isMine reports whether the stage is a real folder with the owner that this process gives to new files, which on a
// stick or a network share need not be its user. In a folder like /tmp, another user may have taken the name.
func (s *stage) isMine() bool {
	named, err := s.top.Lstat(s.name)
	if opened, _ := s.lock.Stat(); err != nil || opened == nil || !os.SameFile(named, opened) {
		return false
	}
	name := rand.Text()
	f, err := s.root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return false
	}
	defer s.root.Remove(name)
	defer f.Close()
	made, err := f.Stat()
	return err == nil && sameOwner(named, made)
}

// partOf returns the name of an entry's file in the stage.
func partOf(e assemble.Entry) string {
	sum := sha256.Sum256(e.Path)
	return fmt.Sprintf("%x", sum[:16])
}

// part opens the file of an entry. It has every permission that the umask allows, for its commit to narrow.
func (s *stage) part(e assemble.Entry) (assemble.Offer, error) {
	name := partOf(e)
	f, err := s.root.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o777)
	if errors.Is(err, fs.ErrPermission) && s.root.Remove(name) == nil { // an interrupted commit has made it read-only
		f, err = s.root.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o777)
	}
	return assemble.Offer{ID: e.ID, Path: []byte(filepath.Join(s.path, name)), File: f}, err
}

// sizeOf returns the size of the file that an earlier get has left for an entry.
func (s *stage) sizeOf(e assemble.Entry) int64 {
	if !s.resumed {
		return 0
	}
	info, err := s.root.Lstat(partOf(e))
	if err != nil {
		return 0
	}
	return min(info.Size(), allocated(info))
}

// markMade records that the get has created the folder around the stage, and reports whether an earlier run had.
func (s *stage) markMade(made bool) bool {
	if made {
		_ = s.root.WriteFile(madeMarker, nil, 0o600) // without it, a resumed get leaves that folder's mode and time
	}
	_, err := s.root.Lstat(madeMarker)
	return err == nil
}

func (s *stage) close() {
	if s.lock != nil {
		s.lock.Close()
	}
	if s.root != nil {
		s.root.Close()
	}
}

func (s *stage) remove() error {
	s.close() // first, for Windows
	return s.top.RemoveAll(s.name)
}

// RemoveStage removes a folder of unfinished files that Options.Staging has named, unless a get uses it. An empty
// target that the get has created goes too.
func RemoveStage(path string) error {
	info, err := os.Lstat(path)
	if err != nil || !info.IsDir() || !outfile.IsStage(filepath.Base(path)) {
		return nil // it is gone
	}
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	held := isHeld(dir)
	if dir.Close(); held {
		return fmt.Errorf("remove %s: a running get uses it; stop that first", path)
	}
	_, notMade := os.Lstat(filepath.Join(path, madeMarker))
	if err = os.RemoveAll(path); err == nil && notMade == nil {
		_ = os.Remove(filepath.Dir(path)) // only if it is empty
	}
	return err
}
