package retain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/transfer/inplace"
	"github.com/p2pnode/p2pnode/unixfs/codec"
)

// A Problem is a block that no longer hashes to its CID and is now in quarantine, or one that a root needs and
// that is not here.
type Problem struct {
	Cid      cid.Cid
	Err      error
	Repaired bool    // a peer had a good copy, which is stored
	Root     cid.Cid // that needs the missing block; undefined for a damaged one
	File     string  // the user's file that should hold it; its other missing blocks are only counted
}

// Verified counts what Verify found.
type Verified struct {
	Blocks   int64 // read, damaged ones included
	Bytes    int64 // of them
	Corrupt  int64
	Repaired int64 // of the corrupt ones
	Missing  int64 // blocks that roots need, and that could not be fetched again
	Files    int   // in-place files that lack such blocks
}

// Verify hashes every block on the disk, and looks for all blocks below complete roots. Damaged and missing ones
// go to refetch, which reports whether it has stored a good copy, and then to report. It also hashes the blocks that
// roots need of the user's files, but fetches none of those: their disk may only be unplugged.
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
	c := rootCheck{keeper: k, seen: make(Marks), refetch: refetch, report: report, files: make(map[string]bool)}
	// Roots that promise copies come first, since a block is visited once.
	slices.SortStableFunc(roots, func(a, b Root) int { return cmp.Compare(rank(a), rank(b)) })
	for _, r := range roots {
		if r.Partial {
			continue
		}
		if err := c.check(ctx, r); err != nil {
			return res, fmt.Errorf("verify %s %s: %w", r.Kind, r.Cid, err)
		}
	}
	res.Blocks, res.Bytes, res.Missing, res.Files = res.Blocks+c.blocks, res.Bytes+c.bytes, c.missing, len(c.files)
	return res, ctx.Err() // a refetch that was cut short has counted as a missing block
}

func rank(r Root) int {
	if r.InPlace {
		return 1
	}
	return 0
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

	blocks, bytes int64           // read from the user's files
	files         map[string]bool // that were reported
}

// check walks the DAG below root as far as it is here, or can be fetched.
func (p *rootCheck) check(ctx context.Context, r Root) error {
	root, stack := r.Cid, []cid.Cid{r.Cid}
	for len(stack) > 0 {
		c := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		if !p.seen.Visit(c) {
			continue
		}
		if p.keeper.uncopied(ctx, c) {
			if done, err := p.inPlace(ctx, c, r); err != nil {
				return err
			} else if done {
				continue
			}
		}
		links, err := p.links(ctx, c)
		if dag.HasNoLinks(err) {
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
		for _, l := range slices.Backward(links) { // files are read from their start
			stack = append(stack, l.Cid)
		}
	}
	return nil
}

// inPlace hashes a leaf that only a user's file holds. A root that is not in place has lost its copy, and gets it
// back; if the file cannot supply that, done is false.
func (p *rootCheck) inPlace(ctx context.Context, c cid.Cid, r Root) (done bool, _ error) {
	b, err := p.keeper.store.Get(ctx, c)
	p.blocks, p.bytes = p.blocks+1, p.bytes+int64(b.Size())
	bad, isFile := errors.AsType[*inplace.FileError](err)
	switch {
	case err == nil && r.InPlace:
		return true, nil
	case err == nil:
		err = p.keeper.store.Put(ctx, b)
		p.report(Problem{Cid: c, Err: &block.NotFoundError{Cid: c}, Repaired: err == nil, Root: r.Cid})
		return false, err
	case !isFile || !r.InPlace:
		return false, nil
	}
	if p.missing++; !p.files[bad.Path] {
		p.files[bad.Path] = true
		p.report(Problem{Cid: c, Err: err, Root: r.Cid, File: bad.Path})
	}
	return true, nil
}

// links returns those of a block, if it is here. Leaves are not read: they were, when
// all blocks were.
func (p *rootCheck) links(ctx context.Context, c cid.Cid) ([]codec.Link, error) {
	if c.Type() == cid.Raw || p.keeper.uncopied(ctx, c) {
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
