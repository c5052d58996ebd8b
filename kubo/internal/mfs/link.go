package mfs

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
)

// CopyOptions configure Copy and Link.
type CopyOptions struct {
	Parents bool // makes the missing folders above the destination
	Force   bool // replaces a file
}

func (t *tree) copy(ctx context.Context, dst string, entry *inode, o CopyOptions) error {
	if o.Parents {
		if err := t.mkdir(ctx, path.Dir(dst), true, nil); err != nil {
			return err
		}
	}
	if err := t.put(ctx, dst, entry, o.Force); err != nil {
		return fmt.Errorf("cannot put node in path %s: %w", dst, err)
	}
	return nil
}

// Copy copies an entry. A destination that ends in a slash gets the name of the source.
func (f *FS) Copy(ctx context.Context, src, dst string, o CopyOptions) error {
	return f.editPath(ctx, src, func(t *tree, src string) error {
		dst, err := target(dst, path.Base(src))
		if err != nil {
			return err
		}
		entry, err := t.source(ctx, src)
		if err != nil {
			return fmt.Errorf("cannot get node from path %s: %w", src, err)
		}
		return t.copy(ctx, dst, entry, o)
	})
}

// Link gives the file or folder c the path dst, or the given name in a dst that ends in a slash. It fetches the
// root block alone. The others are kept if they are here, or once they are read.
func (f *FS) Link(ctx context.Context, c cid.Cid, name, dst string, o CopyOptions) error {
	dst, err := target(dst, name)
	if err != nil {
		return err
	}
	return f.bring(ctx, f.network, c, func(t *tree, entry *inode) error { return t.copy(ctx, dst, entry, o) })
}

// bring is edit for a change that takes the DAG below c into the tree.
func (f *FS) bring(ctx context.Context, from func(context.Context) block.Getter, c cid.Cid, place func(*tree, *inode) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer f.hold(c)()
	b, err := from(ctx).Get(ctx, c)
	if err != nil {
		return err
	}
	p, err := decode(b)
	if err != nil {
		return err
	}
	return adapter.Of(f.node).Stage(func(to block.Putter) error {
		if _, err := f.node.Local().Get(ctx, c); err != nil { // a fetched block is stored later, or never on a full disk
			if err := to.Put(ctx, b); err != nil {
				return err
			}
		}
		complete, err := adapter.Of(f.node).CopyIn(ctx, c)
		if err != nil {
			return err
		}
		return f.editTo(ctx, to, c, func(_ context.Context, t *tree) error {
			t.state.Complete = t.state.Complete && complete
			return place(t, &inode{link: codec.Link{Cid: c, Tsize: p.Tsize(b.Size())}})
		})
	})
}

// Adopt takes over the stored MFS folder c of another repo, and returns its path: the root if MFS is empty, and
// otherwise /PREFIX-CID. It changes nothing if the folder is at one of these paths already.
func (f *FS) Adopt(ctx context.Context, c cid.Cid, prefix string) (p string, err error) {
	local := func(context.Context) block.Getter { return f.local() }
	err = f.Flushing(true).bring(ctx, local, c, func(t *tree, entry *inode) error {
		t.state.Restored = slices.DeleteFunc(slices.Clone(t.state.Restored), c.Equals)
		p = "/"
		if t.root.link.Cid == c || t.root.link.Cid == emptyFolder() {
			return cmp.Or(t.checkFolder(ctx, c), t.set(ctx, p, entry))
		}
		p = "/" + prefix + "-" + c.String()
		if _, err := t.lookup(ctx, p); !isAbsent(err) {
			return err
		}
		return t.put(ctx, p, entry, false)
	})
	return p, err
}

// adoptRestored gives paths to the folders that a restore has brought. One that fails, as in a read-only repo, stays
// kept for the next try.
func (f *FS) adoptRestored(ctx context.Context) {
	state, _ := adapter.Of(f.node).MFSRoot(ctx) // the caller reads it next
	for _, c := range state.Restored {
		_, _ = f.Adopt(ctx, c, "restored")
	}
}

// Chroot replaces all of MFS by the folder c, or by an empty one if c is undefined. It needs nothing of the old
// folder, so it is the remedy for a lost root block. It returns the old root.
func (f *FS) Chroot(ctx context.Context, c cid.Cid) (cid.Cid, error) {
	next := adapter.MFSRoot{Cid: c}
	if c.Defined() {
		defer f.hold(c)()
		err := f.newDAG(f.local()).checkFolder(ctx, c)
		if err == nil {
			next.Complete, err = adapter.Of(f.node).CopyIn(ctx, c)
		}
		if err != nil {
			return cid.Undef, fmt.Errorf("read the new root: %w", err)
		}
	}
	_ = f.flush(ctx) // the old root gets the unflushed changes, unless it is damaged
	var old adapter.MFSRoot
	err := f.inTurn(ctx, func() (err error) {
		if old, err = adapter.Of(f.node).MFSRoot(ctx); err != nil {
			return err
		}
		next.Restored = old.Restored
		if err = adapter.Of(f.node).SetMFSRoot(ctx, old, next); err == nil {
			f.dropDraft()
		}
		return err
	})
	return rootOf(old), err
}

func (d *dag) checkFolder(ctx context.Context, c cid.Cid) error {
	p, _, err := d.load(ctx, c)
	if err == nil && !p.isFolder() {
		err = fmt.Errorf("%s is not a directory", c)
	}
	return err
}
