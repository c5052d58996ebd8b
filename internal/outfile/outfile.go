// Package outfile writes output files atomically.
//
// A new file appears complete or not at all, with the permissions and owner of the file that it replaces. Targets
// that cannot be replaced are written in place: devices, pipes, mount points, and files in folders that allow no new
// entries. A symbolic link is followed if the user named it. The package is not meant for growing files such as logs
// and databases.
//
// Invariant: a target that is not a regular file is never replaced.
package outfile

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/p2pnode/p2pnode/internal/errno"
)

const (
	// TempPrefix begins the names of files that are being written.
	TempPrefix = ".p2pnode-part-"
	// tempSuffixSize is the length of what follows it, in bytes.
	tempSuffixSize = 10
)

// Options say how a file is written. The zero value works.
type Options struct {
	// Mode are the permissions, from which the umask takes. 0 means those of the file
	// that is replaced, or NewMode.
	Mode fs.FileMode
	// NewMode are the permissions where no file is replaced; 0 means 0o666. The umask
	// takes from them too.
	NewMode fs.FileMode
	// FolderOwner gives a new file that root writes to whom the folder belongs to: for
	// what others than root must be able to use.
	FolderOwner bool
	// ModTime is the time of modification; zero means now.
	ModTime time.Time
	// NoSync leaves it to the system when the file is on disk: for what can be had again.
	NoSync bool
	// NoFolderSync leaves SyncFolder to the caller, who writes many files there. Until then a crash may
	// undo the rename.
	NoFolderSync bool
	// Group, unless nil, syncs the file together with others.
	Group *Group
}

// File is a file on its way to its name. Commit puts it there, Close gives up what was
// not committed.
type File struct {
	*os.File
	o    Options
	root *os.Root // the folder
	mine bool     // Close closes root
	// adopted: the file is the caller's, and Close leaves it
	adopted bool
	name    string
	temp    string      // the name until Commit; "" if the file is written in place
	old     fs.FileInfo // the regular file that is replaced; or nil
	perm    fs.FileMode // see Perm
}

// Create begins the file at path, as a user has named it: links are followed, and devices
// and pipes written to.
func Create(path string, o Options) (*File, error) {
	info, err := os.Stat(path)
	if err == nil && info.IsDir() {
		return nil, &fs.PathError{Op: "write", Path: path, Err: syscall.EISDIR}
	}
	if err == nil && !info.Mode().IsRegular() {
		return openInPlace(path, o)
	}
	real, err := Follow(path)
	if err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(filepath.Dir(real))
	if err != nil {
		return nil, err
	}
	f, err := CreateIn(root, filepath.Base(real), o)
	if err != nil {
		root.Close()
		if info != nil && refused(err) {
			return openInPlace(path, o)
		}
		return nil, err
	}
	f.mine = true
	return f, nil
}

// CreateIn begins the file called name in root. It is for names of strangers: a link is
// replaced, and whatever else is no file refused. root must stay open until Close.
func CreateIn(root *os.Root, name string, o Options) (*File, error) {
	f := &File{o: o, root: root, name: name, temp: TempPrefix + rand.Text()[:tempSuffixSize]}
	err := f.findOld()
	if err != nil {
		return nil, err
	}
	// The owner may write until Commit, which takes away what is too much.
	if f.File, err = root.OpenFile(f.temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, f.mode()|0o600); err != nil {
		return nil, err
	}
	return f, nil
}

// findOld notes the file that is replaced.
func (f *File) findOld() error {
	old, err := f.root.Lstat(f.name)
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return err
	case err != nil || old.Mode().Type() == fs.ModeSymlink:
	case old.Mode().IsRegular():
		f.old = old
	default:
		return fmt.Errorf("write %s: the name exists and is not a regular file", f.name)
	}
	return nil
}

// mode is what the file gets, less the umask.
func (f *File) mode() fs.FileMode {
	switch {
	case f.o.Mode != 0:
		return f.o.Mode.Perm()
	case f.old != nil:
		return f.old.Mode().Perm()
	case f.o.NewMode != 0:
		return f.o.NewMode.Perm()
	}
	return 0o666
}

// openInPlace begins to write what is there already.
func openInPlace(path string, o Options) (*File, error) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_TRUNC, 0)
	if err != nil {
		return nil, err
	}
	return &File{File: f, o: o}, nil
}

// Folder is where the file is being written under another name; nil if it is written in
// place. Close closes it.
func (f *File) Folder() *os.Root {
	if f.InPlace() {
		return nil
	}
	return f.root
}

// InPlace tells whether the bytes go to what is there already, such as a pipe: they are
// written one after the other then.
func (f *File) InPlace() bool { return f.temp == "" }

// Written opens what was written, before Commit. The file must not be written in place.
func (f *File) Written() (*os.File, error) { return f.root.Open(f.temp) }

// Commit puts the file at its name. When it returns without an error, what was written
// outlives a crash, unless NoSync was set.
func (f *File) Commit() error {
	if f.InPlace() {
		return errors.Join(f.sync(), f.File.Close())
	}
	if err := f.settle(); err != nil {
		return err
	}
	if err := f.sync(); err != nil {
		return err
	}
	if !f.o.ModTime.IsZero() {
		if err := f.root.Chtimes(f.temp, f.o.ModTime, f.o.ModTime); err != nil && !Unsupported(err) {
			return err
		}
	}
	err := f.closeAndRename()
	switch {
	case f.old != nil && refused(err):
		return f.copyInPlace(err)
	case f.adopted && crossesMounts(err):
		return f.copyAcross()
	case err != nil || f.o.NoSync || f.o.NoFolderSync:
		return err
	}
	return SyncFolder(f.root, f.o.Group)
}

func (f *File) closeAndRename() error {
	if err := f.File.Close(); err != nil {
		return err
	}
	err := f.root.Rename(f.temp, f.name)
	if err == nil {
		f.temp = ""
	}
	return err
}

// settle gives the file its permissions, and the owner of the one that it replaces.
func (f *File) settle() error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	mode := info.Mode().Perm() & f.mode() // the umask has taken its part
	if f.old != nil && f.o.Mode == 0 {
		mode = f.old.Mode().Perm()
	}
	owned := f.old
	if owned == nil && f.o.FolderOwner {
		if owned, err = f.root.Stat("."); err != nil {
			return err
		}
	}
	if owned != nil {
		keepOwner(f.File, owned)
	}
	if f.perm = info.Mode().Perm(); mode == f.perm {
		return nil
	}
	if err := f.Chmod(mode); err != nil && !Unsupported(err) {
		return err
	}
	if info, err = f.Stat(); err == nil { // some file systems accept any mode, and keep none
		f.perm = info.Mode().Perm()
	}
	return err
}

// Perm returns the permissions that Commit has left the file with; 0 if it was written in place.
func (f *File) Perm() fs.FileMode { return f.perm }

// copyInPlace writes over a file that cannot be replaced, because it is mounted there or
// because its folder belongs to others; cause is why.
func (f *File) copyInPlace(cause error) error {
	from, err := f.root.Open(f.temp)
	if err != nil {
		return errors.Join(cause, err)
	}
	defer from.Close()
	to, err := f.root.OpenFile(f.name, os.O_WRONLY|os.O_TRUNC, 0)
	if err != nil {
		return errors.Join(cause, err)
	}
	if _, err := io.Copy(to, from); err != nil {
		return errors.Join(err, to.Close())
	}
	return errors.Join(to.Sync(), to.Close())
}

// sync does nothing for what is no file: there is no disk under it.
func (f *File) sync() error {
	if f.o.NoSync {
		return nil
	}
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return err
	}
	return f.o.Group.Sync(f.File)
}

// Close gives up what was not committed. After Commit it only frees what is held.
func (f *File) Close() error {
	err := f.File.Close()
	if errors.Is(err, os.ErrClosed) {
		err = nil
	}
	if f.temp != "" && !f.adopted {
		err = errors.Join(err, f.root.Remove(f.temp))
		f.temp = ""
	}
	if f.mine {
		f.mine = false
		err = errors.Join(err, f.root.Close())
	}
	return err
}

// Write writes data at path as Create and Commit do.
func Write(path string, data []byte, o Options) error {
	f, err := Create(path, o)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.Write(data); err != nil {
		return err
	}
	return f.Commit()
}

// IsTemp tells whether a name is one of those that files have while they are written.
func IsTemp(name string) bool {
	suffix, ok := strings.CutPrefix(name, TempPrefix)
	return ok && len(suffix) == tempSuffixSize && strings.Trim(suffix, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567") == ""
}

// refused tells whether a folder does not let a file be made or replaced, though the file
// itself may take what is written.
func refused(err error) bool {
	return errors.Is(err, fs.ErrPermission) || errno.Is(err, errno.ReadOnly) || errno.Is(err, errno.Busy)
}
