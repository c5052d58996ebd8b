package extract

import (
	"context"
	"io/fs"
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/inplace"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

// An older copy has more to give than the file at the same path: inner nodes, and files under other names (seed.go). The target
// may be a home folder, so both searches are in proportion to the download, and pass over foreign files.

const (
	// rebuiltSizeMax is the largest file in bytes that is hashed to save the nodes above it.
	rebuiltSizeMax = 4 << 20
	// linkSize is about what an entry adds to its folder's node, in bytes.
	linkSize = 50
	// suggestionSize is about how many bytes of nodes make one call.
	suggestionSize = 256 << 10
	// strangersMax is how many entries the search for renamed files passes, besides twice those of the tree.
	strangersMax = 1000
	// seedEntriesMax is how many more it passes in a seed that the user has named.
	seedEntriesMax = 1 << 20
)

// suggester passes the inner nodes of a build to a job, in batches.
type suggester struct{ node assemble.Node }

func (s suggester) Put(ctx context.Context, blocks ...block.Block) error {
	var nodes [][]byte
	size := 0
	for i, b := range blocks {
		if _, isLeaf := inplace.Payload(b); !isLeaf {
			nodes = append(nodes, slices.Clone(b.RawData()))
			size += b.Size()
		}
		lastBatch := size > 0 && i == len(blocks)-1
		if size >= suggestionSize || lastBatch {
			if err := s.node.Suggest(ctx, nodes, cid.Undef); err != nil {
				return err
			}
			nodes, size = nil, 0
		}
	}
	return nil
}

// suggest rebuilds the older copies of the root's folders as the sender has probably built them. A wrong guess
// or a failure only means that nodes are fetched.
func (a *assembly) suggest(ctx context.Context) {
	if len(a.history.Origins) == 0 {
		return
	}

	var o build.Options
	if a.first.Cid.Version() == 0 {
		o.Profile = build.V0_2015
	}
	tree := build.NewTree(suggester{a.node}, o)

	// The size of an entry is that of its DAG, or 0 if the node needs no suggestion for it. It limits the work.
	allKnown := true
	for _, e := range a.first.Files {
		top, _, info := a.older(&e)
		if info == nil || !info.IsDir() || e.Size == 0 {
			continue
		}
		budget := 2 * e.Size
		_ = fs.WalkDir(a.target.Top().FS(), top, func(at string, _ fs.DirEntry, _ error) error {
			read, isKnown := a.rebuild(ctx, tree, at)
			budget -= linkSize + read
			allKnown = allKnown && isKnown
			if budget < 0 {
				return fs.SkipAll
			}
			return ctx.Err()
		})
	}

	// The sender learns which parts of its changed nodes the rebuilt ones have, so those must hold no name of the user's.
	if root, err := tree.Finish(ctx, nil); err == nil && allKnown {
		_ = a.node.Suggest(ctx, nil, root.Cid)
	}
}

// rebuild adds a path to tree, unless it is a foreign or large file, and returns the bytes that it has read. isKnown is
// false if it has added anything that the sender may not have.
func (a *assembly) rebuild(ctx context.Context, tree *build.Tree, at string) (read int64, isKnown bool) {
	p, info, err := a.target.Find(at)
	if err != nil {
		return 0, true
	}
	isKnown = a.origins.lists(at)
	if !info.IsDir() {
		v, origin := a.origins.inspect(at, p, info)
		if origin == foreign {
			return min(v.Size, RereadSizeMax), true
		}
		isKnown = isKnown && origin == known
	}

	// If the sender has recorded a mode or a time for the root, it has probably done so for every entry. The history
	// knows better.
	mode, mtime := fs.FileMode(0), time.Time{}
	if d, found := a.history.deliveryAt(at); found {
		mode = d.Mode
	} else if a.root.Mode != 0 {
		mode = info.Mode().Perm()
	}
	if a.root.Time != nil {
		mtime = info.ModTime()
	}

	switch {
	case info.IsDir():
		_ = tree.Dir(at, mode, mtime)
	case !info.Mode().IsRegular():
		target, _ := p.Readlink(p.Name)
		_, _ = tree.Symlink(ctx, at, target, mtime)
	case info.Size() <= rebuiltSizeMax:
		if f, err := p.OpenRead(); err == nil {
			defer f.Close()
			_, _ = tree.File(ctx, at, f, mode, mtime)
			return info.Size(), isKnown
		}
	}
	return 0, isKnown
}
