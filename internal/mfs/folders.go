package mfs

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"
	"time"

	boxo "github.com/ipfs/boxo/mfs"
	"github.com/ipfs/go-cid"
	ipld "github.com/ipfs/go-ipld-format"
)

// editPath is edit for a change of one path, which it cleans.
func (f *FS) editPath(ctx context.Context, p string, c func(t *tree, p string) error) error {
	p, err := clean(p)
	if err != nil {
		return err
	}
	f.adoptRestored(ctx)
	return f.edit(ctx, func(_ context.Context, t *tree) error { return c(t, p) })
}

// folder returns the folder at a path.
func (t *tree) folder(p string) (*boxo.Directory, error) {
	entry, err := boxo.Lookup(t.Root, p)
	if err != nil {
		return nil, err
	}
	dir, ok := entry.(*boxo.Directory)
	if !ok {
		return nil, fmt.Errorf("%s is not a directory", p)
	}
	return dir, nil
}

// mkdir makes a folder. Without a format it gets that of the root, which is CIDv0 unless it came from another repo.
func (t *tree) mkdir(p string, parents bool, format cid.Builder) error {
	return boxo.Mkdir(t.Root, p, boxo.MkdirOpts{Mkparents: parents}, boxo.WithCidBuilder(format))
}

// Mkdir makes a folder. With parents it makes the missing ones above too, and accepts an existing folder. A nil format
// stands for the CID version and hash function of the root.
func (f *FS) Mkdir(ctx context.Context, p string, parents bool, format cid.Builder) error {
	return f.editPath(ctx, p, func(t *tree, p string) error { return t.mkdir(p, parents, format) })
}

// Removal says what Remove may remove.
type Removal int

// The removals.
const (
	FileOnly  Removal = iota
	Recursive         // a folder too
	Forced            // also an entry whose block is unavailable; a missing path is no error
)

// Remove removes an entry.
func (f *FS) Remove(ctx context.Context, p string, how Removal) error {
	err := f.editPath(ctx, p, func(t *tree, p string) error {
		if p == "/" {
			return errors.New("cannot delete root")
		}
		dir, err := t.folder(path.Dir(p))
		if err != nil {
			return err
		}
		if how == FileOnly {
			if entry, err := dir.Child(path.Base(p)); err != nil {
				return err
			} else if boxo.IsDir(entry) {
				return errors.New("path is a directory, use -r to remove directories")
			}
		}
		return dir.Unlink(path.Base(p))
	})
	if how == Forced && errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Move moves an entry into the folder dst, or else gives it the path dst and replaces a file there. Unlike boxo's, it
// refuses to move a folder into itself, which would delete it.
func (f *FS) Move(ctx context.Context, src, dst string) error {
	return f.editPath(ctx, src, func(t *tree, src string) error {
		dst, err := target(dst, path.Base(src))
		if err != nil {
			return err
		}
		entry, err := boxo.Lookup(t.Root, src)
		if err != nil || src == dst {
			return err
		}
		there, err := boxo.Lookup(t.Root, dst)
		intoFolder := err == nil && boxo.IsDir(there)
		if intoFolder {
			dst = path.Join(dst, path.Base(src))
		}
		if src == "/" || strings.HasPrefix(dst, src+"/") {
			return fmt.Errorf("cannot move %s into itself", src)
		}
		nd, err := entry.GetNode()
		if err == nil {
			err = t.put(dst, nd, !intoFolder)
		}
		if err != nil {
			return err
		}
		dir, err := t.folder(path.Dir(src))
		if err != nil {
			return err
		}
		return dir.Unlink(path.Base(src))
	})
}

// put gives a node a path that is free, or with replace that of a file.
func (t *tree) put(p string, nd ipld.Node, replace bool) error {
	if p == "/" {
		return errors.New("cannot create file with empty name")
	}
	dir, err := t.folder(path.Dir(p))
	if err != nil {
		return err
	}
	if entry, err := dir.Child(path.Base(p)); err == nil && replace {
		if boxo.IsDir(entry) {
			return fmt.Errorf("not a file: %s", p)
		}
		if err := dir.Unlink(path.Base(p)); err != nil {
			return err
		}
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return dir.AddChild(path.Base(p), nd)
}

// SetFormat changes the CID version and hash function of a folder's own node.
func (f *FS) SetFormat(ctx context.Context, p string, format cid.Builder) error {
	return f.editPath(ctx, p, func(t *tree, p string) error {
		entry, err := boxo.Lookup(t.Root, p)
		if err != nil || format == nil {
			return err
		}
		dir, ok := entry.(*boxo.Directory)
		if !ok {
			return errors.New("can only update directories")
		}
		dir.SetCidBuilder(format)
		return nil
	})
}

// Chmod records the mode of an entry.
func (f *FS) Chmod(ctx context.Context, p string, mode fs.FileMode) error {
	return f.editPath(ctx, p, func(t *tree, p string) error { return boxo.Chmod(t.Root, p, mode) })
}

// Touch records the modification time of an entry.
func (f *FS) Touch(ctx context.Context, p string, mtime time.Time) error {
	return f.editPath(ctx, p, func(t *tree, p string) error { return boxo.Touch(t.Root, p, mtime) })
}
