package node

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/node/internal/store/retain"
	"github.com/p2pnode/p2pnode/unixfs"
)

// FS returns the directory root as a file system, for use with templates, http.FileServerFS, fs.WalkDir or os.CopyFS.
// Missing blocks are fetched on demand. An open file or directory, with everything below it, is safe from garbage
// collection until it is closed; to keep the whole tree, pin it or use Session.Hold.
//
// It implements fs.ReadLinkFS. Open and Stat follow symbolic links; a link that is absolute or leaves root counts as
// dangling.
func (n *Node) FS(root cid.Cid) fs.FS { return n.FSContext(context.Background(), root) }

// FSContext is like FS, but stops fetching when ctx ends. Calls that wait for the network, including reads of open
// files, then fail with ctx's error.
func (n *Node) FSContext(ctx context.Context, root cid.Cid) fs.FS {
	return &tree{root: root, read: func() (context.Context, reading) { return n.read(ctx) }}
}

type tree struct {
	root cid.Cid
	read func() (context.Context, reading) // begins one operation, since io/fs passes no context
}

var (
	_ fs.ReadDirFS  = (*tree)(nil)
	_ fs.StatFS     = (*tree)(nil)
	_ fs.ReadLinkFS = (*tree)(nil)
)

// Open implements fs.FS.
func (t *tree) Open(name string) (fs.File, error) {
	ctx, r := t.read()
	link, err := lookUp(ctx, r.session, t.root, name, followLast)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: r.abandon(err)}
	}
	if link.Type == unixfs.TypeDir {
		r.hold(link.Cid)
		return &openDir{r: r, name: name, link: link, links: unixfs.List(ctx, r.session, link.Cid)}, nil
	}
	f, err := r.file(ctx, link.Cid, retain.StreamOptions{})
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: r.abandon(err)}
	}
	return &openFile{File: f, link: link}, nil
}

// Stat implements fs.StatFS.
func (t *tree) Stat(name string) (fs.FileInfo, error) { return t.stat("stat", name, followLast) }

// Lstat implements fs.ReadLinkFS.
func (t *tree) Lstat(name string) (fs.FileInfo, error) { return t.stat("lstat", name, keepLast) }

func (t *tree) stat(op, name string, last lastLink) (fs.FileInfo, error) {
	ctx, r := t.read()
	defer r.close()
	link, err := lookUp(ctx, r.session, t.root, name, last)
	if err != nil {
		return nil, &fs.PathError{Op: op, Path: name, Err: r.abandon(err)}
	}
	return info{link}, nil
}

// ReadLink implements fs.ReadLinkFS.
func (t *tree) ReadLink(name string) (target string, err error) {
	ctx, r := t.read()
	defer r.close()
	link, err := lookUp(ctx, r.session, t.root, name, keepLast)
	if err == nil {
		target, err = readTarget(ctx, r.session, link)
	}
	if err != nil {
		return "", &fs.PathError{Op: "readlink", Path: name, Err: r.abandon(err)}
	}
	return target, nil
}

// ReadDir implements fs.ReadDirFS.
func (t *tree) ReadDir(name string) ([]fs.DirEntry, error) {
	f, err := t.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	d, ok := f.(*openDir)
	if !ok {
		return nil, &fs.PathError{Op: "readdir", Path: name, Err: errNotDir}
	}
	return d.ReadDir(-1)
}

type openFile struct {
	*File
	link unixfs.Link
}

func (f *openFile) Stat() (fs.FileInfo, error) { return info{f.link}, nil }

type openDir struct {
	r       reading
	name    string
	link    unixfs.Link
	links   iter.Seq2[unixfs.Link, error] // nil once they have been read into entries
	entries []fs.DirEntry                 // those that ReadDir has yet to return
}

func (d *openDir) Stat() (fs.FileInfo, error) { return info{d.link}, nil }
func (d *openDir) Close() error               { d.r.close(); return nil }

func (d *openDir) Read([]byte) (int, error) {
	return 0, &fs.PathError{Op: "read", Path: d.name, Err: errors.New("is a directory")}
}

// ReadDir implements fs.ReadDirFile.
func (d *openDir) ReadDir(count int) ([]fs.DirEntry, error) {
	rest, err := use(d.r, d.list)
	if err != nil {
		return nil, &fs.PathError{Op: "readdir", Path: d.name, Err: err}
	}
	if count > 0 && len(rest) == 0 {
		return nil, io.EOF
	}
	if count <= 0 || count > len(rest) {
		count = len(rest)
	}
	d.links, d.entries = nil, rest[count:]
	return rest[:count:count], nil
}

// list returns the entries that are left. It reads all at once: io/fs promises them in order of
// their names, and a sharded directory keeps them in order of their hashes.
func (d *openDir) list() ([]fs.DirEntry, error) {
	if d.links == nil {
		return d.entries, nil
	}
	var entries []fs.DirEntry
	for l, err := range d.links {
		if err != nil {
			return nil, err
		}
		entries = append(entries, fs.FileInfoToDirEntry(info{l}))
	}
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	return entries, nil
}

// info is a Link as fs.FileInfo.
type info struct{ link unixfs.Link }

func (i info) Name() string       { return i.link.Name }
func (i info) Size() int64        { return int64(i.link.Size) }
func (i info) ModTime() time.Time { return i.link.ModTime }
func (i info) IsDir() bool        { return i.link.Type == unixfs.TypeDir }
func (i info) Sys() any           { return i.link }

// Mode returns default permissions if the DAG records none.
func (i info) Mode() fs.FileMode {
	perm := i.link.Mode.Perm()
	switch i.link.Type {
	case unixfs.TypeDir:
		return fs.ModeDir | cmp.Or(perm, 0o755)
	case unixfs.TypeSymlink:
		return fs.ModeSymlink | 0o777
	case unixfs.TypeUnknown:
		return fs.ModeIrregular
	default:
		return cmp.Or(perm, 0o644)
	}
}
