package extract

import (
	"cmp"
	"context"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/inplace"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

// An older copy has more to give than the file at the same path: inner nodes, and files under other names. The target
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
			if err := s.node.Suggest(ctx, nodes); err != nil {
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
	for _, e := range a.first.Files {
		top, _, info := a.older(&e)
		if info == nil || !info.IsDir() || e.Size == 0 {
			continue
		}
		budget := 2 * e.Size
		_ = fs.WalkDir(a.target.Top().FS(), top, func(at string, _ fs.DirEntry, _ error) error {
			budget -= linkSize + a.rebuild(ctx, tree, at)
			if budget < 0 {
				return fs.SkipAll
			}
			return ctx.Err()
		})
	}
	_, _ = tree.Finish(ctx, nil)
}

// rebuild adds a path to tree, unless it is a foreign or large file, and returns the bytes that it has read.
func (a *assembly) rebuild(ctx context.Context, tree *build.Tree, at string) int64 {
	p, info, err := a.target.Find(at)
	if err != nil {
		return 0
	}
	if !info.IsDir() {
		if v, origin := a.origins.inspect(at, p, info); origin == foreign {
			return min(v.Size, RereadSizeMax)
		}
	}

	// If the sender has recorded a mode or a time for the root, it has probably done so for every entry. The history
	// knows better.
	mode, mtime := fs.FileMode(0), time.Time{}
	if d, known := a.history.deliveryAt(at); known {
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
			return info.Size()
		}
	}
	return 0
}

// offerRenamed searches the target for files of earlier downloads that have the size of a pending file, and offers them
// to the node. One offer for each is enough, since the node takes any leaf of the tree from any offer. Hidden files are
// left alone.
func (a *assembly) offerRenamed(ctx context.Context, tree []assemble.Entry) error {
	wanted, compared := make(map[int64]int), make(map[string]int64) // IDs by size; sizes by path
	for _, e := range a.pending {
		wanted[e.Size] = e.ID
		compared[string(e.Path)] = e.Size
	}

	var offers []assemble.Offer
	flush := func() error {
		_, err := a.offer(ctx, offers)
		for _, o := range offers {
			o.File.Close()
		}
		offers = nil
		return err
	}

	budget := 2*len(tree) + strangersMax
	err := fs.WalkDir(a.target.Top().FS(), ".", func(at string, d fs.DirEntry, err error) error {
		budget--
		_, same := a.same[at]
		switch {
		case budget < 0:
			return fs.SkipAll
		case err != nil || same || at == ".":
			return nil
		case d.IsDir() && (strings.HasPrefix(d.Name(), ".") || outfile.IsStage(d.Name())):
			return fs.SkipDir
		case !d.Type().IsRegular() || strings.HasPrefix(d.Name(), "."):
			return nil
		}

		// Skip a file of an unwanted size, and one that offerOlder has compared with an entry of its size.
		p, info, err := a.target.Find(at)
		if err != nil || wanted[info.Size()] == 0 || compared[at] == info.Size() {
			return nil
		}
		_, origin := a.origins.inspect(at, p, info)
		if origin == foreign {
			return nil
		}

		if f, err := p.OpenRead(); err == nil {
			offers = append(offers, assemble.Offer{ID: wanted[info.Size()], Path: []byte(p.Path()), File: f, Elsewhere: true, Private: a.withholds(origin)})
		}
		if len(offers) == assemble.OffersMax {
			return flush()
		}
		return nil
	})
	return cmp.Or(err, flush())
}
