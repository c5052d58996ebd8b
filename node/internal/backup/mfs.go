package backup

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/node/internal/access/labels"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

// revealMFS removes the labels that this or an earlier, perhaps interrupted, restore has given to the public blocks of
// MFS. No root overrides them, so MFS could not read those blocks. One that a private root needs keeps its label.
func (r *restore) revealMFS(ctx context.Context) error {
	public, err := r.publicInMFS(ctx)
	if err != nil || len(public) == 0 {
		return err
	}
	roots, err := r.Keeper.Roots(ctx)
	if err != nil {
		return err
	}
	private := slices.Clone(r.private)
	for _, root := range roots {
		if !root.Mutable && (root.Audience != retain.Everyone || root.MayTurnPrivate) {
			private = append(private, root.Cid)
		}
	}
	needed := new(dag.Set)
	if err := needed.AddPartial(ctx, r.store, private...); err != nil {
		return err
	}
	for _, c := range public {
		if scope, _ := r.Labels.Scope(c); !needed.Has(c) && (scope == labels.Scope{} || scope == labels.Withheld()) {
			r.Labels.Reveal(c)
		}
	}
	return nil
}

// publicInMFS returns the blocks of the old MFS folders that had a label in no old repo. The state of a mixed backup
// can tell that only for a complete folder: an incomplete one may link to private blocks that arrived later.
func (r *restore) publicInMFS(ctx context.Context) (public []cid.Cid, _ error) {
	for _, old := range r.repos {
		reached, mixed := new(dag.Set), exists(filepath.Join(old.dir, mixedName))
		for _, s := range old.roots {
			if s.Mutable && !(mixed && s.Partial) {
				if err := reached.AddPartial(ctx, r.store, s.Cid); err != nil {
					return nil, err
				}
			}
		}
		for _, c := range old.blocks {
			if reached.Has(c) {
				public = append(public, c)
			}
		}
	}
	for i := 0; i < len(r.repos) && len(public) > 0; i++ {
		saved, err := labels.ReadSaved(ctx, r.repos[i].state)
		if err != nil || r.repos[i].doubtful {
			return nil, nil // any block may have been private
		}
		public = slices.DeleteFunc(public, saved.Has)
	}
	return public, nil
}
