package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/unixfs"
)

const (
	// walkTime bounds the walk over the local part of a DAG.
	walkTime = 5 * time.Second
	// walkBlocksMax bounds that walk in blocks.
	walkBlocksMax = 1 << 20
)

// Sizer returns the size of a local block, or block.ErrNotFound.
type Sizer interface {
	Size(context.Context, cid.Cid) (int, error)
}

// presence is how much of a DAG is stored locally.
type presence struct {
	blocks  int
	bytes   int64
	lacking int     // known links that lead to nothing; there may be more below
	first   cid.Cid // of these
	cut     bool    // a limit ended the walk
}

// whole reports whether the whole DAG is stored.
func (p presence) whole() bool { return p.lacking == 0 && !p.cut }

// walkStored walks the local blocks below root.
func (d *Doctor) walkStored(ctx context.Context, root cid.Cid) (presence, error) {
	ctx, cancel := context.WithTimeout(ctx, walkTime)
	defer cancel()
	var p presence
	err := dag.Walker{Blocks: d.Blocks, Size: d.Sizes.Size}.Walk(ctx, root, func(n *dag.Node) error {
		switch {
		case n.State == dag.Invalid:
			return n.Err
		case errors.Is(n.Err, block.ErrNotFound):
			p.lacking, p.first = p.lacking+1, cmp.Or(p.first, n.Cid)
		default:
			p.blocks, p.bytes = p.blocks+1, p.bytes+int64(n.Size)
		}
		if p.blocks == walkBlocksMax {
			cancel()
		}
		return nil
	})
	if err != nil && ctx.Err() != nil {
		p.cut, err = true, nil
	}
	return p, err
}

// checkStored reports how much of a path's content is stored locally, and the first missing block. Missing content needs
// no action yet: the verdict says whether it can be fetched.
func (d *Doctor) checkStored(ctx context.Context, path unixfs.Path) (Finding, presence) {
	const absent, verify = "the content is not stored locally", "check the stored blocks with p2pnode verify"

	// Follow the path through the local blocks.
	lacks := presence{lacking: 1, first: path.Root}
	root, err := unixfs.Follow(ctx, d.Blocks, path)
	switch {
	case errors.As(err, new(*unixfs.NotDirError)):
		return problem(err.Error(), "end the path at the file, or check the whole DAG with p2pnode doctor "+path.Root.String()), presence{}
	case errors.As(err, new(*unixfs.NoLinkError)):
		return problem(err.Error(), "correct the path; p2pnode ls "+path.Root.String()+" lists the root"), presence{}
	case errors.Is(err, block.ErrNotFound):
		if _, err := d.Sizes.Size(ctx, path.Root); err == nil {
			return ok("the root block is stored locally, but the rest of the path is not"), lacks
		}
		return ok(absent), lacks
	case err != nil:
		return problem(err.Error(), "check the path, or "+verify), presence{}
	}

	// Measure the DAG at its end.
	p, err := d.walkStored(ctx, root)
	amount := size(p.bytes) + " in " + count(p.blocks, "block")
	switch {
	case err != nil:
		return problem(err.Error(), verify), p
	case p.blocks == 0:
		return ok(absent), p
	case p.lacking > 0:
		return ok(fmt.Sprintf("part of the content is stored locally: %s; the first missing block is %s", amount, p.first)), p
	case p.cut:
		return ok("at least " + amount + " are stored locally; the rest was not checked"), p
	}
	return ok("all of the content is stored locally: " + amount), p
}
