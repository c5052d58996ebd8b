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
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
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

// Verified is the result of Verify.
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
func (k *Collector) Verify(ctx context.Context, refetch func(context.Context, cid.Cid) bool, report func(Problem)) (Verified, error) {
	// Hash the stored blocks. The damage that was found is repaired and reported even if that pass has failed.
	var damaged []Problem
	store, err := k.disk.Verify(ctx, func(c cid.Cid, err error) { damaged = append(damaged, Problem{Cid: c, Err: err}) })
	res := Verified{Blocks: store.Blocks, Bytes: store.Bytes, Corrupt: store.Corrupt}
	for _, p := range damaged {
		p.Repaired = refetch(ctx, p.Cid)
		if p.Repaired {
			res.Repaired++
		}
		report(p)
	}
	if err != nil {
		return res, err
	}

	// Hash the parts of the user's files that in-place roots need.
	roots, err := k.Roots(ctx)
	if err != nil {
		return res, fmt.Errorf("verify: %w", err)
	}
	var inPlace []cid.Cid
	for _, r := range roots {
		if r.InPlace && !r.Partial {
			inPlace = append(inPlace, r.Cid)
		}
	}
	intact, err := k.FindIntact(ctx, inplace.Content, inPlace)
	if err != nil {
		return res, fmt.Errorf("verify: %w", err)
	}

	// Walk the roots, to find the blocks that are missing.
	onlyInFile := func(ctx context.Context, c cid.Cid) bool { return intact.Has(c) || k.onlyInFile(ctx, c) }
	walker := dag.Walker{Blocks: k.store, Size: k.store.Size, InPlace: onlyInFile, Seen: new(dag.Set)}
	c := rootCheck{collector: k, walker: walker, intact: intact, refetch: refetch, report: report, files: make(map[string]bool)}
	// Roots that promise copies come first, since a block is visited once.
	slices.SortStableFunc(roots, func(a, b Root) int { return cmp.Compare(rank(a), rank(b)) })
	for _, r := range roots {
		if r.Partial {
			continue
		}
		err := walker.Walk(ctx, r.Cid, func(n *dag.Node) error { return c.check(ctx, r, n) })
		if err != nil && !errors.Is(err, ErrNotKept) {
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

// refetchFailuresMax is the number of failed refetches in a row after which Verify stops asking peers.
const refetchFailuresMax = 3

// rootCheck looks for blocks that roots need.
type rootCheck struct {
	collector *Collector
	walker    dag.Walker // reads no leaf: all stored blocks have just been hashed
	intact    Intact     // these have been hashed too
	refetch   func(context.Context, cid.Cid) bool
	report    func(Problem)
	missing   int64
	failures  int // to fetch, since the last success

	blocks, bytes int64           // read from the user's files
	files         map[string]bool // that were reported
}

// check reports a block that a root lacks, and replaces n if a peer has it. It returns ErrNotKept if the root was
// removed after the roots were listed.
func (p *rootCheck) check(ctx context.Context, r Root, n *dag.Node) (err error) {
	if n.State == dag.InPlace {
		if err := p.checkFile(ctx, r, n); err != nil {
			return err
		}
	}
	switch {
	case n.Err == nil || n.State == dag.Invalid:
		return n.Err
	case !p.collector.isRoot(ctx, r.Cid):
		return ErrNotKept
	}
	repaired := p.failures < refetchFailuresMax && p.refetch(ctx, n.Cid)
	p.report(Problem{Cid: n.Cid, Err: n.Err, Root: r.Cid, Repaired: repaired})
	if !repaired {
		p.failures++
		p.missing++
		return nil
	}
	p.failures = 0
	*n, err = p.walker.Load(ctx, n.Cid)
	return err
}

// checkFile hashes a leaf that only a user's file holds. A root that is not in place has lost its copy, and gets it
// back; if the file cannot supply that, n.Err says why.
func (p *rootCheck) checkFile(ctx context.Context, r Root, n *dag.Node) error {
	if size, ok := p.intact.Size(n.Cid); ok && r.InPlace {
		p.blocks, p.bytes = p.blocks+1, p.bytes+int64(size)
		return nil
	}
	b, err := p.collector.store.Get(ctx, n.Cid)
	p.blocks, p.bytes = p.blocks+1, p.bytes+int64(b.Size())
	bad, isFile := errors.AsType[*inplace.FileError](err)
	switch {
	case isFile && r.InPlace:
		p.missing++
		if !p.files[bad.Path] {
			p.files[bad.Path] = true
			p.report(Problem{Cid: n.Cid, Err: err, Root: r.Cid, File: bad.Path})
		}
		return nil
	case errors.Is(err, block.ErrNotFound):
		n.Err = err
		return nil
	case err != nil || r.InPlace:
		return err
	}
	err = p.collector.store.Put(ctx, b)
	p.report(Problem{Cid: n.Cid, Err: &block.NotFoundError{Cid: n.Cid}, Repaired: err == nil, Root: r.Cid})
	n.Links, n.Err = codec.Links(b)
	return err
}
