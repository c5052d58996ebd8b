package scan

import (
	"archive/tar"
	"cmp"
	"context"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/fsio/infile"
)

// PackChanges writes the tree n of the folder root, and reads only the nodes that lack a CID. It returns them in the
// order in which an add reports them. A node that has changed since its scan is replaced by its last version, and
// restless gets its path. If it is part of a database or a store, the error is infile.ErrChanged instead.
func (p *Packer) PackChanges(ctx context.Context, t *tar.Writer, root string, n, last *Node, restless func(at string)) ([]*Node, error) {
	c := changes{Packer: p, out: t, root: root, restless: restless, written: make(map[*Node]bool)}
	for _, file := range p.ahead {
		c.written[file] = true
	}
	_, err := c.pack(ctx, ".", n, last, false)
	return slices.Concat(p.ahead, c.files, c.folders), err
}

// PackAhead writes a [Node.Part], which may be nil. PackChanges must follow in the same tar, with a tree that has the
// part's files, and does not read them again. The error is infile.ErrChanged if one has changed since its scan.
func (p *Packer) PackAhead(ctx context.Context, t *tar.Writer, root string, part *Node) error {
	var changed error
	c := changes{Packer: p, out: t, root: root}
	c.restless = func(at string) {
		changed = &fs.PathError{Op: "read", Path: filepath.Join(root, at), Err: infile.ErrChanged}
	}

	_, err := c.pack(ctx, ".", part, nil, false)
	p.ahead = c.files
	return cmp.Or(err, changed)
}

// changes is one call of PackChanges.
type changes struct {
	*Packer
	out            *tar.Writer
	root           string
	restless       func(at string)
	written        map[*Node]bool // by PackAhead
	files, folders []*Node
}

// pack writes n, and returns the node that it has written: n, last if n has changed since its scan, or nil. A bound
// node is part of a database or a store, so it cannot fall back to its last version without the other parts.
func (c *changes) pack(ctx context.Context, at string, n, last *Node, bound bool) (*Node, error) {
	if n == nil || c.written[n] {
		return n, nil
	}
	if n.Cid != "" {
		return n, c.out.WriteHeader(adapter.StoredHeader(at, n.Cid, n.Tsize))
	}

	// The node must be read from the disk, which may have changed since the scan.
	name := filepath.Join(c.root, at)
	info, unchanged := n.verify(name, at == ".")
	switch {
	case unchanged:
	case at == ".":
		return nil, &fs.PathError{Op: "read", Path: c.root, Err: errMoved}
	case bound:
		return nil, &fs.PathError{Op: "read", Path: name, Err: infile.ErrChanged}
	default:
		c.restless(at)
		return c.pack(ctx, at, last, nil, false)
	}

	if n.IsDir {
		return n, c.folder(ctx, at, info, n, last, bound || n.isStore() || last.isStore())
	}

	c.files = append(c.files, n)
	if n.InMemory {
		n.Sum = checksum(ctx, name)
	}
	if !bound {
		return n, c.entry(c.out, name, at, fs.FileInfoToDirEntry(info), nil)
	}

	// A bound file must keep its stamp until it has been read. A lent file is read later, by the p2p node, so the tar
	// entry carries the expected change time.
	records := map[string]string{adapter.PAXChangeTime: strconv.FormatInt(n.Stamp.Changed, 10)}
	err := c.entry(c.out, name, at, fs.FileInfoToDirEntry(info), records)
	if _, unchanged := n.verify(name, false); !unchanged {
		err = &fs.PathError{Op: "read", Path: name, Err: infile.ErrChanged}
	}
	return n, err
}

// folder writes the folder n, and replaces its entries by the nodes that were actually written.
func (c *changes) folder(ctx context.Context, at string, info fs.FileInfo, n, last *Node, bound bool) error {
	if err := c.entry(c.out, filepath.Join(c.root, at), at, fs.FileInfoToDirEntry(info), nil); err != nil {
		return err
	}

	scanned := *n
	n.Entries = nil
	for _, e := range scanned.Entries {
		isBound := bound || (e.Cid == "" && !e.IsDir && isDatabase(e.Name, &scanned, last))
		packed, err := c.pack(ctx, path.Join(at, e.Name), e, last.Find(e.Name), isBound)
		if err != nil {
			return err
		}
		n.add(packed)
	}

	c.folders = append(c.folders, n)
	return nil
}

// verify reports whether a path still has the type of n and, unless that is a folder, its stamp.
func (n *Node) verify(name string, isRoot bool) (fs.FileInfo, bool) {
	stat := os.Lstat
	if isRoot {
		stat = os.Stat
	}
	info, err := stat(name)
	if err != nil || info.IsDir() != n.IsDir {
		return nil, false
	}
	return info, n.IsDir || n.Stamp.matches(stampOf(info))
}
