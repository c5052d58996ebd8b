package unixfs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/internal/unixfs/shard"
)

// Resolve is like Follow, but gets the target's first block and returns the file, directory or symlink.
func Resolve(ctx context.Context, g block.Getter, p Path) (Link, error) {
	l, err := follow(ctx, g, p)
	if err != nil {
		return Link{}, err
	}
	return stat(ctx, g, l, p.String())
}

// stat completes a link from its target's first block. path is for errors.
func stat(ctx context.Context, g block.Getter, l Link, path string) (Link, error) {
	at := place{cid: l.Cid, kind: kindStat, path: path, to: math.MaxUint64, link: l}
	b, err := getBlock(ctx, g, at)
	if err != nil {
		return Link{}, err
	}
	found, err := growUnixFS(at, b)
	if err != nil {
		return Link{}, fmt.Errorf("resolve %s: %w", path, err)
	}
	return found.link, nil
}

// Follow returns the CID at the end of p, which may be of any codec, without
// getting that block. A path leads through directories by the names of entries,
// and through dag-cbor and dag-json blocks by map keys and list indexes.
//
// It fails with a *NoLinkError if an entry or a field is missing or the path ends
// at a field that is not a link, and with a *NotDirError if the path continues
// below a file. Symlinks are not followed.
func Follow(ctx context.Context, g block.Getter, p Path) (cid.Cid, error) {
	l, err := follow(ctx, g, p)
	return l.Cid, err
}

// follow walks the segments of p for Follow and Resolve, and returns the last link, without getting the block that it
// points to. In a dag-cbor or dag-json block, one step may use several segments.
func follow(ctx context.Context, g block.Getter, p Path) (Link, error) {
	l := Link{Cid: p.Root}
	for i := 0; i < len(p.Segments); {
		at := place{cid: l.Cid, kind: kindEntry, path: p.upTo(i), to: math.MaxUint64, link: l}
		b, err := getBlock(ctx, g, at)
		if err != nil {
			return Link{}, err
		}
		used := 1
		if codec.IsRecord(at.cid) {
			l, used, err = lookUpField(at, b, p.Segments[i:])
		} else {
			l, err = lookUp(ctx, g, at, b, p.Segments[i])
		}
		i += used
		if errors.Is(err, errNoEntry) {
			return Link{}, &NoLinkError{Cid: at.cid, Name: p.Segments[i-1], Path: p.upTo(i)}
		}
		if err != nil {
			return Link{}, err
		}
	}
	return l, nil
}

// lookUpField finds the first link along names in the record b, and returns how many names it used.
func lookUpField(at place, b block.Block, names []string) (l Link, used int, err error) {
	c, used, err := codec.Follow(b, names)
	switch {
	case err != nil:
		return Link{}, used, fmt.Errorf("resolve %s: %w", at.path, err)
	case !c.Defined():
		return Link{}, used, errNoEntry
	}
	return Link{Name: names[used-1], Cid: c}, used, nil
}

// errNoEntry is the result of a lookup that finds no link.
var errNoEntry = errors.New("no entry with this name")

// getBlock gets the block at p, and checks that the getter has returned exactly that CID.
func getBlock(ctx context.Context, g block.Getter, p place) (block.Block, error) {
	if b, ok := block.Inline(p.cid); ok {
		return b, nil
	}
	b, err := g.Get(ctx, p.cid)
	if err == nil && !b.Cid().Equals(p.cid) {
		err = fmt.Errorf("the getter returned the wrong block %s", b.Cid())
	}
	if err != nil {
		return block.Block{}, missing(p, err)
	}
	return b, nil
}

// missing adds the path of an unavailable block to err, or else its CID. A block.ErrNotFound names the CID already.
func missing(p place, err error) error {
	name, err := p.path, notEOF(err)
	if name == "" || strings.HasSuffix(name, p.cid.String()) {
		if errors.Is(err, block.ErrNotFound) {
			return err
		}
		name = p.cid.String()
	}
	return fmt.Errorf("get %s: %w", name, err)
}

// notEOF turns a failure that wraps io.EOF, as that of a broken connection does, into
// io.ErrUnexpectedEOF. A reader would take it for the end of the content.
func notEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return fmt.Errorf("%s: %w", err.Error(), io.ErrUnexpectedEOF)
	}
	return err
}

// lookUp finds an entry of the directory whose first block is b. In a HAMT it gets only the nodes on the path to the
// entry.
func lookUp(ctx context.Context, g block.Getter, at place, b block.Block, name string) (Link, error) {
	path, hash := at.path, shard.Hash(name)
	for {
		at.path = "" // the entries' paths are not needed
		n, err := growUnixFS(at, b)
		if err != nil {
			return Link{}, fmt.Errorf("resolve %s: %w", path, err)
		}
		if n.link.Type != TypeDir && at.kind == kindEntry {
			return Link{}, &NotDirError{Cid: at.cid, Path: path}
		}

		child, err := pick(n, name, hash)
		if err != nil {
			return Link{}, err
		}
		if child.kind == kindEntry {
			return child.link, nil
		}

		at = child
		at.path = path
		if b, err = getBlock(ctx, g, at); err != nil {
			return Link{}, err
		}
	}
}

// pick returns the child of a directory or HAMT node that is the named entry, or the HAMT node that would hold it.
// Errors of other entries are ignored, so that one invalid name does not hide the rest.
func pick(n grown, name string, hash uint64) (place, error) {
	for range n.links {
		child, err := n.next()
		switch {
		case child.kind == kindShard && err == nil && !child.holds(hash):
		case child.kind == kindEntry && child.link.Name != name:
		case err != nil:
			return place{}, err
		default:
			return child, nil
		}
	}
	return place{}, errNoEntry
}

// holds reports whether a name with this hash belongs below the HAMT node at p.
func (p *place) holds(hash uint64) bool {
	w, err := shard.NewWidth(uint64(p.width))
	return err == nil && w.Share(hash, p.level) == p.hash
}

// Stat describes c, from its first block.
func Stat(ctx context.Context, g block.Getter, c cid.Cid) (Link, error) {
	return Resolve(ctx, g, Path{Root: c})
}
