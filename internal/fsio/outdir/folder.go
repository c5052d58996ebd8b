// Package outdir writes below a folder whose names come from strangers. It holds folders open, and addresses each file
// as one name in one open folder, a [Place]. Read folder.go first, where a [Cursor] leads from a path to its place.
//
// Invariant: no name or symbolic link leads a cursor out of its top folder, even if another program changes the folders
// meanwhile.
package outdir

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
)

// A Folder is an open folder. It is its own os.Root, so no name or link leads out of it.
type Folder struct {
	*os.Root
	File   *os.File    // for syncs and system calls
	Info   fs.FileInfo // when it was opened
	Prefix string      // of its entries' paths below the cursor's top: "" or "a/b/"
	Abs    string      // its path
}

// At returns the place of a name in the folder.
func (f *Folder) At(name string) Place { return Place{f, name} }

// IsAt reports whether a path still leads to an open folder.
func (f *Folder) IsAt(path string) bool {
	info, err := os.Stat(path)
	return err == nil && os.SameFile(info, f.Info)
}

// A Cursor keeps the folders above the latest path open, so that a depth-first pass opens each folder once. It enters
// no link. A place is valid until the cursor leaves its folder.
type Cursor struct{ stack []*Folder }

// IsOpen reports whether the cursor has been started, and not closed since.
func (c *Cursor) IsOpen() bool { return len(c.stack) > 0 }

// Top returns the folder at which an open cursor has started.
func (c *Cursor) Top() *Folder { return c.stack[0] }

// Start opens the top folder.
func (c *Cursor) Start(dir string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	return c.push(&Folder{Root: root, Abs: dir})
}

func (c *Cursor) push(f *Folder) (err error) {
	c.stack = append(c.stack, f)
	if f.File, err = f.Open("."); err == nil {
		f.Info, err = f.File.Stat()
	}
	if err != nil {
		c.pop()
	}
	return err
}

func (c *Cursor) pop() {
	f := c.stack[len(c.stack)-1]
	c.stack = c.stack[:len(c.stack)-1]
	f.File.Close()
	f.Close()
}

// Close closes all folders. It may be repeated.
func (c *Cursor) Close() {
	for len(c.stack) > 0 {
		c.pop()
	}
}

// Seek returns the place of a path. After an error, the place's folder is the nearest one that exists.
func (c *Cursor) Seek(at string) (Place, error) {
	prefix, name := path.Split(at)
	for {
		// Close the folders that are not above the path, and then open the missing ones, one in each turn.
		f := c.stack[len(c.stack)-1]
		rest, below := strings.CutPrefix(prefix, f.Prefix)
		if !below {
			c.pop()
			continue
		}
		if rest == "" {
			return f.At(name), nil
		}

		next, _, _ := strings.Cut(rest, "/")
		if info, err := f.Lstat(next); err != nil || !info.IsDir() {
			return Place{Folder: f}, cmp.Or[error](err, &fs.PathError{Op: "open", Path: next, Err: fs.ErrNotExist})
		}
		root, err := f.OpenRoot(next)
		if err == nil {
			err = c.push(&Folder{Root: root, Prefix: f.Prefix + next + "/", Abs: filepath.Join(f.Abs, next)})
		}
		if err != nil {
			return Place{Folder: f}, err
		}
	}
}

// MakeWay is Seek, but makes the missing folders, with a private mode. The error matches fs.ErrExist if a file is in the
// way.
func (c *Cursor) MakeWay(at string) (Place, error) {
	p, err := c.Seek(at)
	for left := strings.Count(at, "/"); left > 0 && errors.Is(err, fs.ErrNotExist); left-- {
		next, _, _ := strings.Cut(at[len(p.Prefix):], "/")
		if err = p.Mkdir(next, 0o700); err == nil {
			p, err = c.Seek(at)
		}
	}
	return p, err
}

// Find is Seek, with the attributes of the file there.
func (c *Cursor) Find(at string) (p Place, info fs.FileInfo, err error) {
	if p, err = c.Seek(at); err == nil {
		info, err = p.Attrs()
	}
	return p, info, err
}
