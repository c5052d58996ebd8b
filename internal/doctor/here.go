package doctor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/retain"
	"github.com/p2pnode/p2pnode/unixfs"
)

const (
	// hereTime is how long it is looked how much of a DAG is here.
	hereTime = 5 * time.Second
	// hereMax is at how many blocks that ends in any case.
	hereMax = 1 << 20
)

// Sizer returns the size of a local block, or block.ErrNotFound.
type Sizer interface {
	Size(context.Context, cid.Cid) (int, error)
}

// presence is how much of some content is here.
type presence struct {
	blocks  int
	bytes   int64
	lacking int     // known links that lead to nothing; there may be more below
	first   cid.Cid // of these
	cut     bool    // there was no time to look at all
}

// whole reports whether all of it is here.
func (p presence) whole() bool { return p.lacking == 0 && !p.cut }

// look walks what is here below root.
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
		if err != nil && !retain.HasNoLinks(err) && ctx.Err() == nil {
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

// checkHere tells how much of what a path leads to is here, and which block is to be asked for.
func (d *Doctor) checkHere(ctx context.Context, path unixfs.Path) (Finding, presence) {
	f := Finding{Name: "here", State: OK}
	lacks := presence{lacking: 1, first: path.Root}
	var noLink *unixfs.NoLinkError
	var noDir *unixfs.NotDirError
	root, err := unixfs.Follow(ctx, d.Blocks, path)
	switch {
	case errors.As(err, &noLink), errors.As(err, &noDir):
		f.State, f.Found, f.Do = Problem, err.Error(), fmt.Sprintf("p2pnode ls %s lists what there is", path.Root)
		return f, presence{}
	case err != nil:
		if _, gone := d.Sizes.Size(ctx, path.Root); gone == nil { // the beginning of the way
			f.Found = "its root is here, and what follows is not"
			return f, lacks
		}
		f.Found = "it is not here"
		return f, lacks
	}
	p, err := d.look(ctx, root)
	some := fmt.Sprintf("%.1f MB, in blocks: %d", float64(p.bytes)/1e6, p.blocks)
	switch {
	case err != nil:
		f.State, f.Found, f.Do = Problem, err.Error(), "p2pnode verify looks at every block"
	case p.blocks == 0:
		f.Found = "it is not here"
	case p.lacking > 0:
		f.Found = "a part of it is here: " + some + "; what is missing first is " + p.first.String()
	case p.cut:
		f.Found = "much of it is here, if not all: " + some
	default:
		f.Found = "all of it is here: " + some
	}
	return f, p
}
