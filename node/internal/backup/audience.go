package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/node/internal/access"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

// relabelledMax bounds the changed labels that wait in memory, to about 4 MB.
const relabelledMax = 32 << 10

// relabel corrects the labels of the restored blocks, which all count as private and added here so far. A block that
// only public roots reach loses its label, which saves memory. The others get back their labels from the old states.
func (r *restore) relabel(ctx context.Context) error {
	public, private := new(dag.Set), new(dag.Set)
	if err := errors.Join(r.addLabelled(ctx, public, r.public), private.AddPartial(ctx, r.store, r.private...)); err != nil {
		return err
	}
	secret := new(dag.Set)
	for _, c := range r.loose {
		secret.Visit(c)
	}
	for _, old := range r.repos {
		if err := r.adoptTickets(ctx, old, secret); err != nil {
			return fmt.Errorf("received tickets: %w", err)
		}
	}
	for i, c := range r.hidden {
		switch {
		case private.Has(c):
		case public.Has(c):
			r.Labels.Reveal(c)
		case !secret.Has(c):
			r.Labels.Withhold(c)
		case len(r.repos) == 0:
			r.Labels.SetApart(c)
		default:
			r.Labels.DoubtRestored(c)
		}
		if (i+1)%relabelledMax == 0 {
			if err := r.Labels.Save(ctx); err != nil {
				return err
			}
		}
	}
	if err := r.revealMFS(ctx); err != nil {
		return fmt.Errorf("MFS: %w", err)
	}
	defer r.Labels.Rescan(ctx) // for the roots that were here, and lacked blocks
	return r.Labels.Save(ctx)
}

// addLabelled adds the DAGs below roots to a set, without those raw leaves that this restore has not labelled.
func (r *restore) addLabelled(ctx context.Context, set *dag.Set, roots []cid.Cid) error {
	hidden := new(dag.Set)
	for _, c := range r.hidden {
		hidden.Add(dag.KeyOf(c))
	}

	w := dag.Walker{Blocks: r.store, Seen: set}
	for _, root := range roots {
		err := w.Walk(ctx, root, func(n *dag.Node) error {
			n.Links = slices.DeleteFunc(n.Links, func(l codec.Link) bool { return l.Cid.Type() == cid.Raw && !hidden.Has(l.Cid) })
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// adoptTickets restores the tickets that an old repo has received, and which blocks came by each. It adds the blocks
// to secret whose CIDs that repo may have kept from strangers.
func (r *restore) adoptTickets(ctx context.Context, old *oldRepo, secret *dag.Set) error {
	saved, err := access.ReadLabels(ctx, old.state)
	if err != nil {
		r.o.Note(fmt.Sprintf("the tickets of unfinished downloads were not restored; repeat those downloads with their tickets: %v", err))
	}
	unknown := err != nil || old.doubtful || old.mixed
	for _, c := range old.blocks {
		if origin := saved.Label(c).Origin; unknown || (origin != access.Unlabelled && origin != access.Withheld) {
			secret.Visit(c)
		}
	}
	if old.outdated {
		return nil
	}
	r.Labels.Adopt(saved, old.blocks)
	return r.Receive(ctx, old.state)
}

// revealMFS removes the labels that this or an earlier, perhaps interrupted, restore has given to the public blocks of
// MFS. No root overrides them, so MFS could not read those blocks. One that a private root needs keeps its label.
func (r *restore) revealMFS(ctx context.Context) error {
	public, err := r.publicInMFS(ctx)
	if err != nil || len(public) == 0 {
		return err
	}
	roots, err := r.Collector.Roots(ctx)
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
		origin := r.Labels.Status(c).Heir().Origin
		if !needed.Has(c) && (origin == access.Added || origin == access.Withheld) {
			r.Labels.Reveal(c)
		}
	}
	return nil
}

// publicInMFS returns the blocks of the old MFS folders that had a label in no old repo. The state of a mixed backup
// can tell that only for a complete folder: an incomplete one may link to private blocks that arrived later.
func (r *restore) publicInMFS(ctx context.Context) (public []cid.Cid, _ error) {
	for _, old := range r.repos {
		reached, mixed := new(dag.Set), old.mixed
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
		saved, err := access.ReadLabels(ctx, r.repos[i].state)
		if err != nil || r.repos[i].doubtful {
			return nil, nil // any block may have been private
		}
		public = slices.DeleteFunc(public, func(c cid.Cid) bool { return saved.Label(c).Origin != access.Unlabelled })
	}
	return public, nil
}
