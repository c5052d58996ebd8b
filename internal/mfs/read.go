package mfs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"
	"time"

	ft "github.com/ipfs/boxo/ipld/unixfs"
	uio "github.com/ipfs/boxo/ipld/unixfs/io"
	"github.com/ipfs/go-cid"
	ipld "github.com/ipfs/go-ipld-format"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/retain"
	"github.com/p2pnode/p2pnode/unixfs"
	"github.com/p2pnode/p2pnode/unixfs/codec"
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
}

// view calls read with the current root, whose blocks stay until it returns.
func (f *FS) view(ctx context.Context, read func(ctx context.Context, d *dag, root cid.Cid) error) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	f.adoptRestored(ctx)
	state, release, err := f.snapshot(ctx)
	if err != nil {
		return err
	}
	defer release()
	defer contain(&err)
	return read(ctx, newDAG(f.network(ctx)), rootOf(state))
}

// viewPath is view for the node at one path.
func (f *FS) viewPath(ctx context.Context, p string, read func(context.Context, *dag, ipld.Node) error) error {
	p, err := clean(p)
	if err != nil {
		return err
	}
	return f.view(ctx, func(ctx context.Context, d *dag, root cid.Cid) error {
		nd, err := lookup(ctx, d, root, p)
		if err != nil {
			return err
		}
		return read(ctx, d, nd)
	})
}

// lookup returns the node at a clean path.
func lookup(ctx context.Context, d *dag, root cid.Cid, p string) (ipld.Node, error) {
	nd, err := d.Get(ctx, root)
	names := strings.FieldsFunc(p, func(r rune) bool { return r == '/' })
	for i := 0; i < len(names) && err == nil; i++ {
		if !isFolder(nd) {
			return nil, fmt.Errorf("cannot access %s: Not a directory", strings.Join(names[:i+1], "/"))
		}
		var dir uio.Directory
		if dir, err = uio.NewDirectoryFromNode(d, nd); err == nil {
			nd, err = dir.Find(ctx, names[i])
		}
	}
	return nd, err
}

func isFolder(nd ipld.Node) bool {
	meta, err := ft.ExtractFSNode(nd)
	return err == nil && meta.IsDir()
}

// checkFile fails for a folder or a symbolic link.
func checkFile(nd ipld.Node, p string) error {
	if meta, err := ft.ExtractFSNode(nd); err == nil && meta.Type() != ft.TFile && meta.Type() != ft.TRaw {
		return fmt.Errorf("%s was not a file", p)
	}
	return nil
}

func describe(name string, nd ipld.Node) (e Entry, err error) {
	e = Entry{Name: name, Cid: nd.Cid(), Links: len(nd.Links())}
	if e.DAGSize, err = nd.Size(); err != nil {
		return e, err
	}
	meta, err := ft.ExtractFSNode(nd)
	if errors.Is(err, ft.ErrNotProtoNode) {
		e.Size = e.DAGSize
		return e, nil
	}
	if err != nil {
		return e, err
	}
	e.Folder, e.Size, e.Mode, e.ModTime = meta.IsDir(), meta.FileSize(), meta.Mode(), meta.ModTime()
	if e.Mode == 0 && meta.Type() == ft.TSymlink {
		e.Mode = fs.ModeSymlink | fs.ModePerm
	}
	return e, nil
}

// Stat describes the entry at a path.
func (f *FS) Stat(ctx context.Context, p string) (e Entry, err error) {
	err = f.viewPath(ctx, p, func(_ context.Context, _ *dag, nd ipld.Node) error {
		e, err = describe(path.Base(p), nd)
		return err
	})
	return e, err
}

// StatCid describes a file or folder that need not be in MFS.
func (f *FS) StatCid(ctx context.Context, c cid.Cid) (Entry, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	nd, err := newDAG(f.network(ctx)).Get(ctx, c)
	if err != nil {
		return Entry{}, err
	}
	return describe("", nd)
}

// Stored returns the bytes of the blocks below c that are here, and whether those are all. A block counts as often as
// it is linked, as in Entry.DAGSize.
func (f *FS) Stored(ctx context.Context, c cid.Cid) (size uint64, complete bool, _ error) {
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
		b, err := f.local().Get(ctx, next)
		var links []codec.Link
		if err == nil {
			links, err = codec.Links(b)
		}
		if err != nil && !retain.HasNoLinks(err) && block.Check(next) == nil {
			return 0, false, err
		}
		complete = complete && err == nil
		stack = append(stack, frame{next, links, uint64(b.Size())})
	}
}

// List returns the entries of a folder, or the one of a file. Unless long is true they have only names, and their
// blocks are not needed.
func (f *FS) List(ctx context.Context, p string, long bool) (entries []Entry, err error) {
	err = f.viewPath(ctx, p, func(ctx context.Context, d *dag, nd ipld.Node) error {
		if !isFolder(nd) {
			entries = []Entry{{Name: path.Base(p), Cid: nd.Cid()}}
		} else if entries, err = names(ctx, d, nd, long); err != nil {
			return err
		}
		for i := 0; long && i < len(entries); i++ {
			if nd, err = d.Get(ctx, entries[i].Cid); err == nil {
				entries[i], err = describe(entries[i].Name, nd)
			}
			if err != nil {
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
func names(ctx context.Context, d *dag, folder ipld.Node, prefetch bool) (entries []Entry, _ error) {
	list := unixfs.Names
	if prefetch {
		list = unixfs.List
	}
	for l, err := range list(ctx, d.from, folder.Cid()) {
		if err != nil && l.Name == "" {
			return nil, err
		}
		if len(entries) == listMax {
			return nil, fmt.Errorf("list %s: the folder has more than %d entries; use ls with its CID", folder.Cid(), listMax)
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
	return f.viewPath(ctx, p, func(ctx context.Context, _ *dag, nd ipld.Node) error {
		e, err := describe(p, nd)
		if err == nil {
			err = checkFile(nd, p)
		}
		if err != nil {
			return err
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

// Flush returns the CID at a path and advertises it. There is nothing to write, since every change is on disk. For the
// root it also notes if the blocks that were missing have all arrived.
func (f *FS) Flush(ctx context.Context, p string) (cid.Cid, error) {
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
		if next.Complete, err = f.node.CopyIn(ctx, state.Cid); err == nil && next.Complete {
			_ = f.node.SetMFSRoot(ctx, state, next) // or at the next flush
		}
	}
	return e.Cid, err
}

// advertise orders a provider record. Without one, as on an offline node, connected peers still get the blocks.
func (f *FS) advertise(ctx context.Context, c cid.Cid) { _ = f.node.ProvideAll(ctx, []cid.Cid{c}) }
