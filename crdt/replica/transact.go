package replica

import (
	"context"
	"errors"
	"fmt"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// Transact is like Update for edits of up to [crdt.TransactionSizeMax]. They may take several commits, which the disk
// and every peer get together or not at all. It returns the commits once they are on disk; ctx does not interrupt
// the write.
//
// It is made for followers: see [Doc.Follow]. f edits the state after the last step that they have received and after
// pending, which are edits of this node that are still being written. The transaction is one further step, labelled
// with origin.
func (d *Doc) Transact(ctx context.Context, origin string, f func(tx *crdt.Tx, pending []Step) error) ([]commit.ID, error) {
	if f == nil {
		return nil, fmt.Errorf("edit %s: the function is nil", d.id)
	}
	return d.transact(ctx, origin, func(s *state) error {
		edit := func(tx *crdt.Tx) error {
			if err := d.editor.Run(s, func() error { return f(tx, s.steps) }); err != nil {
				return err
			}
			if err := ctx.Err(); err != nil {
				return fmt.Errorf("edit %s: nothing was changed: %w", d.id, err)
			}
			return nil
		}
		return s.asUser(func() error { return s.core.Transact(edit) })
	})
}

// Revert undoes chosen commits of this node: see [crdt.Doc.Revert]. Otherwise it is like Transact.
func (d *Doc) Revert(ctx context.Context, origin string, commits ...commit.ID) ([]commit.ID, error) {
	return d.transact(ctx, origin, func(s *state) error {
		return s.asUser(func() error { return s.core.Revert(commits...) })
	})
}

func (d *Doc) transact(ctx context.Context, origin string, edit func(*state) error) ([]commit.ID, error) {
	if err := d.checkRemoved(); err != nil {
		return nil, err
	}
	ids, err := whenReleased(ctx, d, func() ([]commit.ID, error) { return d.editAndWrite(ctx, origin, edit) })
	if err != nil {
		return nil, d.explainRole(ctx, err)
	}
	return ids, nil
}

// editAndWrite runs edit, seals its operations into commits, and returns their IDs once they are on disk. If the
// document first needs a merge of its heads or a new key, it writes those and runs edit again.
func (d *Doc) editAndWrite(ctx context.Context, origin string, edit func(*state) error) ([]commit.ID, error) {
	if err := d.takeTurn(ctx); err != nil {
		return nil, fmt.Errorf("edit %s: nothing was changed: %w", d.id, err)
	}
	defer d.turn.Unlock()
	d.used.Store(d.replica.clock.Add(1))
	var ids []commit.ID
	var g *group
	for {
		err := d.useInTurn(ctx, func(s *state) (err error) {
			ids, err = d.editAndSeal(s, origin, edit)
			g = s.group
			return err
		})
		if errors.Is(err, crdt.ErrHeads) || errors.Is(err, crdt.ErrEpoch) {
			if _, err = d.writeInTurn(ctx, (*change).prepareEdit); err == nil {
				continue
			}
		}
		if err != nil || len(ids) == 0 {
			return nil, err
		}
		break
	}
	_, err := d.writeInTurn(context.WithoutCancel(ctx), flush)
	if notify.Closed(g.done) {
		err = g.err // a later failure, such as that of a cut, does not take the edits back
	}
	return ids, err
}

// editAndSeal adds the commits of edit to the group that is written next. mu is held.
func (d *Doc) editAndSeal(s *state, origin string, edit func(*state) error) (ids []commit.ID, err error) {
	if s.group != nil && s.group.open != nil {
		if _, err := d.sealOpen(s); err != nil {
			return nil, err
		}
	}
	s.recordOwn("", d.replica.author)
	if err := edit(s); err != nil {
		return nil, err
	}
	for {
		if _, err := s.core.Heads(); !errors.Is(err, crdt.ErrOpen) {
			s.recordOwn(origin, d.replica.author)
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

// Find returns a cursor's position in a version: see [crdt.Doc.FindAt].
func (d *Doc) Find(ctx context.Context, c crdt.Cursor, version ...commit.ID) (pos int, err error) {
	err = d.useSealed(ctx, func(s *state) (err error) {
		pos, err = s.core.FindAt(c, version...)
		return err
	})
	return pos, err
}

// Blame returns the last change of a value: see [crdt.Doc.Blame].
func (d *Doc) Blame(ctx context.Context, path []string, version ...commit.ID) (b crdt.Blame, err error) {
	err = d.useSealed(ctx, func(s *state) (err error) {
		b, err = s.core.Blame(path, version...)
		return err
	})
	if w := d.Workspace(); w != nil { // in the document alone, its creator could add a device to any person
		b.Person = w.space.team.Load().Person(b.Author)
	}
	return b, err
}

// useSealed is use after sealing the commit that edits may still share.
func (d *Doc) useSealed(ctx context.Context, f func(*state) error) error {
	return d.use(ctx, func(s *state) error {
		if s.group != nil && s.group.open != nil && !d.editor.Inside() {
			if _, err := d.sealOpen(s); err != nil {
				return err
			}
		}
		return f(s)
	})
}
