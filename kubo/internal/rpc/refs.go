package rpc

import (
	"context"
	"errors"
	"strings"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/node"
)

// walkAhead is how many siblings a walk asks peers for before it needs them.
const walkAhead = 32

// edge is a link on a walk. The edge to the root has depth 0, and its from is undefined.
type edge struct {
	codec.Link
	from  cid.Cid
	depth int64
	ahead []cid.Cid // to prefetch before the visit
}

// walk visits the edges below root, depth first and in the order of their blocks. visit returns the block whose links
// are to follow, or the zero Block.
func walk(ctx context.Context, g *node.Session, root cid.Cid, visit func(edge) (block.Block, error)) error {
	defer g.Hold(root)()
	first := codec.Link{Cid: root}
	return dag.DepthFirst(ctx, edge{Link: first, ahead: []cid.Cid{root}}, func(e edge) ([]edge, error) {
		if len(e.ahead) > 0 {
			g.Prefetch(ctx, e.ahead...)
		}
		b, err := visit(e)
		if err != nil || !b.Cid().Defined() {
			return nil, err
		}
		links, err := codec.Links(b)
		edges, cids := make([]edge, len(links)), make([]cid.Cid, len(links))
		for i, l := range links {
			edges[i], cids[i] = edge{Link: l, from: e.Cid, depth: e.depth + 1}, l.Cid
			if i%walkAhead == 0 {
				edges[i].ahead = cids[i:min(len(cids), i+2*walkAhead)]
			}
		}
		return edges, err
	})
}

type ref struct{ Ref, Err string }

// refs fetches every block that it names. Clients use that to warm a node's cache.
func (s *server) refs(ctx context.Context, c *call) error {
	format, depthMax, unique := c.text("format", "<dst>"), int64(1), c.bool("unique", false)
	if c.bool("recursive", false) {
		depthMax = c.int("max-depth", -1)
	}
	if c.bool("edges", false) {
		if format != "<dst>" {
			return errors.New("using format argument with edges is not allowed")
		}
		format = "<src> -> <dst>"
	}

	g := s.node.Session(ctx)
	roots, err := s.resolveAll(ctx, g, c.args)
	seen := make(map[cid.Cid]int64) // the least depth; only with unique
	visit := func(e edge) (block.Block, error) {
		// With unique, a block is listed once. Under a depth limit it is still walked again if it turns up nearer to a
		// root, because more of its descendants are then within the limit. A root is walked, but not listed.
		depth, again := seen[e.Cid]
		if again && e.depth > 0 && (depthMax < 0 || depth <= e.depth) {
			return block.Block{}, nil
		}

		b, err := g.Get(ctx, e.Cid)
		if err == nil && e.depth > 0 && !again {
			text := strings.ReplaceAll(strings.ReplaceAll(format, "<src>", c.spell(e.from)), "<dst>", c.spell(e.Cid))
			err = c.emit(ref{Ref: strings.ReplaceAll(text, "<linkname>", e.Name)})
		}
		if unique && e.depth > 0 {
			seen[e.Cid] = e.depth
		}

		// The zero Block keeps walk from descending.
		if e.depth == depthMax {
			b = block.Block{}
		}
		return b, err
	}

	for i := 0; err == nil && i < len(roots); i++ {
		err = walk(ctx, g, roots[i], visit)
	}
	return err
}

func (s *server) refsLocal(ctx context.Context, c *call) error {
	for id, err := range s.node.Blocks(ctx) {
		if err == nil {
			err = c.emit(ref{Ref: c.spell(asRaw(id))})
		}
		if err != nil {
			return err
		}
	}
	return nil
}
