package retain

import (
	"context"
	"fmt"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/unixfs/codec"
)

// A Problem is a block that no longer hashes to its CID and is now in quarantine, or one that a root needs and
// that is not here.
type Problem struct {
	Cid      cid.Cid
	Err      error
	Repaired bool    // a peer had a good copy, which is stored
	Root     cid.Cid // that needs the missing block; undefined for a damaged one
}

// Verified counts what Verify found.
type Verified struct {
	Blocks   int64 // read, damaged ones included
	Bytes    int64 // of them
	Corrupt  int64
	Repaired int64 // of the corrupt ones
	Missing  int64 // blocks that roots need, and that could not be fetched again
}

// Verify hashes every block on the disk, and looks for all blocks below complete roots. Damaged and missing ones
// go to refetch, which reports whether it has stored a good copy, and then to report.
func (k *Keeper) Verify(ctx context.Context, refetch func(context.Context, cid.Cid) bool, report func(Problem)) (Verified, error) {
	var damaged []Problem
	store, err := k.disk.Verify(ctx, func(c cid.Cid, err error) { damaged = append(damaged, Problem{Cid: c, Err: err}) })
	res := Verified{Blocks: store.Blocks, Bytes: store.Bytes, Corrupt: store.Corrupt}
	for _, p := range damaged {
		if p.Repaired = refetch(ctx, p.Cid); p.Repaired {
			res.Repaired++
		}
		report(p)
	}
	if err != nil {
		return res, err
	}
	roots, err := k.Roots(ctx)
	if err != nil {
		return res, fmt.Errorf("verify: %w", err)
	}
	c := rootCheck{keeper: k, seen: make(Marks), refetch: refetch, report: report}
	for _, r := range roots {
		if r.Partial {
			continue
		}
		if err := c.check(ctx, r.Cid); err != nil {
			return res, fmt.Errorf("verify %s %s: %w", r.Kind, r.Cid, err)
		}
	}
	res.Missing = c.missing
	return res, ctx.Err() // a refetch that was cut short has counted as a missing block
}

// refetchFailuresMax is after how many missing blocks that nobody has, one after the
// other, peers are not asked for more.
const refetchFailuresMax = 3

// rootCheck looks for blocks that roots need.
type rootCheck struct {
	keeper   *Keeper
	seen     Marks
	refetch  func(context.Context, cid.Cid) bool
	report   func(Problem)
	missing  int64
	failures int // to fetch, since the last success
}

// check walks the DAG below root as far as it is here, or can be fetched.
func (p *rootCheck) check(ctx context.Context, root cid.Cid) error {
	stack := []cid.Cid{root}
	for len(stack) > 0 {
		c := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		if !p.seen.Visit(c) {
			continue
		}
		links, err := p.links(ctx, c)
		if HasNoLinks(err) {
			if !p.keeper.keeps(ctx, root) {
				return nil // since the roots were listed
			}
			if links, err = p.lost(ctx, c, root, err); err != nil {
				continue
			}
		}
		if err != nil {
			return err
		}
		for _, l := range links {
			stack = append(stack, l.Cid)
		}
	}
	return nil
}

// links returns those of a block, if it is here. Leaves are not read: they were, when
// all blocks were.
func (p *rootCheck) links(ctx context.Context, c cid.Cid) ([]codec.Link, error) {
	if c.Type() == cid.Raw {
		_, err := p.keeper.store.Size(ctx, c)
		return nil, err
	}
	return LinksOf(ctx, p.keeper.store, c)
}

// lost reports a block that a root needs, and returns its links if a peer has it.
func (p *rootCheck) lost(ctx context.Context, c, root cid.Cid, cause error) ([]codec.Link, error) {
	problem := Problem{Cid: c, Err: cause, Root: root}
	if p.failures < refetchFailuresMax && p.refetch(ctx, c) {
		p.failures, problem.Repaired = 0, true
	} else {
		p.failures++
		p.missing++
	}
	p.report(problem)
	if !problem.Repaired {
		return nil, cause
	}
	return p.links(ctx, c)
}
