package stored

import (
	"context"
	"errors"
	"fmt"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// Transact is like Update for edits of up to [crdt.TransactionSizeMax].
func (d *Doc) Transact(ctx context.Context, origin string, f func(tx *crdt.Tx, pending []Step) error) ([]commit.ID, error) {
	return d.Edit(ctx, origin, func(s *State) error {
		edit := func(tx *crdt.Tx) error {
			if err := d.editor.Run(s, func() error { return f(tx, s.steps) }); err != nil {
				return err
			}
			if err := ctx.Err(); err != nil {
				return fmt.Errorf("edit %s: nothing was changed: %w", d.id, err)
			}
			return nil
		}
		return s.AsUser(func() error { return s.Core.Transact(edit) })
	})
}

// Revert undoes chosen commits of this node: see [crdt.Doc.Revert].
func (d *Doc) Revert(ctx context.Context, origin string, commits ...commit.ID) ([]commit.ID, error) {
	return d.Edit(ctx, origin, func(s *State) error {
		return s.AsUser(func() error { return s.Core.Revert(commits...) })
	})
}

// Edit is Transact for a function that edits the state itself, and so may change reserved keys.
func (d *Doc) Edit(ctx context.Context, origin string, edit func(*State) error) ([]commit.ID, error) {
	if err := d.CheckRemoved(); err != nil {
		return nil, err
	}
	ids, err := d.editAndWrite(ctx, origin, edit)
	if err != nil {
		return nil, d.ExplainRole(ctx, err)
	}
	return ids, nil
}

// editAndWrite runs edit, seals its operations into commits, and returns their IDs once they are on disk. If the
// document first needs a merge of its heads or a new key, it writes those and runs edit again.
func (d *Doc) editAndWrite(ctx context.Context, origin string, edit func(*State) error) ([]commit.ID, error) {
	if err := d.takeTurn(ctx); err != nil {
		return nil, fmt.Errorf("edit %s: nothing was changed: %w", d.id, err)
	}
	defer d.turn.Unlock()
	d.used.Store(d.set.clock.Add(1))
	var ids []commit.ID
	var g *group
	for {
		err := d.useInTurn(ctx, func(s *State) (err error) {
			ids, err = d.editAndSeal(s, origin, edit)
			g = s.group
			return err
		})
		if errors.Is(err, crdt.ErrHeads) || errors.Is(err, crdt.ErrEpoch) {
			if _, err = d.writeInTurn(ctx, (*Change).PrepareEdit); err == nil {
				continue
			}
		}
		if err != nil || len(ids) == 0 {
			return nil, err
		}
		break
	}
	_, err := d.writeInTurn(context.WithoutCancel(ctx), Flush)
	if notify.Closed(g.done) {
		err = g.err // a later failure, such as that of a cut, does not take the edits back
	}
	return ids, err
}

// editAndSeal adds the commits of edit to the group that is written next. mu is held.
func (d *Doc) editAndSeal(s *State, origin string, edit func(*State) error) (ids []commit.ID, err error) {
	if s.group != nil && s.group.open != nil {
		if _, err := d.sealOpen(s); err != nil {
			return nil, err
		}
	}
	s.recordOwn("", d.set.Author)
	if err := edit(s); err != nil {
		return nil, err
	}
	for {
		if _, err := s.Core.Heads(); !errors.Is(err, crdt.ErrOpen) {
			s.recordOwn(origin, d.set.Author)
			return ids, nil
		}
		if s.group == nil {
			s.group = &group{done: make(chan struct{})}
		}
		id, err := d.sealOpen(s)
		if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
}

// UseSealed is use after sealing the commit that edits may still share.
func (d *Doc) UseSealed(ctx context.Context, f func(*State) error) error {
	return d.Use(ctx, func(s *State) error {
		if s.group != nil && s.group.open != nil && !d.editor.Inside() {
			if _, err := d.sealOpen(s); err != nil {
				return err
			}
		}
		return f(s)
	})
}
