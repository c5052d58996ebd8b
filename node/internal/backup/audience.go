package backup

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/node/internal/access/labels"
)

// relabel corrects the labels of the restored blocks, which all count as private and added here so far. A block that
// only public roots reach loses its label, which saves memory. The others get back what the old states say of them.
func (r *restore) relabel(ctx context.Context) error {
	public, private := new(dag.Set), new(dag.Set)
	if err := errors.Join(public.AddPartial(ctx, r.store, r.public...), private.AddPartial(ctx, r.store, r.private...)); err != nil {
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
	for _, c := range r.hidden {
		switch {
		case private.Has(c):
		case public.Has(c):
			r.Labels.Reveal(c)
		case !secret.Has(c):
			r.Labels.Withhold(c)
		}
	}
	if err := r.revealMFS(ctx); err != nil {
		return fmt.Errorf("MFS: %w", err)
	}
	defer r.Labels.Rescan(ctx) // for the roots that were here, and lacked blocks
	return r.Labels.Save(ctx)
}

// adoptTickets restores the tickets that an old repo has received, and which blocks came by each. It adds the blocks
// to secret whose CIDs that repo may have kept from strangers.
func (r *restore) adoptTickets(ctx context.Context, old *oldRepo, secret *dag.Set) error {
	saved, err := labels.ReadSaved(ctx, old.state)
	if err != nil {
		r.o.Note(fmt.Sprintf("the tickets of unfinished downloads were not restored; repeat those downloads with their tickets: %v", err))
	}
	unknown := err != nil || old.doubtful || exists(filepath.Join(old.dir, mixedName))
	for _, c := range old.blocks {
		if unknown || saved.Secret(c) {
			secret.Visit(c)
		}
	}
	if old.outdated {
		return nil
	}
	r.Labels.Adopt(saved, old.blocks)
	return r.Receive(ctx, old.state)
}
