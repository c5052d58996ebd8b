package backup

import (
	"context"
	"fmt"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/transfer/inplace"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

// adoptFiles takes over the references of the old repos into the user's files.
//
// The leaves are as private as the other blocks until relabel, except those that would lose their label there. A public
// folder of a million files so costs no label, and nothing that stays in memory for each leaf.
func (r *restore) adoptFiles(ctx context.Context) error {
	files := r.Collector.Files()
	if files == nil {
		return nil
	}
	isPublic, err := r.holdPublicInPlace(ctx)
	if err != nil {
		return err
	}

	isKnown := func(c cid.Cid) bool {
		_, err := files.Known().Size(ctx, c)
		return err == nil
	}
	for _, old := range r.repos {
		err := files.Adopt(ctx, old.state, r.o.Key || old.sameKey, func(cids []cid.Cid) error {
			r.inPlace = true
			cids = slices.DeleteFunc(cids, isPublic)
			r.store.ProtectCids(r.lease, cids)
			old.blocks = append(old.blocks, cids...)
			return r.hide(ctx, slices.DeleteFunc(cids, isKnown))
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// holdPublicInPlace keeps the DAGs of the public in-place roots from collection until the restore ends. It returns the
// test for those of their blocks that no private root reaches.
func (r *restore) holdPublicInPlace(ctx context.Context) (func(cid.Cid) bool, error) {
	public, private := new(dag.Set), new(dag.Set)
	for s := range r.trustedRoots() {
		if s.InPlace && s.Audience == retain.Everyone {
			r.holds = append(r.holds, r.store.Hold(s.Cid))
			if err := public.AddPartial(ctx, r.store, s.Cid); err != nil {
				return nil, err
			}
		}
	}
	if public.Len() > 0 {
		if err := private.AddPartial(ctx, r.store, r.private...); err != nil {
			return nil, err
		}
	}
	return func(c cid.Cid) bool { return public.Has(c) && !private.Has(c) }, nil
}

// findIntact checks the files of all in-place roots at once.
func (r *restore) findIntact(ctx context.Context) (err error) {
	var inPlace []cid.Cid
	for s := range r.trustedRoots() {
		if s.InPlace && !s.Partial {
			inPlace = append(inPlace, s.Cid)
		}
	}
	r.intact, err = r.Collector.FindIntact(ctx, inplace.Attributes, inPlace)
	if err != nil || !r.intact.Complete() {
		return err
	}

	// The list has an entry for each leaf. It can go once all roots are known to be whole, which countMissing remembers.
	for _, root := range inPlace {
		if missing, err := r.countMissing(ctx, root, true); missing > 0 || err != nil {
			return err
		}
	}
	r.intact = retain.Intact{}
	return nil
}

// noteFiles names the files of an in-place root that have changed.
func (r *restore) noteFiles(ctx context.Context, s retain.Saved) error {
	v, err := r.Collector.FilesBelow(ctx, s.Cid)
	if len(v.Problems) > 0 {
		r.o.Note(fmt.Sprintf("%s %s %s is in place, and %d of its %d files cannot be served until they are restored: %v",
			s.Kind, s.Cid, s.Name, len(v.Problems), v.Files, v.Problems[0]))
	}
	return err
}
