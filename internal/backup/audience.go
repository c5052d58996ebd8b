package backup

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/p2pnode/p2pnode/internal/access"
	"github.com/p2pnode/p2pnode/internal/retain"
)

// relabel corrects the labels of the restored blocks, which all count as private and added here so far. A block that
// only public roots reach loses its label, which saves memory. The others get back what the old states say of them.
func (r *restore) relabel(ctx context.Context) error {
	public, private, mutable := make(retain.Marks), make(retain.Marks), make(retain.Marks)
	err := errors.Join(public.Partial(ctx, r.store, r.public), private.Partial(ctx, r.store, r.private), mutable.Partial(ctx, r.store, r.mutable))
	if err != nil {
		return err
	}
	secret, withheld := make(retain.Marks), make(retain.Marks)
	for _, c := range r.loose {
		secret.Visit(c)
	}
	for _, old := range r.repos {
		if err := r.adoptTickets(ctx, old, secret, withheld); err != nil {
			return fmt.Errorf("received tickets: %w", err)
		}
	}
	for _, c := range r.hidden {
		switch {
		case private.Has(c):
		case public.Has(c), mutable.Has(c) && !secret.Has(c) && !withheld.Has(c):
			r.Labels.Reveal(c)
		case !secret.Has(c):
			r.Labels.Withhold(c)
		}
	}
	defer r.Labels.Rescan(ctx) // for the roots that were here, and lacked blocks
	return r.Labels.Save(ctx)
}

// adoptTickets restores the tickets that an old repo has received, and which blocks came by each. It adds the blocks
// to secret whose CIDs that repo may have kept from strangers, and to withheld the others that it did not serve.
func (r *restore) adoptTickets(ctx context.Context, old *oldRepo, secret, withheld retain.Marks) error {
	labels, err := access.ReadSaved(ctx, old.state)
	if err != nil {
		r.o.Note(fmt.Sprintf("the tickets of unfinished downloads were not restored; repeat those downloads with their tickets: %v", err))
	}
	unknown := err != nil || old.doubtful || exists(filepath.Join(old.dir, mixedName))
	for _, c := range old.blocks {
		if unknown || labels.Secret(c) {
			secret.Visit(c)
		} else if labels.Has(c) {
			withheld.Visit(c)
		}
	}
	if old.outdated {
		return nil
	}
	r.Labels.Adopt(labels, old.blocks)
	return r.Receive(ctx, old.state)
}
