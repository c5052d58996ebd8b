package stored

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// GracePeriod is how long a cancelled Update still waits for a write in progress, so that it can report the outcome. It
// also bounds the cleanup in Close, in an eviction and after a failed Join.
const GracePeriod = time.Second

// ErrPending means that edits are still being written, and will take effect unless the process or the disk fails.
var ErrPending = errors.New("the edits may have been made: they are still being written")

// Update applies the edits of f atomically.
func (d *Doc) Update(ctx context.Context, f func(*crdt.Tx) error) (commit.ID, error) {
	return d.update(ctx, ownCommit, f)
}

// Gather is like Update for edits that need no separate Undo.
func (d *Doc) Gather(ctx context.Context, f func(*crdt.Tx) error) (commit.ID, error) {
	return d.update(ctx, sharedCommit, f)
}

// commitMode says whether an edit gets its own commit, or may share one with other edits.
type commitMode int

const (
	ownCommit commitMode = iota
	sharedCommit
)

func (d *Doc) update(ctx context.Context, mode commitMode, f func(*crdt.Tx) error) (commit.ID, error) {
	if f == nil {
		return commit.ID{}, fmt.Errorf("edit %s: the function is nil", d.id)
	}

	// The loop repeats the edit when something can be done about its failure: too many heads, an outdated key, a full
	// commit, or a first panic.
	for n := firstTry; ; {
		if err := d.set.Alive(); err != nil {
			return commit.ID{}, fmt.Errorf("edit %s: %w", d.id, err)
		}
		if err := ctx.Err(); err != nil {
			return commit.ID{}, fmt.Errorf("edit %s: nothing was changed: %w", d.id, err)
		}
		if err := d.CheckRemoved(); err != nil {
			return commit.ID{}, err
		}

		if d.set.Window > 0 {
			mode = sharedCommit
		}
		id, g, err := d.edit(ctx, mode, f)
		if errors.Is(err, crdt.ErrHeads) || errors.Is(err, crdt.ErrEpoch) {
			if err := d.merge(ctx); err != nil {
				return commit.ID{}, err
			}
			continue
		}

		// Of the other errors only ErrFull is worth another round. Without a group there is no write to wait for.
		failed := err != nil && !errors.Is(err, crdt.ErrFull)
		if failed || g == nil {
			return commit.ID{}, d.ExplainRole(ctx, err)
		}
		if err != nil {
			g.wait(ctx) // the open commit is full; the edits were not made, so the next round reports an ended ctx
			continue
		}

		// The edits are made in memory. If ctx ends before they are on disk, the write goes on, and the error says so.
		if !g.wait(ctx) {
			var known commit.ID
			if id != nil && mode == ownCommit {
				known = *id
			}
			return known, fmt.Errorf("edit %s: %w: %w", d.id, ErrPending, ctx.Err())
		}
		if n == firstTry && errors.Is(g.err, store.ErrDamaged) {
			n = secondTry // the state is rebuilt, and another author's commit may have caused the panic
			continue
		}
		if g.err != nil {
			return commit.ID{}, g.err
		}
		return *id, nil
	}
}

// wait reports whether the write has ended, with or without an error. If ctx ends first, it still waits for
// GracePeriod.
func (g *group) wait(ctx context.Context) bool {
	select {
	case <-g.done:
		return true
	case <-ctx.Done():
		return !backoff.SleepUnless(g.done, GracePeriod)
	}
}

// edit applies f in memory. It returns the group of the edits, and a pointer that holds their commit's ID once the
// group is written. With an error, g is the group whose open commit may have caused it, or nil.
func (d *Doc) edit(ctx context.Context, mode commitMode, f func(*crdt.Tx) error) (id *commit.ID, g *group, err error) {
	if d.editor.Inside() {
		return nil, nil, fmt.Errorf("edit %s: %w", d.id, ErrInUpdate)
	}
	err = d.Use(ctx, func(s *State) error {
		g = s.group
		// Edits that need a commit of their own must not join the open one.
		if g != nil && g.open != nil && mode == ownCommit {
			if _, err := d.sealOpen(s); err != nil {
				return err
			}
		}
		if _, err := s.Core.Heads(); err == nil {
			g = nil // its edits are sealed
		}

		// An error from inside Update discards the edits, so this is the last moment at which the call can be
		// cancelled.
		edit := func(tx *crdt.Tx) error {
			if err := d.editor.Run(s, func() error { return f(tx) }); err != nil {
				return err
			}
			if err := cmp.Or(d.set.Alive(), ctx.Err()); err != nil {
				return fmt.Errorf("edit %s: nothing was changed: %w", d.id, err)
			}
			return nil
		}
		err := s.AsUser(func() error { return s.Core.Update(edit) })
		if err != nil {
			return err
		}
		id, g, err = d.joinGroup(s, mode)
		return err
	})
	return id, g, err
}

// joinGroup adds the edits that were just made to the group that is written next, and returns that group. It returns
// nil if there were no edits.
func (d *Doc) joinGroup(s *State, mode commitMode) (id *commit.ID, g *group, err error) {
	if _, err := s.Core.Heads(); err == nil {
		return nil, nil, nil // nothing was edited
	}
	g = s.group
	if g == nil {
		g = &group{done: make(chan struct{})}
		if !d.set.Spawn(func() { d.writeGroup(g) }) {
			d.drop(store.ErrClosed)
			return nil, nil, fmt.Errorf("edit %s: %w", d.id, store.ErrClosed)
		}
		s.group = g
	}
	if mode == sharedCommit {
		if g.open == nil {
			g.open = new(commit.ID)
		}
		return g.open, g, nil
	}
	own, err := d.sealOpen(s)
	return &own, g, err
}

// sealOpen seals the open commit, and adds it to the group that is written next.
func (d *Doc) sealOpen(s *State) (commit.ID, error) {
	b, head, err := s.Core.Seal(d.set.Key, uint64(time.Now().UnixMilli()))
	if err != nil {
		d.drop(err)
		return commit.ID{}, err
	}
	s.Blocks.Keep(b)
	s.group.own = append(s.group.own, b)
	s.group.sealed(head.ID)
	return head.ID, nil
}

// writeGroup writes a group after Options.Window, unless another write has taken it along by then.
func (d *Doc) writeGroup(g *group) {
	if w := d.set.Window; w > 0 {
		select {
		case <-time.After(w):
		case <-d.set.closed:
		case <-g.done:
			return
		}
	}
	d.turn.Lock()
	defer d.turn.Unlock()
	if notify.Closed(g.done) {
		return
	}
	if _, err := d.writeInTurn(context.Background(), Flush); err != nil {
		d.set.Log.Error("write edits", "doc", d.id, "err", err)
	}
}

// merge makes commits without edits until an edit is possible.
func (d *Doc) merge(ctx context.Context) error {
	if err := d.takeTurn(ctx); err != nil {
		return fmt.Errorf("merge heads of %s: %w", d.id, err)
	}
	defer d.turn.Unlock()
	_, err := d.writeInTurn(ctx, (*Change).PrepareEdit)
	return err
}

// CommitEdit runs edit in a writeInTurn, and returns its last commit. If there is one, offer, which may be nil, is
// written with it.
func (t Turn) CommitEdit(ctx context.Context, offer *store.Offer, edit func(*State) error) (commit.ID, error) {
	d := t.doc
	var id commit.ID
	var refused error
	_, err := d.writeInTurn(ctx, func(c *Change) (err error) {
		if err := c.PrepareEdit(); err != nil {
			return err
		}
		refused = edit(c.State)
		if refused != nil {
			return nil // the pending edits of others must still be written
		}
		id, err = c.SealAll()
		if id != (commit.ID{}) {
			c.Offer = offer
		}
		return err
	})
	if err := cmp.Or(err, refused); err != nil {
		return commit.ID{}, err
	}
	return id, nil
}

// CommitGenerated commits edits that the document generates itself, such as those of an undo.
func (d *Doc) CommitGenerated(ctx context.Context, f func(*State) error) (commit.ID, error) {
	if err := d.CheckRemoved(); err != nil {
		return commit.ID{}, err
	}
	if err := d.takeTurn(ctx); err != nil {
		return commit.ID{}, fmt.Errorf("edit %s: nothing was changed: %w", d.id, err)
	}
	defer d.turn.Unlock()
	return Turn{d}.CommitEdit(ctx, nil, f)
}

// AsUser runs an edit that must leave the reserved keys alone.
func (s *State) AsUser(edit func() error) error {
	if len(s.Reserved) == 0 {
		return edit()
	}
	return s.Core.Reserve(s.Reserved, edit)
}
