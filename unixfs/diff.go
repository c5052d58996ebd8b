package unixfs

import (
	"bytes"
	"context"
	"errors"
	"io"
	"iter"
	"maps"
	"slices"

	"github.com/ipfs/go-cid"
	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/block"
)

const (
	// diffGetsMax is how many blocks a Diff requests at once.
	diffGetsMax = 64
	// diffEntriesMax bounds the links that a Diff holds of one directory, which take about 200 bytes each.
	diffEntriesMax = 1 << 22
	// compareSize is how many bytes of two files are compared at once.
	compareSize = 64 << 10
)

// A Change is a path at which two trees differ. Old or New is zero if that tree lacks the path.
type Change struct {
	Path     string // "" is the root
	Old, New Link
}

// Diff yields the changes from the tree below old to that below next, in depth-first order of names. An added or removed
// directory is one change. A file has changed if its bytes, or its recorded mode or time have; a directory, if its mode has.
//
// Diff skips what the trees share, also inside a sharded directory. It reads a file's content only if describe leaves it
// out and it is one block, or if the trees have cut a file of the same size differently. An error ends the sequence.
//
// It gets each old block before the new one at its place, so that a getter can fetch only the differences of that.
func Diff(ctx context.Context, g block.Getter, old, next cid.Cid, describe Describer) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		d := differ{g: g, describe: describe, yield: yield}
		roots := []Change{{Old: Link{Cid: old}, New: Link{Cid: next}}}
		if err := d.visit(ctx, roots, 0); err != nil && err != errEnough {
			yield(Change{}, err)
		}
	}
}

var errEnough = errors.New("the loop has ended")

type differ struct {
	g        block.Getter
	describe Describer
	yield    func(Change, error) bool
	links    uint64 // visited so far
}

// visit yields the changes at and below the given paths, whose links are not described yet.
func (d *differ) visit(ctx context.Context, pairs []Change, depth int) error {
	pairs = slices.DeleteFunc(pairs, func(c Change) bool { return c.Old.Cid == c.New.Cid })
	for _, side := range []func(*Change) *Link{func(c *Change) *Link { return &c.Old }, func(c *Change) *Link { return &c.New }} {
		if err := d.complete(ctx, pairs, side); err != nil {
			return err
		}
	}

	for _, c := range pairs {
		differs, err := d.differs(ctx, c.Old, c.New)
		if err != nil {
			return err
		}
		if differs && !d.yield(c, nil) {
			return errEnough
		}
		if c.Old.Type != TypeDir || c.New.Type != TypeDir {
			continue
		}

		entries, err := d.entries(ctx, c, depth)
		if err == nil {
			err = d.visit(ctx, entries, depth+1)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// complete gives the links of one side their types, sizes, modes and times.
func (d *differ) complete(ctx context.Context, pairs []Change, side func(*Change) *Link) error {
	var unknown []Link
	paths := make(map[*Link]string)
	for i := range pairs {
		l := side(&pairs[i])
		if !l.Cid.Defined() {
			continue
		}
		at := place{cid: l.Cid, link: *l}
		onlyStat(&at)
		*l = at.link
		if !at.known {
			unknown, paths[l] = append(unknown, *l), pairs[i].Path
		}
	}

	described := d.describe(ctx, unknown)
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(diffGetsMax)
	for l, path := range paths {
		if found, ok := described[l.Cid]; ok {
			found.Name = l.Name
			*l = found
			continue
		}
		group.Go(func() (err error) {
			*l, err = stat(ctx, d.g, *l, path)
			return err
		})
	}
	return group.Wait()
}

// differs reports whether two entries with different CIDs make a change.
func (d *differ) differs(ctx context.Context, a, b Link) (bool, error) {
	switch {
	case a.Type != b.Type || a.Type == TypeUnknown || a.Size != b.Size || a.Mode != b.Mode:
		return true, nil
	case a.Type == TypeDir:
		return false, nil
	case !a.ModTime.Equal(b.ModTime):
		return true, nil
	case a.Cid.Prefix() == b.Cid.Prefix() && a.Tsize == b.Tsize: // they are encoded alike, so the hash speaks of the bytes
		return true, nil
	}
	return d.bytesDiffer(ctx, a.Cid, b.Cid)
}

// bytesDiffer reads two files or symlinks of one size up to their first difference.
func (d *differ) bytesDiffer(ctx context.Context, a, b cid.Cid) (bool, error) {
	var walkers [2]*Walker
	for i, c := range []cid.Cid{a, b} {
		walkers[i] = NewWalker(ctx, d.g, c, WalkOptions{WindowBytes: readAheadMin})
		defer walkers[i].Close()
		if _, err := walkers[i].Next(); err != nil {
			return false, err
		}
	}

	var parts [2]bytes.Buffer
	for {
		for i, w := range walkers {
			parts[i].Reset()
			if _, err := parts[i].ReadFrom(io.LimitReader(w, compareSize)); err != nil {
				return false, err
			}
		}
		if same := bytes.Equal(parts[0].Bytes(), parts[1].Bytes()); !same || parts[0].Len() == 0 {
			return !same, nil
		}
	}
}

// entries pairs the entries of two directories by name. It descends their HAMTs in step, and leaves out the entries of
// a node that both have at the same position.
func (d *differ) entries(ctx context.Context, dirs Change, depth int) ([]Change, error) {
	var nodes [2][]place
	for side, l := range []Link{dirs.Old, dirs.New} {
		root := rootPlace(l.Cid, kindEntry)
		root.path, root.depth = dirs.Path, depth
		nodes[side] = []place{root}
	}

	byPath := make(map[string]Change)
	for len(nodes[0])+len(nodes[1]) > 0 {
		var below [2][]place
		for side := range nodes {
			err := d.eachChild(ctx, unshared(nodes[side], nodes[1-side]), func(child place) error {
				c := byPath[child.path]
				c.Path = child.path
				switch {
				case len(byPath)+len(below[side]) > diffEntriesMax:
					return &LimitError{What: "differing entries in one directory", Max: diffEntriesMax}
				case child.kind == kindShard:
					below[side] = append(below[side], child)
					return nil
				case side == 0:
					c.Old = child.link
				default:
					c.New = child.link
				}
				byPath[child.path] = c
				return nil
			})
			if err != nil {
				return nil, err
			}
		}
		nodes = below
	}

	var pairs []Change
	for _, path := range slices.Sorted(maps.Keys(byPath)) {
		pairs = append(pairs, byPath[path])
	}
	return pairs, nil
}

// unshared returns the nodes of one level of a HAMT that the same level of another lacks.
func unshared(nodes, others []place) []place {
	type position struct {
		hash  uint64
		width int
	}
	theirs := make(map[position]cid.Cid, len(others))
	for _, p := range others {
		theirs[position{p.hash, p.width}] = p.cid
	}
	return slices.DeleteFunc(slices.Clone(nodes), func(p place) bool { return theirs[position{p.hash, p.width}] == p.cid })
}

// eachChild gets nodes of a directory, some at a time, and calls f with their children.
func (d *differ) eachChild(ctx context.Context, nodes []place, f func(place) error) error {
	for batch := range slices.Chunk(nodes, diffGetsMax) {
		expanded := make([]grown, len(batch))
		group, ctx := errgroup.WithContext(ctx)
		for i, p := range batch {
			group.Go(func() (err error) {
				expanded[i], _, err = WalkOptions{}.walk().load(ctx, d.g, p)
				return err
			})
		}
		if err := group.Wait(); err != nil {
			return err
		}

		for _, g := range expanded {
			d.links += uint64(g.links)
			if d.links > LinksMaxDefault {
				return &LimitError{What: "links", Max: LinksMaxDefault}
			}
			for range g.links {
				child, err := g.next()
				if err == nil {
					err = f(child)
				}
				if err != nil {
					return err
				}
			}
		}
	}
	return nil
}
