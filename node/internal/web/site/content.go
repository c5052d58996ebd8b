package site

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/unixfs"
)

// detourMax is how many names the symlinks on one path may add to it. It also ends loops.
const detourMax = 128

// Blocks is the source of one request.
type Blocks interface {
	block.Getter
	block.Prefetcher
	// Stream announces that the DAG below root will be read, whole or in parts.
	Stream(root cid.Cid, whole bool)
}

// Content is a file or folder.
type Content struct {
	Blocks Blocks
	Files  unixfs.FileOptions // faster ways to the same blocks
	Path   unixfs.Path
	Name   string // untrusted
	// Check returns the denial of an entry, given by its path below dir, or of dir itself.
	Check func(dir unixfs.Path, below string, c cid.Cid) error
	// Thumbnail returns a small JPEG of a file, or no bytes if the file has none.
	Thumbnail func(ctx context.Context, file cid.Cid) ([]byte, error)

	Date     time.Time // of archive entries that record none
	FileSize uint64    // of the root, if that is known to be a file; else 0
	Remote   bool      // reading a block may cost the sender an upload
}

// A trail leads from a root to an entry, through no symlink. The Size of a raw block is not set, since it is not read.
type trail []unixfs.Link

func (t trail) end() unixfs.Link { return t[len(t)-1] }

func (t trail) path() unixfs.Path {
	p := unixfs.Path{Root: t[0].Cid}
	for _, l := range t[1:] {
		p.Segments = append(p.Segments, l.Name)
	}
	return p
}

// resolve follows the content's path.
func (c Content) resolve(ctx context.Context) (trail, error) {
	root, err := c.stat(ctx, c.Path.Root)
	if err != nil {
		return nil, err
	}
	if root.Type == unixfs.TypeSymlink {
		return nil, errSymlink
	}
	t, err := c.follow(ctx, trail{root}, c.Path.Segments)
	if err != nil {
		return nil, err
	}
	return t, c.checkBoth(c.Path, "", t)
}

// checkBoth returns the denial of an entry, by the path that was asked for or by the one that its symlinks lead to.
func (c Content) checkBoth(dir unixfs.Path, below string, t trail) error {
	return errors.Join(c.Check(dir, below, t.end().Cid), c.Check(t.path(), "", t.end().Cid))
}

// follow extends a trail by names, and follows symlinks as a file system does. The error is errSymlink if one leads
// above the trail's root, to nothing, or in a circle.
func (c Content) follow(ctx context.Context, t trail, names []string) (trail, error) {
	t = slices.Clone(t)
	// detour counts the names that symlinks have added to the path. Its limit ends circles.
	detour := 0
	for len(names) > 0 {
		name := names[0]
		names = names[1:]
		switch {
		case t.end().Type != unixfs.TypeDir:
			return nil, missing(detour)
		case name == "" || name == ".":
			continue
		case name == ".." && len(t) == 1:
			return nil, errSymlink
		case name == "..":
			t = t[:len(t)-1]
			continue
		}

		next, err := unixfs.Follow(ctx, c.Blocks, unixfs.Path{Root: t.end().Cid, Segments: []string{name}})
		if errors.As(err, new(*unixfs.NoLinkError)) {
			return nil, missing(detour)
		} else if err != nil {
			return nil, err
		}
		l, err := c.stat(ctx, next)
		if err != nil {
			return nil, err
		}
		if l.Type != unixfs.TypeSymlink {
			l.Name = name
			t = append(t, l)
			continue
		}

		// The names of a symlink's target take the place of the link.
		target, err := c.readLink(ctx, next)
		if err != nil {
			return nil, err
		}
		detour += strings.Count(target, "/") + 1
		if target == "" || target[0] == '/' || detour > detourMax {
			return nil, errSymlink
		}
		names = append(strings.Split(target, "/"), names...)
	}
	return t, nil
}

// missing returns the refusal of a path that leads to nothing.
func missing(detour int) error {
	if detour > 0 {
		return errSymlink
	}
	return errNoEntry
}

// stat reads no raw block, which is always a file and nothing but content.
func (c Content) stat(ctx context.Context, at cid.Cid) (unixfs.Link, error) {
	if at.Type() == cid.Raw {
		return unixfs.Link{Cid: at, Type: unixfs.TypeFile}, nil
	}
	return unixfs.Stat(ctx, c.Blocks, at)
}

func (c Content) readLink(ctx context.Context, at cid.Cid) (string, error) {
	b, err := c.Blocks.Get(ctx, at)
	if err != nil {
		return "", err
	}
	n, err := codec.Decode(b)
	return string(n.Data), err
}
