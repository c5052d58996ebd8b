package mfs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Entry describes a file, a symbolic link or a folder.
type Entry struct {
	Name    string
	Cid     cid.Cid
	Folder  bool
	Size    uint64 // of a file's content, in bytes
	DAGSize uint64 // of all its blocks, as its links claim
	Links   int
	Mode    fs.FileMode // 0 if none is recorded
	ModTime time.Time   // zero if none is recorded

	regular bool // a file, and no symbolic link
}

// view calls read with the current tree, whose blocks stay until it returns.
func (f *FS) view(ctx context.Context, read func(context.Context, *tree) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	f.adoptRestored(ctx)
	t, _, release, err := f.current(ctx, f.network(ctx))
	if err != nil {
		return err
	}
	defer release()
	return read(ctx, t)
}

// viewPath is view for the entry at one path. A folder with unflushed changes has no CID yet, so it is flushed first.
func (f *FS) viewPath(ctx context.Context, p string, read func(context.Context, *dag, Entry) error) error {
	p, err := clean(p)
	if err != nil {
		return err
	}
	return f.view(ctx, func(ctx context.Context, t *tree) error {
		entry, err := t.lookup(ctx, p)
		if err != nil {
			return err
		}

		// The flush leaves t as it was, so the path is looked up again under the stored root.
		if !entry.sealed() {
			if err := f.flush(ctx); err != nil {
				return err
			}
			stored, release, err := f.snapshot(ctx)
			if err != nil {
				return err
			}
			defer release()
			t.root = &inode{link: codec.Link{Cid: rootOf(stored)}}
			if entry, err = t.lookup(ctx, p); err != nil {
				return err
			}
		}

		e, err := t.describe(ctx, path.Base(p), entry.link.Cid)
		if err != nil {
			return err
		}
		return read(ctx, t.dag, e)
	})
}

func (d *dag) describe(ctx context.Context, name string, c cid.Cid) (Entry, error) {
	p, l, err := d.load(ctx, c)
	e := Entry{Name: name, Cid: c, Folder: p.isFolder(), DAGSize: l.Tsize, Links: len(p.Links), Mode: p.Mode, ModTime: p.ModTime, regular: p.isFile()}
	if !e.Folder {
		e.Size = p.size()
	} else if e.Mode != 0 {
		e.Mode |= fs.ModeDir
	}
	if p.Type == codec.TypeSymlink {
		e.Mode = fs.ModeSymlink | cmp.Or(e.Mode, fs.ModePerm)
	}
	return e, err
}

// Stat describes the entry at a path.
func (f *FS) Stat(ctx context.Context, p string) (e Entry, err error) {
	err = f.viewPath(ctx, p, func(_ context.Context, _ *dag, found Entry) error { e = found; return nil })
	return e, err
}

// StatCid describes a file or folder that need not be in MFS.
func (f *FS) StatCid(ctx context.Context, c cid.Cid) (Entry, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return f.newDAG(f.network(ctx)).describe(ctx, "", c)
}

// Stored returns the bytes of the blocks below c that are here, and whether those are all. A block counts as often as
// it is linked, as in Entry.DAGSize.
func (f *FS) Stored(ctx context.Context, c cid.Cid) (size uint64, complete bool, _ error) {
	// The walk is depth first, with a stack of its own. sizes keeps the total of each finished block, so a shared
	// subtree is read once. The bottom frame is no block, and only links c.
	type frame struct {
		c     cid.Cid
		links []codec.Link // not counted yet
		size  uint64
	}

	sizes, complete := make(map[cid.Cid]uint64), true
	for stack := []frame{{links: []codec.Link{{Cid: c}}}}; ; {
		top := &stack[len(stack)-1]
		if len(top.links) == 0 {
			if len(stack) == 1 {
				return top.size, complete, nil
			}
			sizes[top.c], stack = top.size, stack[:len(stack)-1]
			continue
		}

		next := top.links[0].Cid
		if size, ok := sizes[next]; ok {
			top.size, top.links = top.size+size, top.links[1:]
			continue
		}

		// A missing block, an unacceptable CID or undecodable links only make the DAG incomplete.
		b, err := f.local().Get(ctx, next)
		var links []codec.Link
		if err == nil {
			links, err = codec.Links(b)
		} else if !errors.Is(err, block.ErrNotFound) && block.Check(next) == nil {
			return 0, false, err
		}
		complete = complete && err == nil
		stack = append(stack, frame{next, links, uint64(b.Size())})
	}
}

// List returns the entries of a folder, or the one of a file. Unless long is true they have only names, and their
// blocks are not needed.
func (f *FS) List(ctx context.Context, p string, long bool) (entries []Entry, err error) {
	err = f.viewPath(ctx, p, func(ctx context.Context, d *dag, e Entry) error {
		if !e.Folder {
			entries = []Entry{{Name: path.Base(p), Cid: e.Cid}}
		} else if entries, err = names(ctx, d, e.Cid, long); err != nil {
			return err
		}
		for i := 0; long && i < len(entries); i++ {
			if entries[i], err = d.describe(ctx, entries[i].Name, entries[i].Cid); err != nil {
				return err
			}
		}
		return nil
	})
	return entries, err
}

// listMax bounds the entries of a listing, which is one answer in memory. A few shards can claim billions.
const listMax = 1 << 20

// names lists a folder. With prefetch it also fetches the entries' first blocks, many at a time.
func names(ctx context.Context, d *dag, folder cid.Cid, prefetch bool) (entries []Entry, _ error) {
	list := unixfs.Names
	if prefetch {
		list = unixfs.List
	}
	for l, err := range list(ctx, d.from, folder) {
		if err != nil && l.Name == "" {
			return nil, err
		}
		if len(entries) == listMax {
			return nil, fmt.Errorf("list %s: the folder has more than %d entries; use ls with its CID", folder, listMax)
		}
		entries = append(entries, Entry{Name: l.Name, Cid: l.Cid})
	}
	return entries, nil
}

// Read calls use with a file's content from offset on, and its length: at most count bytes, or all if count is
// negative. Later changes do not affect what use reads.
func (f *FS) Read(ctx context.Context, p string, offset, count int64, use func(r io.Reader, size int64) error) error {
	if offset < 0 {
		return errors.New("cannot specify negative offset")
	}
	return f.viewPath(ctx, p, func(ctx context.Context, _ *dag, e Entry) error {
		if !e.regular {
			return fmt.Errorf("%s was not a file", p)
		}
		if uint64(offset) > e.Size {
			return fmt.Errorf("offset was past end of file (%d > %d)", offset, e.Size)
		}
		s := f.session(ctx)
		s.Stream(e.Cid, offset == 0 && count < 0)
		file, err := unixfs.Open(ctx, public{s}, e.Cid)
		if err != nil {
			return err
		}
		defer file.Close()
		if _, err := file.Seek(offset, io.SeekStart); err != nil {
			return err
		}
		size := int64(e.Size) - offset
		if count >= 0 {
			size = min(size, count)
		}
		return use(io.LimitReader(file, size), size)
	})
}

// Flush stores all unflushed changes, and returns and advertises the CID at a path. For the root it also notes if the
// blocks that were missing have all arrived.
func (f *FS) Flush(ctx context.Context, p string) (cid.Cid, error) {
	if err := f.flush(ctx); err != nil {
		return cid.Undef, err
	}
	e, err := f.Stat(ctx, p)
	if err != nil {
		return cid.Undef, err
	}
	f.advertise(ctx, e.Cid)
	state, release, err := f.snapshot(ctx)
	if err != nil {
		return cid.Undef, err
	}
	defer release()
	if state.Cid == e.Cid && !state.Complete {
		next := state
		next.Complete, err = adapter.Of(f.node).CopyIn(ctx, state.Cid)
		if err == nil && next.Complete {
			_ = adapter.Of(f.node).SetMFSRoot(ctx, state, next) // or at the next flush
		}
	}
	return e.Cid, err
}

// advertise schedules a provider record. Without one, as on an offline node, connected peers still get the blocks.
func (f *FS) advertise(ctx context.Context, c cid.Cid) { _ = f.node.ProvideAll(ctx, []cid.Cid{c}) }
