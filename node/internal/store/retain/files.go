package retain

import (
	"context"
	"fmt"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/transfer/inplace"
)

// copySizeMax is how many bytes CopyIn collects for one write, which the store syncs.
const copySizeMax = 8 << 20

// inPlaceKind is a root set without roots. A repo that names it stops the collection of earlier builds, which would
// take an in-place block for deleted, and drop its label as private.
type inPlaceKind struct{}

func (inPlaceKind) Kind() string                                        { return "in-place file" }
func (inPlaceKind) Roots(context.Context) ([]Root, error)               { return nil, nil }
func (inPlaceKind) Has(context.Context, cid.Cid) bool                   { return false }
func (inPlaceKind) Saved(context.Context, ds.Batching) ([]Saved, error) { return nil, nil }

// RecordInPlace names in-place files in the state. Call it before a reference is saved.
func (k *Keeper) RecordInPlace(ctx context.Context) error { return k.Record(ctx, inPlaceKind{}) }

// Files returns the store of in-place blocks, or nil.
func (k *Keeper) Files() *inplace.Store { return k.files }

// uncopied reports whether only a user's file holds c.
func (k *Keeper) uncopied(ctx context.Context, c cid.Cid) bool {
	return k.files != nil && k.files.Uncopied(ctx, c)
}

// eachInPlace visits the leaves below root that a user's file holds. It skips missing blocks.
func (k *Keeper) eachInPlace(ctx context.Context, root cid.Cid, visit func(cid.Cid) error) error {
	if k.files == nil || k.files.Empty() {
		return nil
	}
	seen := make(Marks)
	for stack := []cid.Cid{root}; len(stack) > 0 && ctx.Err() == nil; {
		c := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		if block.Check(c) != nil || !seen.Visit(c) {
			continue
		}
		if k.files.Refers(c) {
			if err := visit(c); err != nil {
				return err
			}
		}
		if c.Type() == cid.Raw || k.uncopied(ctx, c) {
			continue
		}
		links, err := LinksOf(ctx, k.store, c)
		if err != nil && !dag.HasNoLinks(err) {
			return err
		}
		for i := len(links) - 1; i >= 0; i-- { // files are read from their start
			stack = append(stack, links[i].Cid)
		}
	}
	return ctx.Err()
}

// CopyIn stores a copy of each block below root that only a user's file holds, reading it from g. The caller holds root.
func (k *Keeper) CopyIn(ctx context.Context, g block.Getter, root cid.Cid) error {
	lease := k.store.Lease()
	defer k.store.Release(lease)
	var blocks []block.Block
	size := 0
	flush := func() error {
		full := blocks
		if blocks, size = nil, 0; len(full) == 0 {
			return nil
		}
		return k.store.PutLeased(ctx, lease, full)
	}
	err := k.eachInPlace(ctx, root, func(c cid.Cid) error {
		if !k.uncopied(ctx, c) {
			return nil
		}
		b, err := g.Get(ctx, c)
		if err != nil {
			return err
		}
		if blocks, size = append(blocks, b), size+b.Size(); size < copySizeMax && c.Type() == cid.Raw {
			return nil
		}
		return flush() // the walk follows the links of a copy alone
	})
	if err == nil {
		err = flush()
	}
	if err != nil {
		return fmt.Errorf("copy in-place blocks: %w", err)
	}
	return nil
}

// FilesBelow describes the user's files on which the DAGs below roots depend.
func (k *Keeper) FilesBelow(ctx context.Context, roots ...cid.Cid) (v inplace.Survey, _ error) {
	for _, root := range roots {
		err := k.eachInPlace(ctx, root, func(c cid.Cid) error {
			if k.uncopied(ctx, c) {
				k.files.Inspect(&v, c)
			} else {
				k.files.CountCopy(&v, c)
			}
			return nil
		})
		if err != nil {
			return v, fmt.Errorf("check the in-place files of %s: %w", root, err)
		}
	}
	return v, nil
}
