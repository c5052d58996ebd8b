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

// Complete adds to a change the repeat of the edits of some lost devices that it has brought, in this owner's name. Their
// removals wait for Reapply, since a thief may have made them.
func (d *Doc) Complete(c *stored.Change, lost []commit.Author) error {
	if len(lost) == 0 {
		return nil
	}
	core := c.State.Core
	w, err := core.LostWorkOf(lost, store.IDs(c.Before)...)
	if err != nil || len(w.Edits) == 0 {
		return err
	}

	if err := core.RepeatEdits(w.Edits); err != nil {
		return err
	}
	c.Report.Restored = append(c.Report.Restored, w.Edits...)
	_, err = c.SealAll()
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
		err = d.repeatEdits(ctx, key == nil && len(w.Removals) > 0)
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
//
// Other writers hold their keys back while a lost removal is void. So right after one is made again, a locked edit is no error.
func (d *Doc) repeatEdits(ctx context.Context, hasRemoved bool) error {
	isOtherWriter := func(m crdt.Device) bool {
		return m.Card.Device != d.set.Author && m.Role >= commit.Write && m.Role != commit.Recovery
	}

	var refused error // the pending edits of others must still be written
	err := d.stored.Write(ctx, func(c *stored.Change) error {
		core := c.State.Core
		w, err := core.LostWork()
		if hasRemoved && slices.ContainsFunc(roster.Of(core), isOtherWriter) {
			refused = cmp.Or(err, core.RepeatEdits(w.Edits))
		} else {
			refused = cmp.Or(err, core.ReapplyEdits())
		}
		if refused != nil {
			return nil
		}
		c.Report.Restored = w.Edits
		_, err = c.SealAll()
		return err
	})
	return cmp.Or(err, refused)
}

// ReportLostWork logs that new commits hold lost work which Complete has left: changes of members, and edits without a key.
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
