package recovery

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membership"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// Complete adds to a change the removals and edits of some lost devices that it has brought, in this owner's name. They
// reach the disk with their cause, so no key is wrapped in between. The next edit starts the new epoch.
func (d *Doc) Complete(c *stored.Change, lost []commit.Author) error {
	if len(lost) == 0 {
		return nil
	}
	core := c.State.Core
	w, err := core.LostWorkOf(lost, store.IDs(c.Before)...)
	if err != nil {
		return err
	}
	if membership.CheckOwnMembers(core) != nil { // a workspace's documents follow their index
		w.Removals = nil
	}

	m := membership.Amending{Change: c, Core: core, Device: d.set.Author}
	for _, a := range w.Removals {
		if err := cmp.Or(c.MergeHeads(), d.removeAgain(&m, a)); err != nil {
			return err
		}
	}
	if len(w.Edits) == 0 {
		return nil
	}

	if err := core.RepeatEdits(w.Edits); err != nil {
		return err
	}
	c.Report.Restored = append(c.Report.Restored, w.Edits...)
	_, err = c.SealAll()
	return err
}

// removeAgain makes a lost removal, if need be without its cut: the member must not read on for lack of a key.
func (d *Doc) removeAgain(m *membership.Amending, a crdt.Amendment) error {
	err := m.Emit(a)
	if errors.Is(err, crdt.ErrLocked) && len(a.Remove.Cut) > 0 {
		d.set.Log.Warn("a lost device's cut cannot be read yet; to discard the member's work, repeat the removal with it",
			"doc", d.id, "member", a.Remove.Device, "cut", a.Remove.Cut)
		a.Remove.Cut = nil
		err = m.Emit(a)
	}
	if errors.Is(err, crdt.ErrMember) { // an earlier one has voided its invitation
		return nil
	}
	if err == nil {
		d.set.Log.Warn("a removal or demotion by a lost device has turned up, and is made again", "doc", d.id, "member", a.Remove.Device)
	}
	return err
}

// Reapply repeats the lost work in this document alone, without the network. The recovery key may be nil.
func (d *Doc) Reapply(ctx context.Context, key ed25519.PrivateKey) (w crdt.LostWork, err error) {
	// The removals come first. With the recovery key they are made in its name.
	remove := func(m *membership.Amending) (err error) {
		me, _ := roster.Of(m.Core).Find(d.set.Author)
		if me.Role != commit.Owner {
			return fmt.Errorf("apply lost work to %s: this device is no owner: %w", d.id, crdt.ErrRole)
		}
		if w, err = m.Core.LostWork(); err != nil {
			return err
		}
		if membership.CheckOwnMembers(m.Core) != nil { // they are repeated in the workspace's index
			return m.Supply()
		}
		for _, a := range w.Removals {
			if key != nil { // its revocations must name an owner
				a.Grants = append(a.Grants, me.Grant)
			}
			if err := m.Amend(a); err != nil && !errors.Is(err, crdt.ErrMember) { // an earlier one may have voided its invitation
				return err
			}
		}
		return cmp.Or(m.Rekey(), m.Supply()) // after the removals, since all members get the lost device's keys
	}

	if key != nil {
		err = d.CommitAs(ctx, key, remove)
	} else {
		_, err = membership.Change(ctx, d.stored, remove)
	}

	if err == nil && len(w.Edits) > 0 {
		err = d.repeatEdits(ctx)
	}
	if errors.Is(err, crdt.ErrLocked) && key == nil {
		err = fmt.Errorf("%w; the recovery key opens the lost work: p2pnode doc reapply %s --key-file FILE", err, d.id)
	}
	if err != nil {
		return crdt.LostWork{}, err
	}
	return w, nil
}

// repeatEdits repeats the edits that are still lost. A key that has just been supplied may have opened a keeper's repeat.
func (d *Doc) repeatEdits(ctx context.Context) error {
	var refused error // the pending edits of others must still be written
	err := d.stored.Write(ctx, func(c *stored.Change) error {
		core := c.State.Core
		w, err := core.LostWork()
		refused = cmp.Or(err, core.ReapplyEdits())
		if refused != nil {
			return nil
		}
		c.Report.Restored = w.Edits
		_, err = c.SealAll()
		return err
	})
	return cmp.Or(err, refused)
}

// ReportLostWork logs that new commits hold lost work which Complete has left: invitations, and edits without a key.
func (d *Doc) ReportLostWork(ctx context.Context, turn stored.Turn, applied []block.Block) {
	var w crdt.LostWork
	err := turn.Use(ctx, func(s *stored.State) (err error) {
		if slices.ContainsFunc(applied, func(b block.Block) bool {
			id, _ := commit.IDOf(b.Cid())
			author, _ := s.Core.AuthorOf(id)
			return s.Core.Role(author) == commit.None
		}) {
			w, err = s.Core.LostWork()
		}
		return err
	})
	if err == nil && !w.Empty() {
		d.set.Log.Warn("a recovery has voided work of the lost device", "doc", d.id, "edits", len(w.Edits),
			"removals", len(w.Removed), "invitations", len(w.Invited), "recover", "p2pnode doc reapply "+d.id.String())
	}
}
