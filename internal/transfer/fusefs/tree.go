//go:build linux || darwin

package fusefs

import (
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	gofs "github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/unixfs"
)

// A folder's inode stands for a path, so a program that works in it sees each new version. That of a file or link stands
// for a path and a CID, so an open file keeps its bytes, and the kernel its cached pages. All that is known of a path lies
// in its inode, and goes when the kernel forgets that.

// entriesMax bounds the listing of one folder, which is held in memory.
const entriesMax = 10_000_000

var errLeadsOut = errors.New("the symbolic link leads outside the mount; the sender can send its target with --dereference")

// An entry is a path of the mount in one version.
type entry struct {
	version *version
	at      unixfs.Path // in the DAG
	link    unixfs.Link
	since   time.Time // when the path got this content; it stands in for an unrecorded time
}

// child returns the entry of a link in the folder e. A root that is no folder is shown as the only entry of one.
func (e *entry) child(l unixfs.Link) *entry {
	at := e.at
	if e.link.Type == unixfs.TypeDir {
		at.Segments = append(slices.Clip(at.Segments), l.Name)
	}
	return &entry{version: e.version, at: at, link: l, since: e.version.since}
}

// node is the common part of all inodes.
type node struct {
	gofs.Inode
	m      *mount
	parent *folder // nil for the root
	path   string  // in the mount; "" for the root
	seen   atomic.Pointer[entry]
}

func (n *node) common() *node { return n }

// An inode is a folder, a file or a symlink.
type inode interface {
	gofs.InodeEmbedder
	common() *node
}

var (
	_ gofs.NodeGetattrer  = (*node)(nil)
	_ gofs.NodeStatfser   = (*node)(nil)
	_ gofs.NodeLookuper   = (*folder)(nil)
	_ gofs.NodeReaddirer  = (*folder)(nil)
	_ gofs.NodeReadlinker = (*symlink)(nil)
)

// see moves the inode to another version.
func (n *node) see(e *entry) {
	if last := n.seen.Load(); last != nil && last.link.Cid == e.link.Cid {
		e.since = last.since
	}
	n.seen.Store(e)
}

// Getattr fetches nothing, so the mount can be inspected and unmounted without its sender.
func (n *node) Getattr(_ context.Context, _ gofs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	n.describe(&out.Attr)
	return 0
}

func (n *node) describe(out *fuse.Attr) {
	e := n.seen.Load()
	mode, modified := e.link.Mode.Perm(), cmp.Or(e.link.ModTime, e.since)
	switch {
	case n.parent == nil:
		mode, modified = 0o755, n.m.current.Load().since
	case e.link.Type == unixfs.TypeDir:
		mode = cmp.Or(mode, 0o755) | 0o500
	case e.link.Type == unixfs.TypeSymlink:
		mode = 0o777
	default:
		mode = cmp.Or(mode, 0o644) | 0o400
	}

	out.Mode = uint32(mode)
	out.Nlink = 1 // for a folder, that tells find that its subfolders are not counted
	if n.parent != nil {
		out.Size = e.link.Size
	}
	out.Blksize = chunkSize
	out.Blocks = (out.Size + 511) / 512
	out.SetTimes(&modified, &modified, &e.since)
}

// Statfs reports a volume without free space.
func (n *node) Statfs(_ context.Context, out *fuse.StatfsOut) syscall.Errno {
	out.Bsize, out.Frsize, out.NameLen = 4096, 4096, 255
	return 0
}

// identify returns the type and number of the inode for a link at a path.
func (m *mount) identify(at string, l unixfs.Link) gofs.StableAttr {
	type key struct{ path, cid string }
	mode, k := uint32(syscall.S_IFREG), key{at, l.Cid.KeyString()}
	switch l.Type {
	case unixfs.TypeDir:
		mode, k.cid = syscall.S_IFDIR, ""
	case unixfs.TypeSymlink:
		mode = syscall.S_IFLNK
	}
	return gofs.StableAttr{Mode: mode, Ino: max(2, maphash.Comparable(m.seed, k)>>1)}
}

type folder struct {
	node

	mu      sync.Mutex // guards the following fields
	listed  unixfs.Link
	listing *promise[[]unixfs.Link] // of listed, by name; nil before the first
}

// in returns the folder's entry in a version.
func (d *folder) in(request context.Context, v *version) (e *entry, err error) {
	if e := d.seen.Load(); e.version == v {
		return e, nil
	}

	if d.parent == nil {
		e = &entry{version: v, at: v.top, since: v.since}
		e.link, err = d.m.stat(request, v.top)
	} else {
		e, err = d.parent.find(request, v, path.Base(d.path))
		if err == nil && e.link.Type != unixfs.TypeDir {
			err = syscall.ENOENT
		}
	}
	if err != nil {
		return nil, err
	}
	d.see(e)
	return e, nil
}

func (m *mount) stat(request context.Context, at unixfs.Path) (unixfs.Link, error) {
	l, err := promised(m, func(ctx context.Context, _ func()) (unixfs.Link, error) { return m.source.Stat(ctx, at) }).await(request)
	if errors.As(err, new(noEntryError)) {
		err = syscall.ENOENT
	}
	return l, err
}

// find returns an entry of the folder in a version. It starts no listing, which may be far larger than the way to one name.
func (d *folder) find(request context.Context, v *version, name string) (*entry, error) {
	dir, err := d.in(request, v)
	if err != nil {
		return nil, err
	}

	links, known := d.known(dir)
	if !known {
		e := dir.child(unixfs.Link{Name: name})
		e.link, err = d.m.stat(request, e.at)
		return e, err
	}
	i, found := slices.BinarySearchFunc(links, name, func(l unixfs.Link, name string) int { return strings.Compare(l.Name, name) })
	if !found {
		return nil, syscall.ENOENT
	}
	return dir.child(links[i]), nil
}

// known returns the links of the folder's entry dir, if that needs no fetch.
func (d *folder) known(dir *entry) (_ []unixfs.Link, ok bool) {
	if dir.link.Type != unixfs.TypeDir {
		only := dir.link
		only.Name = d.m.origin.name
		return []unixfs.Link{only}, true
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if d.listed.Cid != dir.link.Cid || !notify.Closed(d.listing.done) {
		return nil, false
	}
	return d.listing.value, d.listing.err == nil
}

// list returns the links of the folder's entry dir. Concurrent requests share one listing.
func (d *folder) list(request context.Context, dir *entry) ([]unixfs.Link, error) {
	if links, ok := d.known(dir); ok {
		return links, nil
	}

	d.mu.Lock()
	if d.listed.Cid != dir.link.Cid || (notify.Closed(d.listing.done) && d.listing.err != nil) {
		d.listed = dir.link
		d.listing = promised(d.m, func(ctx context.Context, moved func()) (links []unixfs.Link, _ error) {
			for l, err := range d.m.source.List(ctx, dir.at) {
				if err == nil && len(links) == entriesMax {
					err = &unixfs.LimitError{What: "entries in one folder", Max: entriesMax}
				}
				if err != nil {
					return nil, err
				}
				links = append(links, l)
				moved()
			}
			slices.SortFunc(links, func(a, b unixfs.Link) int { return strings.Compare(a.Name, b.Name) })
			return links, nil
		})
	}
	listing := d.listing
	d.mu.Unlock()
	return listing.await(request)
}

// Lookup finds a name in the newest version.
func (d *folder) Lookup(request context.Context, name string, out *fuse.EntryOut) (*gofs.Inode, syscall.Errno) {
	v := d.m.current.Load()
	child := d.GetChild(name)
	if child == nil || child.Operations().(inode).common().seen.Load().version != v {
		at := path.Join(d.path, name)
		e, err := d.find(request, v, name)
		if err != nil {
			return nil, d.m.errno("look up", at, err)
		}

		if id := d.m.identify(at, e.link); child == nil || child.StableAttr() != id {
			child = d.NewInode(request, d.newChild(at, e.link.Type), id)
		}
		child.Operations().(inode).common().see(e)
	}

	child.Operations().(inode).common().describe(&out.Attr)
	return child, 0
}

func (d *folder) newChild(at string, t unixfs.Type) (child inode) {
	switch t {
	case unixfs.TypeDir:
		child = new(folder)
	case unixfs.TypeSymlink:
		child = new(symlink)
	default:
		child = new(file)
	}
	n := child.common()
	n.m, n.parent, n.path = d.m, d, at
	return child
}

// Readdir lists the folder in the newest version.
func (d *folder) Readdir(request context.Context) (gofs.DirStream, syscall.Errno) {
	dir, err := d.in(request, d.m.current.Load())
	if err != nil {
		return nil, d.m.errno("list", d.path, err)
	}
	links, err := d.list(request, dir)
	if err != nil {
		return nil, d.m.errno("list", d.path, err)
	}

	entries := append(make([]fuse.DirEntry, 0, 2+len(links)),
		fuse.DirEntry{Name: ".", Mode: syscall.S_IFDIR, Ino: d.StableAttr().Ino},
		fuse.DirEntry{Name: "..", Mode: syscall.S_IFDIR, Ino: cmp.Or(d.parent, d).StableAttr().Ino})
	for _, l := range links {
		id := d.m.identify(path.Join(d.path, l.Name), l)
		entries = append(entries, fuse.DirEntry{Name: l.Name, Mode: id.Mode, Ino: id.Ino})
	}
	return gofs.NewListDirStream(entries), 0
}

type symlink struct{ node }

// Readlink refuses a target outside the mount, where a stranger's link would lead a reader to the user's own files.
func (s *symlink) Readlink(request context.Context) ([]byte, syscall.Errno) {
	e := s.seen.Load()
	target, err := promised(s.m, func(ctx context.Context, _ func()) (string, error) { return s.m.source.ReadLink(ctx, e.at) }).await(request)
	if err == nil {
		err = s.checkInside(request, e.version, target)
	}
	if s.m.origin.live != "" {
		target = path.Clean(target) // the next version may turn the folder of a detour into a link
	}
	return []byte(target), s.m.errno("read the link", s.path, err)
}

// checkInside follows a target by its text. That is the kernel's way too, as long as each ".." goes up from a real folder,
// and not from wherever another link leads.
func (s *symlink) checkInside(request context.Context, v *version, target string) error {
	if target == "" || path.IsAbs(target) {
		return errLeadsOut
	}

	at, _ := unixfs.SplitPath(s.parent.path) // its names have come from the DAG
	real := len(at)                          // how many names of at are known to be folders
	for name := range strings.SplitSeq(target, "/") {
		switch {
		case name == "" || name == ".":
			continue
		case name != "..":
			at = append(at, name)
			continue
		case len(at) == 0:
			return errLeadsOut
		}

		if len(at) > real {
			l, err := s.m.stat(request, unixfs.Path{Root: v.top.Root, Segments: slices.Concat(v.top.Segments, at)})
			if err != nil && err != syscall.ENOENT {
				return err
			}
			if l.Type != unixfs.TypeDir {
				return errLeadsOut
			}
		}
		at = at[:len(at)-1]
		real = len(at)
	}
	return nil
}
