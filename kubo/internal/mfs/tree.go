package mfs

import (
	"context"
	"fmt"
	"io/fs"
	"strings"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/base/ranked"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
)

// An inode is one version of a file or folder, and is immutable. A sealed one is only a link. An open one is a node
// and the changes of its entries, so a change costs the same in a folder of any size.
type inode struct {
	link codec.Link // zero if open

	part    part
	changes ranked.Map[entryName, *inode] // nil for a removed entry
}

type entryName string

func (n entryName) Compare(o entryName) int { return strings.Compare(string(n), string(o)) }

func (i *inode) sealed() bool { return i.link.Cid.Defined() }

// tree is the folder as one call sees it.
type tree struct {
	*dag
	root  *inode
	state adapter.MFSRoot // becomes the next one, with the root's CID

	inodes    int  // made by changes
	mustFlush bool // sealing may fail, so it cannot be left to a later call
}

func split(p string) []string { return strings.FieldsFunc(p, func(r rune) bool { return r == '/' }) }

// isAbsent reports whether a folder lacks a name. An error that only wraps fs.ErrNotExist may be a lost file of the store.
func isAbsent(err error) bool { return err == fs.ErrNotExist }

// open returns an open copy of i, which the caller may change.
func (t *tree) open(ctx context.Context, i *inode) (*inode, error) {
	if !i.sealed() {
		return new(*i), nil
	}
	p, _, err := t.load(ctx, i.link.Cid)
	return &inode{part: p}, err
}

// child returns an entry of an open folder.
func (t *tree) child(ctx context.Context, dir *inode, name string) (*inode, error) {
	if i, changed := dir.changes.Get(entryName(name)); i != nil {
		return i, nil
	} else if changed {
		return nil, fs.ErrNotExist
	}
	l, err := t.find(ctx, dir.part, name)
	if err != nil {
		return nil, err
	}
	return &inode{link: l}, nil
}

// lookup returns the entry at a clean path, without reading its block.
func (t *tree) lookup(ctx context.Context, p string) (*inode, error) {
	i, names := t.root, split(p)
	for depth, name := range names {
		dir, err := t.open(ctx, i)
		if err != nil {
			return nil, err
		}
		if !dir.part.isFolder() {
			return nil, fmt.Errorf("cannot access %s: Not a directory", strings.Join(names[:depth+1], "/"))
		}
		if i, err = t.child(ctx, dir, name); err != nil {
			return nil, err
		}
	}
	return i, nil
}

// openPath is lookup and open.
func (t *tree) openPath(ctx context.Context, p string) (*inode, error) {
	i, err := t.lookup(ctx, p)
	if err != nil {
		return nil, err
	}
	return t.open(ctx, i)
}

// set gives an entry a path whose parent is a folder. A nil entry removes the path.
func (t *tree) set(ctx context.Context, p string, entry *inode) (err error) {
	t.root, err = t.with(ctx, t.root, split(p), entry)
	return err
}

// with returns a copy of dir in which the path of names leads to entry, or is removed if entry is nil. It copies each
// folder on the way, so the old tree stays as it was.
func (t *tree) with(ctx context.Context, dir *inode, names []string, entry *inode) (*inode, error) {
	t.inodes++
	if len(names) == 0 {
		return entry, nil
	}
	dir, err := t.open(ctx, dir)
	var below *inode
	if err == nil && len(names) > 1 {
		below, err = t.child(ctx, dir, names[0])
	}
	if err == nil {
		below, err = t.with(ctx, below, names[1:], entry)
	}
	if err != nil {
		return nil, err
	}
	if below == nil && dir.part.Type == codec.TypeShard && !t.state.Complete {
		t.mustFlush = true // the other shards are read then, and may have to be fetched
	}
	dir.changes = dir.changes.Put(entryName(names[0]), below)
	return dir, nil
}

// seal makes the blocks of the open inodes at and below i. Copies share an inode, which done keeps from being sealed twice.
func (t *tree) seal(ctx context.Context, i *inode, done map[*inode]codec.Link) (l codec.Link, err error) {
	if i == nil {
		return l, nil
	} else if i.sealed() {
		return i.link, nil
	} else if l, ok := done[i]; ok {
		return l, nil
	}
	changes := make([]codec.Link, 0, i.changes.Len())
	for name, below := range i.changes.From(0) {
		if l, err = t.seal(ctx, below, done); err != nil {
			return l, err
		}
		l.Name = string(name)
		changes = append(changes, l)
	}
	if from, ok := t.from.(*limited); ok {
		from.read = 0 // the limit holds for each folder, or a draft could grow too large to flush
	}
	p, err := t.relink(ctx, i.part, changes)
	if err != nil {
		return l, err
	}
	done[i], err = t.save(p)
	return done[i], err
}

// format returns the CID version and hash function of the root, unless the caller has chosen others.
func (t *tree) format(chosen *cid.Prefix) cid.Prefix {
	if chosen != nil {
		return *chosen
	} else if t.root.sealed() {
		return t.root.link.Cid.Prefix()
	}
	return t.root.part.format
}
