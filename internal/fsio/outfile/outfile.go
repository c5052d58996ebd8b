// Package outfile writes output files atomically.
//
// A new file appears complete or not at all, with the Protection of the file that it replaces. Targets
// that cannot be replaced are written in place: devices, pipes, mount points, and files in folders that allow no new
// entries. A symbolic link is followed if the user named it. The package is not meant for growing files such as logs
// and databases.
//
// Invariant: a target that is not a regular file is never replaced.
package outfile

import (
	"cmp"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/p2pnode/p2pnode/internal/base/errno"
)

const (
	// TempPrefix begins the names of files that are being written.
	TempPrefix = ".p2pnode-part-"
	// TempSuffixSize is the length of what follows it, in bytes.
	TempSuffixSize = 10
)

// Options say how a file is written. The zero value works.
type Options struct {
	// Mode is the permissions, before the umask. 0 means those of the replaced file, or NewMode.
	Mode fs.FileMode
	// NewMode is the permissions if no file is replaced, before the umask. 0 means 0o666.
	NewMode fs.FileMode
	// FolderOwner makes the folder's owner the owner of a new file that root writes, so that this user can use it.
	FolderOwner bool
}

// File is an output file that is being written. Commit gives it its name, and Close discards it unless it was
// committed.
type File struct {
	*os.File
	o    Options
	root *os.Root // the folder; nil if the file is written in place
	name string
	temp string      // the name until Commit
	old  fs.FileInfo // the regular file that is replaced; or nil
}

// Create starts writing the file at a path that a user has named. It follows links, and writes devices and pipes in
// place.
func Create(path string, o Options) (*File, error) {
	info, err := os.Stat(path)
	if err == nil && info.IsDir() {
		return nil, &fs.PathError{Op: "write", Path: path, Err: syscall.EISDIR}
	}
	if err == nil && !info.Mode().IsRegular() {
		return openInPlace(path, o)
	}

	// Write a temporary file beside the real target, so that Commit can rename it.
	real, err := Follow(path)
	if err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(filepath.Dir(real))
	if err != nil {
		return nil, err
	}
	f := &File{o: o, root: root, old: info, name: filepath.Base(real), temp: TempPrefix + rand.Text()[:TempSuffixSize]}
	// The owner may read and write until Commit, which sets the final permissions.
	if f.File, err = root.OpenFile(f.temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL|LargeFile, f.mode()|0o600); err == nil {
		if cmp.Or(o.Mode, o.NewMode, 0o666)&0o077 == 0 {
			Restrict(f.Name())
		}
		return f, nil
	}

	// The folder may allow no new file although the existing one is writable.
	root.Close()
	if info != nil && Refused(err) {
		return openInPlace(path, o)
	}
	return nil, err
}

// mode returns the file's final permissions, before the umask.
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

// openInPlace opens an existing target for writing, and truncates it.
func openInPlace(path string, o Options) (*File, error) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_TRUNC, 0)
	if err != nil {
		return nil, err
	}
	return &File{File: f, o: o}, nil
}

// Commit gives the file its name. When it returns without an error, the file survives a crash.
func (f *File) Commit() error {
	// Mode and content must be durable before the name is. A file written in place has its name already.
	info, err := f.Stat()
	if err == nil && f.root != nil {
		err = f.protect(info)
	}
	if err == nil && info.Mode().IsRegular() {
		err = Sync(f.File)
	}
	err = errors.Join(err, f.File.Close())
	if err != nil || f.root == nil {
		return err
	}

	// A target that cannot be replaced, such as a mount point, is overwritten. Close then removes the temporary file.
	err = replace(filepath.Join(f.root.Name(), f.name), func() error { return f.root.Rename(f.temp, f.name) })
	if f.old != nil && Refused(err) {
		return Overwrite(f.root, f.temp, f.root, f.name)
	} else if err != nil {
		return err
	}
	f.temp = ""

	// The rename is durable once the folder is synced.
	dir, err := f.root.Open(".")
	if err != nil {
		return err
	}
	return errors.Join(SyncFolder(dir), dir.Close())
}

// protect gives the temporary file, which info describes, its final permissions and the protection of the file that it
// replaces.
func (f *File) protect(info fs.FileInfo) error {
	p := ProtectionOf(filepath.Join(f.root.Name(), f.temp), info)
	if f.old != nil {
		p = ProtectionOf(filepath.Join(f.root.Name(), f.name), f.old)
	} else if dir, err := f.root.Stat("."); err == nil && f.o.FolderOwner && os.Geteuid() == 0 {
		p.uid, p.gid = idsOf(dir)
	}
	if f.old == nil || f.o.Mode != 0 {
		p.Mode = info.Mode().Perm() & f.mode() // info's mode has the umask applied
	}
	_, err := p.Apply(f.File)
	return err
}

// Overwrite copies a file into one that cannot be replaced; see Refused.
func Overwrite(fromDir *os.Root, fromName string, dir *os.Root, name string) error {
	from, err := fromDir.OpenFile(fromName, os.O_RDONLY|LargeFile, 0)
	if err != nil {
		return err
	}
	defer from.Close()
	to, err := dir.OpenFile(name, os.O_WRONLY|os.O_TRUNC|LargeFile, 0)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	return errors.Join(err, Sync(to), to.Close())
}

// Close discards the file unless it was committed, and releases its descriptors.
func (f *File) Close() error {
	err := f.File.Close()
	if errors.Is(err, os.ErrClosed) {
		err = nil
	}
	if f.temp != "" {
		err = errors.Join(err, Retry(func() error { return f.root.Remove(f.temp) }))
		f.temp = ""
	}
	if f.root != nil {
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

// IsTemp reports whether a name is one of those that files have while they are written.
func IsTemp(name string) bool {
	suffix, ok := strings.CutPrefix(name, TempPrefix)
	return ok && len(suffix) == TempSuffixSize && strings.Trim(suffix, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567") == ""
}

// Refused reports whether err means that a file cannot be created or replaced in its folder. Writing the file in place
// may still work.
func Refused(err error) bool {
	return errors.Is(err, fs.ErrPermission) || errno.Is(err, errno.ReadOnly) || errno.Is(err, errno.Busy)
}

// linksMax is how many links may lead to each other, as on Linux.
const linksMax = 40

// errLinks means links that lead in a circle.
var errLinks = errors.New("too many levels of symbolic links")

// Follow returns the path at the end of all links that path leads through, whether or not
// there is a file yet.
func Follow(path string) (string, error) {
	at := path
	for range linksMax {
		info, err := os.Lstat(at)
		notSymlink := err == nil && info.Mode()&fs.ModeSymlink == 0
		if errors.Is(err, fs.ErrNotExist) || notSymlink {
			return at, nil
		}
		if err != nil {
			return "", err
		}

		target, err := os.Readlink(at)
		if err != nil {
			return "", err
		}
		if !filepath.IsAbs(target) {
			// filepath.Join would resolve ".." lexically, which is wrong after a link.
			dir, _ := filepath.Split(at)
			target = dir + target
		}

		// Only the folder is resolved here, since the file may not exist. The next round looks at the name.
		dir, name := filepath.Split(target)
		if dir == "" {
			dir = "."
		}
		if dir, err = filepath.EvalSymlinks(dir); err != nil {
			return "", err
		}
		at = filepath.Join(dir, name)
	}
	return "", &fs.PathError{Op: "follow", Path: path, Err: errLinks}
}
