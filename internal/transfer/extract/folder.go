package extract

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/unixfs"
)

// folder is an open folder. It is its own os.Root, so no name or link leads out of it.
type folder struct {
	*os.Root
	file   *os.File
	info   fs.FileInfo
	prefix string // of its entries' paths below the cursor's top: "" or "a/b/"
	abs    string
}

// place is a name in a folder.
type place struct {
	*folder
	name string
}

func (p place) lstat() (fs.FileInfo, error) { return p.Lstat(p.name) }
func (p place) read() (*os.File, error)     { return p.OpenFile(p.name, os.O_RDONLY|readFlags, 0) }
func (p place) path() string                { return filepath.Join(p.abs, p.name) }

// A cursor keeps the folders above the latest path open, so that a depth-first pass opens each folder once. It enters
// no link. A place is valid until the cursor leaves its folder.
type cursor struct{ stack []*folder }

func (c *cursor) top() *folder { return c.stack[0] }

func (c *cursor) start(dir string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	return c.push(&folder{Root: root, abs: dir})
}

func (c *cursor) push(f *folder) (err error) {
	c.stack = append(c.stack, f)
	if f.file, err = f.Open("."); err == nil {
		f.info, err = f.file.Stat()
	}
	if err != nil {
		c.pop()
	}
	return err
}

func (c *cursor) pop() {
	f := c.stack[len(c.stack)-1]
	c.stack = c.stack[:len(c.stack)-1]
	f.file.Close()
	f.Close()
}

func (c *cursor) close() {
	for len(c.stack) > 0 {
		c.pop()
	}
}

// seek returns the place of a path. After an error, the place's folder is the nearest one that exists.
func (c *cursor) seek(at string) (place, error) {
	prefix, name := path.Split(at)
	for {
		// Close the folders that are not above the path, and then open the missing ones, one in each turn.
		f := c.stack[len(c.stack)-1]
		rest, below := strings.CutPrefix(prefix, f.prefix)
		if !below {
			c.pop()
			continue
		}
		if rest == "" {
			return place{f, name}, nil
		}

		next, _, _ := strings.Cut(rest, "/")
		if info, err := f.Lstat(next); err != nil || !info.IsDir() {
			return place{folder: f}, cmp.Or[error](err, &fs.PathError{Op: "open", Path: next, Err: fs.ErrNotExist})
		}
		root, err := f.OpenRoot(next)
		if err == nil {
			err = c.push(&folder{Root: root, prefix: f.prefix + next + "/", abs: filepath.Join(f.abs, next)})
		}
		if err != nil {
			return place{folder: f}, err
		}
	}
}

// place is seek, but makes the missing folders, with a private mode. The error matches fs.ErrExist if a file is in the
// way.
func (c *cursor) place(at string) (place, error) {
	p, err := c.seek(at)
	for left := strings.Count(at, "/"); left > 0 && errors.Is(err, fs.ErrNotExist); left-- {
		next, _, _ := strings.Cut(at[len(p.prefix):], "/")
		if err = p.Mkdir(next, 0o700); err == nil {
			p, err = c.seek(at)
		}
	}
	return p, err
}

// find is seek, with the attributes of the file there.
func (c *cursor) find(at string) (p place, info fs.FileInfo, err error) {
	if p, err = c.seek(at); err == nil {
		info, err = p.lstat()
	}
	return p, info, err
}

// fillMode is the mode of a new folder until it is complete: no more open to others than its entry says.
func fillMode(e *assemble.Entry) fs.FileMode { return cmp.Or(e.Mode, fs.ModePerm) | 0o700 }

// mayReopen reports whether a folder is read-only as its entry asks, and so probably not by the user's choice.
func mayReopen(info fs.FileInfo, e *assemble.Entry) bool {
	return e.Type == unixfs.TypeDir && e.Mode != 0 && (e.Mode|info.Mode())&0o200 == 0 && isOwn(info)
}

// reopen makes a folder writable until finishFolder, if mayReopen allows it, and reports whether it did.
func (f *folder) reopen(e *assemble.Entry) bool {
	return mayReopen(f.info, e) && f.Chmod(".", f.info.Mode()|0o200) == nil
}

// finishFolder gives a folder the time of its entry. With narrow, it takes back the permissions that the owner needed
// to fill it. A file system may lack both.
func finishFolder(f *folder, e *assemble.Entry, narrow bool) error {
	err := setTime(place{f, "."}, e)
	if extra := 0o700 &^ e.Mode; err == nil && narrow && e.Mode != 0 && extra != 0 {
		err = f.Chmod(".", f.info.Mode()&^extra)
	}
	if outfile.Unsupported(err) {
		return nil
	}
	return err
}
