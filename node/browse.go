package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"path"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/fsio/ignore"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Stat describes the file, directory or symlink at path. Like List, it fetches no content that it can do without.
func (n *Node) Stat(ctx context.Context, path unixfs.Path) (unixfs.Link, error) {
	return admitCall(ctx, n, "stat", func(ctx context.Context) (unixfs.Link, error) {
		if err := n.CheckPath(path); err != nil {
			return unixfs.Link{}, err
		}
		s := n.Session(ctx)
		l, err := unixfs.ResolveDescribed(ctx, s, path, n.describer(s))
		if err != nil {
			return unixfs.Link{}, err
		}
		return l, n.denylists.CheckPath(l.Cid, "")
	})
}

// ReadLink returns the target of the symlink at path.
func (n adapterAPI) ReadLink(ctx context.Context, path unixfs.Path) (string, error) {
	return admitCall(ctx, n.Node, "read link", func(ctx context.Context) (string, error) {
		s := n.Session(ctx)
		l, err := n.locate(ctx, s, path)
		if err != nil {
			return "", err
		}
		return readTarget(ctx, s, l)
	})
}

// locate resolves a path that no denylist refuses.
func (n *Node) locate(ctx context.Context, s *Session, path unixfs.Path) (unixfs.Link, error) {
	if err := n.CheckPath(path); err != nil {
		return unixfs.Link{}, err
	}
	return unixfs.Resolve(ctx, s, path)
}

// ListTree is List for all entries below the directory at path, in depth-first order.
func (n *Node) ListTree(ctx context.Context, path unixfs.Path) iter.Seq2[unixfs.Entry, error] {
	path.Segments = slices.Clone(path.Segments)
	return admitSeq(ctx, n, func(ctx context.Context, yield func(unixfs.Entry, error) bool) {
		s := n.Session(ctx)
		root, err := n.locate(ctx, s, path)
		if err != nil {
			yield(unixfs.Entry{}, err)
			return
		}

		defer s.Hold(root.Cid)()
		for e, err := range unixfs.ListTree(ctx, s, root.Cid, n.describer(s)) {
			denied := e.Path != "" && checkEntry(n.denylists, path, e.Path, e.Cid) != nil
			if !denied && !yield(e, err) {
				return
			}
		}
	})
}

// Diff yields the changes from the tree at old to that at next, but none that is denied; see [unixfs.Diff]. It fetches
// only the directories that differ. Tickets are opened first, with OpenTicket.
func (n *Node) Diff(ctx context.Context, old, next unixfs.Path) iter.Seq2[unixfs.Change, error] {
	old.Segments, next.Segments = slices.Clone(old.Segments), slices.Clone(next.Segments)
	return admitSeq(ctx, n, func(ctx context.Context, yield func(unixfs.Change, error) bool) {
		s := n.Session(ctx)
		predecessors := s.expectUpdate(n.holders.AudienceOfPin(n.reader(), old.Root, next.Root))
		var roots [2]cid.Cid
		for i, path := range []unixfs.Path{old, next} {
			err := n.CheckPath(path)
			if err == nil {
				roots[i], err = unixfs.Follow(ctx, s, path)
			}
			if err != nil {
				yield(unixfs.Change{}, err)
				return
			}
			defer s.Hold(roots[i])()
		}

		isDenied := func(root unixfs.Path, below string, l unixfs.Link) bool {
			return l.Cid.Defined() && checkEntry(n.denylists, root, below, l.Cid) != nil
		}
		predecessors.setRoots(roots[0], roots[1], nil)
		for c, err := range unixfs.Diff(ctx, storing{s}, roots[0], roots[1], n.describer(s)) {
			if !isDenied(old, c.Path, c.Old) && !isDenied(next, c.Path, c.New) && !yield(c, err) {
				return
			}
		}
	})
}

// storing is a session whose Get returns once the block is stored, where it can be the predecessor of the next.
type storing struct{ *Session }

func (s storing) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	b, err := s.Session.Get(ctx, c)
	if err == nil {
		_ = s.flush(ctx) // else its successor travels whole
	}
	return b, err
}

// A Selection chooses entries of a tree by Patterns in the syntax of .gitignore, with or without IgnoreCase. A chosen
// folder brings all below it, and a database its journals. The zero value chooses all.
type Selection = ignore.Selection

// ErrNoMatch means that a Selection chooses nothing.
var ErrNoMatch = errors.New("no file or folder matches the patterns")

// selectedMax bounds the paths of a selection, which are held in memory.
const selectedMax = 10_000_000

// selected returns unixfs.WalkOptions.Keeps for the entries below root that only chooses, and the folders above them. It
// is nil if those are all. Only a listing tells folders from files, which a walk would have to fetch.
func (n *Node) selected(ctx context.Context, s *Session, root cid.Cid, only Selection) (keeps func(path string) bool, _ error) {
	chooses, err := only.Compile()
	if chooses == nil {
		return nil, err
	}

	defer s.Hold(root)()
	kept := make(map[string]bool)
	for e, err := range unixfs.ListTree(ctx, s, root, n.describer(s)) {
		isChosen := e.Path != "" && chooses(e.Path, e.Type == unixfs.TypeDir)
		if err != nil && (isChosen || !errors.Is(err, ErrDenied)) { // any other unread entry may be a folder with a match
			return nil, err
		}
		for at := e.Path; isChosen && at != "." && !kept[at]; at = path.Dir(at) {
			kept[at] = true
		}
		if len(kept) > selectedMax {
			return nil, &unixfs.LimitError{What: "selected entries", Max: selectedMax}
		}
	}
	if len(kept) == 0 {
		return nil, cmp.Or(ctx.Err(), fmt.Errorf("select %q: %w", only.Patterns, ErrNoMatch))
	}
	return func(path string) bool { return kept[path] }, nil
}
