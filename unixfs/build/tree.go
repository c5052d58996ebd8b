package build

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Tree builds a directory tree. Files are built as they are added, and directories in Finish. Parent directories are
// created as needed. It is safe for concurrent use.
//
// Paths are relative and slash-separated; "" is the root, which is a directory unless a file or symlink is added
// there.
type Tree struct {
	out *batch
	o   Options

	mu    sync.Mutex // guards the following fields
	root  *dir
	alone *unixfs.Link // a file or symlink in place of root
}

// dir is a directory that is being filled.
type dir struct {
	links   map[string]entry
	dirs    map[string]*dir
	mode    fs.FileMode
	modTime time.Time
}

func newDir() *dir { return &dir{links: map[string]entry{}, dirs: map[string]*dir{}} }

// errExists means that a name is taken.
var errExists = errors.New("an entry with this name already exists")

// NewTree returns an empty tree. It uses only o.Profile and o.Progress.
func NewTree(p block.Putter, o Options) *Tree {
	return &Tree{out: newBatch(p, o), o: o, root: newDir()}
}

// File builds a file from r at path.
func (t *Tree) File(ctx context.Context, path string, r io.Reader, mode fs.FileMode, modTime time.Time) (unixfs.Link, error) {
	o := t.o
	o.Mode, o.ModTime = mode, modTime
	l, err := buildFile(ctx, t.out, r, o)
	if err != nil {
		return unixfs.Link{}, fmt.Errorf("build %s: %w", path, err)
	}
	return t.insert(path, l)
}

// Symlink builds a symbolic link to target at path.
func (t *Tree) Symlink(ctx context.Context, path, target string, modTime time.Time) (unixfs.Link, error) {
	o := t.o
	o.ModTime = modTime
	l, err := buildSymlink(ctx, t.out, target, o)
	if err != nil {
		return unixfs.Link{}, fmt.Errorf("build %s: %w", path, err)
	}
	return t.insert(path, l)
}

// Add links an already built DAG at path.
func (t *Tree) Add(path string, l unixfs.Link) error {
	_, err := t.insert(path, l)
	return err
}

// Find returns the file or symlink at path.
func (t *Tree) Find(path string) (l unixfs.Link, found bool) {
	d, name := t.above(path)
	t.mu.Lock()
	defer t.mu.Unlock()
	if d == nil || d.links[name] == (entry{}) {
		return unixfs.Link{}, false
	}
	return d.links[name].link(name), true
}

// Remove removes the file or symlink at path, if any.
func (t *Tree) Remove(path string) {
	d, name := t.above(path)
	t.mu.Lock()
	defer t.mu.Unlock()
	if d != nil {
		delete(d.links, name)
	}
}

// above returns the parent directory of path, or nil if it does not exist, and the last name of path.
func (t *Tree) above(path string) (*dir, string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	names := strings.Split(path, "/")
	d, last := t.root, len(names)-1
	for _, name := range names[:last] {
		d = d.dirs[name]
		if d == nil {
			break
		}
	}
	return d, names[last]
}

// Dir ensures that path is a directory, and records mode and modTime.
func (t *Tree) Dir(path string, mode fs.FileMode, modTime time.Time) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	names, err := unixfs.SplitPath(path)
	if err != nil {
		return err
	}
	d, err := t.dir(names)
	if err != nil {
		return fmt.Errorf("build %s: %w", path, err)
	}
	d.mode, d.modTime = mode, modTime
	return nil
}

// insert adds l at path, and returns it with its name. A link at "" replaces the root directory, which must be empty.
func (t *Tree) insert(path string, l unixfs.Link) (unixfs.Link, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	names, err := unixfs.SplitPath(path)
	if err != nil {
		return unixfs.Link{}, err
	}

	if len(names) == 0 {
		if t.alone != nil || len(t.root.links)+len(t.root.dirs) > 0 {
			return unixfs.Link{}, fmt.Errorf("build root: %w", errExists)
		}
		t.alone = new(l)
		return l, nil
	}

	last := len(names) - 1
	d, err := t.dir(names[:last])
	if err != nil {
		return unixfs.Link{}, fmt.Errorf("build %s: %w", path, err)
	}
	l.Name = strings.Clone(names[last]) // or it would keep the whole path in memory
	if _, taken := d.links[l.Name]; taken || d.dirs[l.Name] != nil {
		return unixfs.Link{}, fmt.Errorf("build %s: %w", path, errExists)
	}
	d.links[l.Name] = newEntry(l)
	return l, nil
}

// dir finds or makes a directory; the caller holds mu.
func (t *Tree) dir(names []string) (*dir, error) {
	if t.alone != nil {
		return nil, errExists
	}
	d := t.root
	for _, name := range names {
		if _, taken := d.links[name]; taken {
			return nil, errExists
		}
		below := d.dirs[name]
		if below == nil {
			below = newDir()
			d.dirs[name] = below
		}
		d = below
	}
	return d, nil
}

// Finish builds the directories bottom-up and returns the root. It calls visit, if not nil, for each directory, the
// root last. On success, all blocks of the tree are stored.
func (t *Tree) Finish(ctx context.Context, visit func(path string, l unixfs.Link)) (unixfs.Link, error) {
	t.mu.Lock()
	root, alone := t.root, t.alone
	t.mu.Unlock()
	if visit == nil {
		visit = func(string, unixfs.Link) {}
	}

	var l unixfs.Link
	var err error
	if alone != nil {
		l = *alone
	} else {
		l, err = t.finish(ctx, root, "", visit)
	}
	if err != nil {
		t.out.drop()
		return unixfs.Link{}, err
	}

	if err := t.out.flush(ctx); err != nil {
		return unixfs.Link{}, fmt.Errorf("put blocks of tree: %w", err)
	}
	return l, nil
}

// Abort discards an unfinished tree and waits for its goroutines.
func (t *Tree) Abort() { t.out.drop() }

// finish builds the subdirectories of d, and then d, which links to them.
func (t *Tree) finish(ctx context.Context, d *dir, path string, visit func(string, unixfs.Link)) (unixfs.Link, error) {
	b := dirBuilder{out: t.out, profile: t.o.Profile.orDefault(), mode: d.mode, modTime: d.modTime}
	b.links = make([]codec.Link, 0, len(d.links)+len(d.dirs))
	for name, e := range d.links {
		l := e.link(name)
		b.links = append(b.links, codec.Link{Name: name, Cid: l.Cid, Tsize: l.Tsize})
	}
	for _, name := range slices.Sorted(maps.Keys(d.dirs)) {
		l, err := t.finish(ctx, d.dirs[name], strings.TrimPrefix(path+"/"+name, "/"), visit)
		if err != nil {
			return unixfs.Link{}, err
		}
		b.links = append(b.links, codec.Link{Name: name, Cid: l.Cid, Tsize: l.Tsize})
	}

	l, err := b.build(ctx)
	if err != nil {
		return unixfs.Link{}, fmt.Errorf("build directory %q: %w", path, err)
	}
	l.Name = path[strings.LastIndexByte(path, '/')+1:]
	visit(path, l)
	return l, nil
}
