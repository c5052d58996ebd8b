package mfs

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/ipfs/boxo/ipld/merkledag"
	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/node"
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

// checkParent fails unless the parent of a path is a folder.
func (t *tree) checkParent(ctx context.Context, p string) error {
	dir, err := t.openPath(ctx, path.Dir(p))
	if err == nil && !dir.part.isFolder() {
		err = fmt.Errorf("%s is not a directory", path.Dir(p))
	}
	return err
}

// mkdir makes a folder. Without a format it gets that of the root, which is CIDv0 unless it came from another repo.
func (t *tree) mkdir(ctx context.Context, p string, parents bool, format *cid.Prefix) error {
	names, depth := split(p), 0
	dir, err := t.open(ctx, t.root)
	for ; err == nil && depth < len(names); depth++ {
		if !dir.part.isFolder() {
			return fmt.Errorf("%s was not a directory", strings.Join(names[:depth], "/"))
		}
		if dir, err = t.child(ctx, dir, names[depth]); err == nil {
			dir, err = t.open(ctx, dir)
		}
	}
	switch {
	case err == nil && parents && dir.part.isFolder():
		return nil
	case err == nil && p == "/":
		return errors.New("cannot create directory '/': Already exists")
	case err == nil:
		return fs.ErrExist
	case !isAbsent(err), !parents && depth < len(names):
		return err
	}
	dir = &inode{part: part{codec.Node{Type: codec.TypeDir}, t.format(format)}}
	for _, name := range slices.Backward(names[depth:]) {
		above := &inode{part: dir.part}
		above.changes = above.changes.Put(entryName(name), dir)
		dir, t.inodes = above, t.inodes+1
	}
	return t.set(ctx, path.Join(names[:depth]...), dir)
}

// Mkdir makes a folder. With parents it makes the missing ones above too, and accepts an existing folder. A nil format
// stands for the CID version and hash function of the root.
func (f *FS) Mkdir(ctx context.Context, p string, parents bool, format *cid.Prefix) error {
	return f.editPath(ctx, p, func(t *tree, p string) error { return t.mkdir(ctx, p, parents, format) })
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
		if err := t.checkParent(ctx, p); err != nil {
			return err
		}
		entry, err := t.lookup(ctx, p)
		if err != nil {
			return err
		}
		if how == FileOnly {
			entry, err = t.open(ctx, entry)
			if err != nil && !errors.Is(err, node.ErrDenied) {
				return err
			} else if entry.part.isFolder() {
				return errors.New("path is a directory, use -r to remove directories")
			}
		}
		return t.set(ctx, p, nil)
	})
	if how == Forced && isAbsent(err) {
		return nil
	}
	return err
}

// Move moves an entry into the folder dst, or else gives it the path dst and replaces a file there. Unlike Kubo's, it
// refuses to move a folder into itself, which would delete it.
func (f *FS) Move(ctx context.Context, src, dst string) error {
	return f.editPath(ctx, src, func(t *tree, src string) error {
		dst, err := target(dst, path.Base(src))
		if err != nil {
			return err
		}
		entry, err := t.source(ctx, src)
		if err != nil || src == dst {
			return err
		}
		there, err := t.openPath(ctx, dst)
		if err != nil && !isAbsent(err) {
			return err
		}
		intoFolder := err == nil && there.part.isFolder()
		if intoFolder {
			dst = path.Join(dst, path.Base(src))
		}
		if src == "/" || strings.HasPrefix(dst, src+"/") {
			return fmt.Errorf("cannot move %s into itself", src)
		}
		if err := t.put(ctx, dst, entry, !intoFolder); err != nil {
			return err
		}
		return t.set(ctx, src, nil)
	})
}

// source returns the entry at a path, ready to be put at another.
func (t *tree) source(ctx context.Context, p string) (*inode, error) {
	entry, err := t.lookup(ctx, p)
	if err != nil || !entry.sealed() {
		return entry, err
	} else if entry.link.Cid == emptyFolder() { // the root of an empty MFS is not stored
		return t.open(ctx, entry)
	}
	_, l, err := t.load(ctx, entry.link.Cid)
	return &inode{link: l}, err
}

// put gives an entry a path that is free, or with replace that of a file.
func (t *tree) put(ctx context.Context, p string, entry *inode, replace bool) error {
	if p == "/" {
		return errors.New("cannot create file with empty name")
	}
	if err := t.checkParent(ctx, p); err != nil {
		return err
	}
	switch old, err := t.openPath(ctx, p); {
	case isAbsent(err):
	case err != nil:
		return err
	case !replace:
		return errors.New("directory already has entry by that name")
	case old.part.isFolder():
		return fmt.Errorf("not a file: %s", p)
	}
	return t.set(ctx, p, entry)
}

// amend changes the top node of an entry. It always flushes, so a draft has no open file.
func (f *FS) amend(ctx context.Context, p string, change func(*part) error) error {
	return f.Flushing(true).editPath(ctx, p, func(t *tree, p string) error {
		entry, err := t.openPath(ctx, p)
		if err == nil && entry.part.isFile() {
			entry.part, err = editor{dag: t.dag}.adopt(entry.part)
		}
		if err != nil {
			return err
		}
		if entry.part.isRaw() {
			entry.part.format = merkledag.V0CidPrefix() // as in Kubo
		}
		if err := change(&entry.part); err != nil {
			return err
		}
		return t.set(ctx, p, entry)
	})
}

// SetFormat changes the CID version and hash function of a folder's own node.
func (f *FS) SetFormat(ctx context.Context, p string, format *cid.Prefix) error {
	if format == nil {
		_, err := f.Stat(ctx, p)
		return err
	}
	return f.amend(ctx, p, func(own *part) error {
		own.format = *format
		if !own.isFolder() {
			return errors.New("can only update directories")
		}
		return nil
	})
}

// Chmod records the mode of an entry.
func (f *FS) Chmod(ctx context.Context, p string, mode fs.FileMode) error {
	return f.amend(ctx, p, func(own *part) error { own.Mode = mode & codec.ModeMask; return nil })
}

// Touch records the modification time of an entry.
func (f *FS) Touch(ctx context.Context, p string, mtime time.Time) error {
	return f.amend(ctx, p, func(own *part) error { own.ModTime = codec.RecordedTime(mtime); return nil })
}
