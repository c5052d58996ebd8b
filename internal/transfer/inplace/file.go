package inplace

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/fsio/infile"
)

// Causes of a FileError, besides those of the system.
var (
	// ErrChanged means that a file no longer holds the bytes that were added.
	ErrChanged = errors.New("the file has changed")
	// ErrGone means that the path leads to no file.
	ErrGone = errors.New("the file was moved or deleted, or its disk is not mounted")
	// ErrReplaced means that the path leads to another file.
	ErrReplaced = errors.New("another file has taken its place")
)

// FileError reports a file whose blocks cannot be read. It matches block.ErrNotFound.
type FileError struct {
	Path  string
	Cause error
}

func (e *FileError) Error() string { return fmt.Sprintf("read in-place file %s: %v", e.Path, e.Cause) }

// Unwrap makes the error match block.ErrNotFound and dag.ErrInPlace too.
func (e *FileError) Unwrap() []error { return []error{block.ErrNotFound, dag.ErrInPlace, e.Cause} }

// NotFound lets the IPFS libraries recognise a missing block.
func (e *FileError) NotFound() bool { return true }

// File is a file that holds leaves. Its methods are safe for concurrent use.
type File struct {
	store *Store
	id    string
	key   [16]byte // of the checksums; no peer sees it, or one of them

	// store.mu guards the following fields.
	path   string
	stamp  stamp
	refs   map[string]*ref // the unsaved ones, by multihash
	saved  bool            // the state may have a record of the file
	logged error           // the cause that was logged last
}

// stamp identifies a file, and a version of it.
type stamp struct {
	Device  uint64 `json:"device"`
	Inode   uint64 `json:"inode"`
	Owner   uint32 `json:"owner"`
	Size    int64  `json:"size"`
	ModTime int64  `json:"mtime"` // Unix nanoseconds
	Version int64  `json:"ctime"` // see versionOf
}

func stampOf(info fs.FileInfo) stamp {
	s := identityOf(info)
	s.Size, s.ModTime, s.Version = info.Size(), info.ModTime().UnixNano(), versionOf(info)
	return s
}

// versionOf returns the file's change time, which no program can set back, as a positive number.
func versionOf(info fs.FileInfo) int64 { return max(1, infile.ChangeTime(info).UnixNano()) }

// names reports whether info is of the stamped file. A disk that is mounted again may have new device and inode
// numbers, so the owner's file of the same size and time counts too.
func (s stamp) names(info fs.FileInfo) bool {
	now := stampOf(info)
	sameInode := now.Device == s.Device && now.Inode == s.Inode
	sameSizeAndTime := now.Size == s.Size && now.ModTime == s.ModTime
	return info.Mode().IsRegular() && now.Owner == s.Owner && (sameInode || sameSizeAndTime)
}

// at returns the test for the files that may be read at path: the stamped one, or a replacement with the same owner and
// size. No symbolic link may lie on the way to a replacement. It could lead to a file that the client may not read, and
// the client could confirm a guess at that file's content by whether its chunks are served. For the same reason a stamp
// from a foreign state, which has no inode, accepts no replacement.
func (s stamp) at(path string) func(fs.FileInfo) bool {
	return func(info fs.FileInfo) bool {
		if s.names(info) {
			return true
		}
		return s.Inode != 0 && info.Mode().IsRegular() && identityOf(info).Owner == s.Owner && info.Size() == s.Size && liesAt(path, info)
	}
}

// Track starts a File for the regular file f, to which the absolute path must lead. The open file proves that the
// caller may read it; it is not kept.
func (s *Store) Track(f *os.File, path string) (*File, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	real, err := locate(path, info)
	if err != nil {
		return nil, fmt.Errorf("use %s in place: %w", path, err)
	}
	file := &File{store: s, id: newID(), path: real, stamp: stampOf(info)}
	rand.Read(file.key[:])
	return file, nil
}

// newID begins with the time, so that the records of files that are added and read together are neighbours in the state.
func newID() string { return formatID(time.Now().UnixNano(), rand.Text()[:idRandomSize]) }

// idRandomSize is the number of random characters that end an ID.
const idRandomSize = 10

func formatID(nanoseconds int64, random string) string {
	return fmt.Sprintf("%016X%s", uint64(nanoseconds), random)
}

// ErrUnreachable means that this process cannot open a file by the path that was given for it.
var ErrUnreachable = errors.New("the node cannot read that file at that path")

// locate returns path without symbolic links, if it leads to the file of info. All failures have one error, so that
// the caller learns nothing of a path that it may not read.
func locate(path string, info fs.FileInfo) (string, error) {
	if !info.Mode().IsRegular() {
		return "", errors.New("not a regular file")
	}
	real, err := filepath.EvalSymlinks(path)
	if err != nil || !filepath.IsAbs(path) {
		return "", ErrUnreachable
	}
	f, _, err := openIf(real, func(found fs.FileInfo) bool { return os.SameFile(found, info) })
	if err != nil {
		return "", ErrUnreachable
	}
	return real, f.Close()
}

// statIf returns the attributes of path, or ErrReplaced unless they are expected.
func statIf(path string, expected func(fs.FileInfo) bool) (fs.FileInfo, error) {
	info, err := os.Lstat(path)
	if err != nil {
		return nil, causeOf(err)
	}
	if !expected(info) {
		return nil, ErrReplaced
	}
	return info, nil
}

// openIf opens path if it is the expected file. It checks before, since opening a device may have effects, and
// after, since the path may have changed in between.
func openIf(path string, expected func(fs.FileInfo) bool) (*os.File, fs.FileInfo, error) {
	if _, err := statIf(path, expected); err != nil {
		return nil, nil, err
	}
	f, err := os.OpenFile(path, os.O_RDONLY|openFlags, 0)
	if err != nil {
		return nil, nil, causeOf(err)
	}
	info, err := f.Stat()
	if err == nil && !expected(info) {
		err = ErrReplaced
	}
	if err != nil {
		f.Close()
		return nil, nil, causeOf(err)
	}
	return f, info, nil
}

// causeOf strips the path from an error of package os.
func causeOf(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return ErrGone
	}
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e.Err
	}
	return err
}

// ReadAt reads from the file, unless it has changed since it was tracked. Unlike a leaf's, these bytes have no checksum.
func (f *File) ReadAt(p []byte, offset int64) (int, error) {
	path, stamp := f.place()
	file, _, err := openIf(path, func(info fs.FileInfo) bool { return info.Mode().IsRegular() && stampOf(info) == stamp })
	if err != nil {
		return 0, &FileError{Path: path, Cause: err}
	}
	defer file.Close()
	return file.ReadAt(p, offset)
}

// Path returns the file's absolute path.
func (f *File) Path() string {
	path, _ := f.place()
	return path
}

func (f *File) place() (string, stamp) {
	f.store.mu.RLock()
	defer f.store.mu.RUnlock()
	return f.path, f.stamp
}

// Move notes that the file is now at the absolute path, with the size and time that it has there. Saved references
// follow at the next Save.
func (f *File) Move(path string) error {
	_, was := f.place()
	real, err := filepath.EvalSymlinks(path)
	if err != nil || !filepath.IsAbs(path) {
		return fmt.Errorf("use %s in place: %w", path, ErrUnreachable)
	}
	info, err := statIf(real, was.names)
	if err != nil {
		return fmt.Errorf("use %s in place: %w", path, ErrUnreachable)
	}

	s := f.store
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(f.refs) > 0 {
		s.countFiles(f.path, -1)
		s.countFiles(real, 1)
	}
	f.path, f.stamp = real, stampOf(info)
	return nil
}

// fail returns the FileError for a cause. It logs the cause if the file is saved, unless it repeats the previous one.
func (f *File) fail(cause error) error {
	f.store.mu.Lock()
	path, fresh := f.path, f.saved && !errors.Is(cause, f.logged)
	f.logged = cause
	f.store.mu.Unlock()
	if fresh {
		f.store.o.Logger.Warn("an in-place file is no longer served; if you added it yourself, restore it or add it again", "path", path, "err", cause)
	}
	return &FileError{Path: path, Cause: cause}
}

// found notes that the file could be read, so that its next loss is logged too.
func (f *File) found() {
	f.store.mu.RLock()
	lost := f.logged == ErrGone || f.logged == ErrReplaced
	f.store.mu.RUnlock()
	if lost {
		f.store.mu.Lock()
		defer f.store.mu.Unlock()
		f.logged = nil
	}
}

// sum returns the GMAC of data, which costs a fraction of SHA-256. A CRC would miss every change to a page that carries
// its own CRC, as those of databases and disk images do. The constant nonce is safe because the sums stay secret.
func (f *File) sum(data []byte) (sum [16]byte, _ error) {
	aesKey, err := aes.NewCipher(f.key[:])
	if err != nil {
		return sum, err
	}
	gcm, err := cipher.NewGCM(aesKey)
	if err != nil {
		return sum, err
	}
	return [16]byte(gcm.Seal(nil, make([]byte, gcm.NonceSize()), nil, data)), nil
}
