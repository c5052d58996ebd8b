package doctor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
	"github.com/p2pnode/p2pnode/unixfs"
)

const (
	// hereTime bounds the walk over the local part of a DAG.
	hereTime = 5 * time.Second
	// hereMax bounds that walk in blocks.
	hereMax = 1 << 20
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

// look walks the local blocks below root.
func (d *Doctor) look(ctx context.Context, root cid.Cid) (presence, error) {
	ctx, cancel := context.WithTimeout(ctx, hereTime)
	defer cancel()
	var p presence
	seen := make(retain.Marks)
	for stack := []cid.Cid{root}; len(stack) > 0; {
		c := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		if !seen.Visit(c) {
			continue
		}
		if p.cut = ctx.Err() != nil || p.blocks == hereMax; p.cut {
			break
		}
		size, err := sizeOf(ctx, d.Sizes, c)
		switch {
		case errors.Is(err, block.ErrNotFound):
			if p.lacking++; !p.first.Defined() {
				p.first = c
			}
			continue
		case err != nil && ctx.Err() == nil:
			return p, err
		}
		p.blocks++
		p.bytes += int64(size)
		if c.Type() == cid.Raw {
			continue
		}
		links, err := retain.LinksOf(ctx, d.Blocks, c)
		if err != nil && !dag.HasNoLinks(err) && ctx.Err() == nil {
			return p, err
		}
		for i := len(links) - 1; i >= 0; i-- { // the first is looked at first
			stack = append(stack, links[i].Cid)
		}
	}
	return p, nil
}

func sizeOf(ctx context.Context, store Sizer, c cid.Cid) (int, error) {
	if b, inline := block.Inline(c); inline {
		return b.Size(), nil
	}
	return store.Size(ctx, c)
}

// checkHere reports how much of a path's content is stored locally, and the first missing block. Missing content needs
// no action yet: the verdict says whether it can be fetched.
func (d *Doctor) checkHere(ctx context.Context, path unixfs.Path) (Finding, presence) {
	const absent, verify = "the content is not stored locally", "check the stored blocks with p2pnode verify"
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
	p, err := d.look(ctx, root)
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
