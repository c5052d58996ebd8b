package replica

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membership"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// RecoverOptions describes a recovery. Doc is required.
type RecoverOptions struct {
	Doc commit.ID
	// From are members or keepers that have the document. Without any, it must be here, as after Import.
	From []peer.AddrInfo
	// Name is the local name of a new document; "" for none.
	Name string
	// Lost is the key of the device or person to remove. Default: the owner, if all owners are of one person.
	Lost commit.Author
	RemoveOptions
}

// Recovery is the part of a [Removal] that concerns a recovery.
type Recovery struct {
	// Reached counts the devices that have sent their commits first.
	Reached int
	// Unreached lists the members and keepers that have not. Work of the lost device that only they have is void: see
	// [Doc.LostWork].
	Unreached []crdt.Device
	// Unlinked lists the lost devices that were linked to this one, and Remains the documents that still have them.
	Unlinked []commit.Author
	Remains  []*Doc
}

// errNoRecoveryKey refuses a recovery key for a document of version 1.
var errNoRecoveryKey = fmt.Errorf("only a private document has a recovery key: %w", crdt.ErrVersion)

// errSameKey refuses a recovery that would leave the lost device in the document.
var errSameKey = fmt.Errorf("nobody was removed: the lost device may have this device's key, as after restore --key, and a recovery "+
	"needs a new device key; restore into a new repo without --key, or name another device as the lost one: %w", crdt.ErrMember)

// Recover makes this device an owner of a private document in place of a lost or stolen one. It needs no role: the
// recovery key catches up with the members and keepers that answer, signs the removal and the grant, replaces the
// document's key, and supplies this device with the earlier ones. The key is not stored. Recover then syncs for up to
// five seconds, and unlinks the lost device. With the index of a workspace it recovers all documents that it can fetch:
// see [Workspace.Pending].
//
// The error is [ErrRecoveryKey] for another document's key, and [crdt.ErrMember] if the lost device is ambiguous or may
// have this device's key. A repeated recovery with an earlier cut voids more.
func (r *Replica) Recover(ctx context.Context, key RecoveryKey, o RecoverOptions) (_ *Doc, removal Removal, err error) {
	ctx, admitted, err := r.calls.Admit(ctx)
	if err != nil {
		return nil, removal, err
	}
	defer admitted.End(&err)
	heard := make(answers)
	d, err := r.fetchAs(ctx, key, o, heard)
	if err == nil {
		err = d.checkCut(ctx, o.RemoveOptions)
	}
	if err != nil {
		return nil, removal, fmt.Errorf("recover %s: %w", o.Doc, err)
	}

	e, err := d.recover(ctx, key, o, r.Card())
	if err != nil {
		return nil, removal, fmt.Errorf("recover %s: %w", o.Doc, err)
	}
	removal = Removal{Commit: e.Commit, Removed: e.Removed, Invited: e.Invited}
	removal.Recovery = Recovery{Reached: heard.count(), Unreached: heard.silent(e.Staying, r.author)}

	for _, p := range o.From {
		d.members.IntroduceMember(ctx, clonePeer(p))
	}
	d.members.SyncBriefly(ctx)
	if w := d.indexed(); w != nil {
		if _, err := w.Settle(ctx, SettleOptions{Key: &key}); err != nil {
			return nil, removal, fmt.Errorf("recover %s: %w", o.Doc, err)
		}
	}
	if err := r.unlinkLost(ctx, &removal, o.Lost); err != nil {
		return nil, removal, fmt.Errorf("recover %s: %w", o.Doc, err)
	}
	return d.Doc, removal, nil
}

// recover makes the device with this card an owner, in place of the lost one.
func (d *privateDoc) recover(ctx context.Context, key RecoveryKey, o RecoverOptions, card commit.Card) (removal membership.Effect, err error) {
	r := d.replica
	cloned, err := r.store.Cloned(ctx, d.id)
	if err != nil {
		return removal, err
	}
	err = d.commitAs(ctx, key, func(m *membership.Amending) (err error) {
		if err := membership.CheckOwnMembers(m.Core); err != nil {
			return err
		}
		mayBeLost := cloned && o.Lost == (commit.Author{}) && roster.Everyone(m.Core).Has(r.author)
		if mayBeLost || o.Lost == r.author {
			return errSameKey
		}
		removal, err = replaceOwner(m, card, o)
		return err
	})
	if err != nil {
		return membership.Effect{}, err
	}
	return removal, nil
}

// commitAs runs f with the recovery key as the author, and stores its commits. That takes a copy of the document, since
// a crdt.Doc has one author.
func (d *privateDoc) commitAs(ctx context.Context, key RecoveryKey, f func(*membership.Amending) error) error {
	a, err := d.stored.Archive(ctx)
	if err != nil {
		return err
	}

	// Build the copy from an archive, and run f on it.
	s := &stored.State{Blocks: stored.NewBlockCache(d.replica.store)}
	m := &membership.Amending{Change: &stored.Change{State: s, Key: key.signing(), Now: uint64(time.Now().UnixMilli())}}
	err = d.stored.GuardCopy(func() (err error) {
		s.Blocks.Keep(a.Blocks...)
		if s.Core, err = a.Open(commit.AuthorOf(m.Key), s.Blocks); err != nil {
			return err
		}
		if err := s.Core.Unlock(m.Key); err != nil {
			return err
		}
		if _, err := a.Import(s.Core); err != nil {
			return err
		}
		m.Core = s.Core
		if m.Core.Role(commit.AuthorOf(m.Key)) != commit.Recovery {
			return fmt.Errorf("%w: it belongs to another document", ErrRecoveryKey)
		}
		m.Core.Hold(func() error { return d.hold(s) }) // the copy needs no lock
		if err := m.MergeHeads(); err != nil {
			return err
		}
		return f(m)
	})
	if err != nil || len(m.Own) == 0 {
		return err
	}

	// The document itself takes the new commits, with the copy's signed heads.
	heads, err := s.Core.Heads()
	if err != nil {
		return err
	}
	return d.storeOwn(ctx, m.Own, heads)
}

// replaceOwner makes a card's device an owner, and removes the lost one.
func replaceOwner(m *membership.Amending, card commit.Card, o RecoverOptions) (membership.Effect, error) {
	before := roster.Of(m.Core)
	lost, err := lostOwner(before, card.Device, o)
	if err != nil {
		return membership.Effect{}, err
	}
	grants := []commit.Grant{{Card: card, Role: commit.Owner}}
	var x crdt.Removal
	switch {
	case lost != commit.Author{}:
		if x, err = roster.Target(m.Core, lost, o.Device); err == nil {
			x.Cut = o.Cut
			err = roster.Revoke(m.Core, m.Amend, x, grants)
		}
	case m.Core.Role(card.Device) < commit.Owner: // concurrent recoveries have left no owner
		err = m.Amend(crdt.Amendment{Grants: grants})
	default:
		return membership.Effect{Staying: before}, nil
	}
	if err != nil {
		return membership.Effect{}, err
	}
	removal := m.EffectOf(x, before)
	removal.Invited = removal.Invited.Filter(func(d crdt.Device) bool { return d.Card.Device != card.Device })
	return removal, cmp.Or(m.Rekey(), m.Supply())
}

// lostOwner returns the key that a recovery by the device me removes, or zero if there is no other owner.
func lostOwner(r roster.List, me commit.Author, o RecoverOptions) (commit.Author, error) {
	if o.Lost != (commit.Author{}) {
		return o.Lost, nil
	}
	owners := r.Filter(func(m crdt.Device) bool { return m.Role == commit.Owner && m.Card.Device != me })
	self, _ := r.Find(me)
	inviter, _ := r.Find(self.By)
	switch {
	case self.Role == commit.Owner && len(owners) > 0:
		return commit.Author{}, fmt.Errorf("this device is one of %d owners; name the lost one: %w", len(owners)+1, crdt.ErrMember)
	case self.Role == commit.Owner && inviter.Role != commit.Recovery: // else the recovery is only repeated
		return commit.Author{}, errSameKey
	case len(owners) == 0 && len(o.Cut) > 0:
		return commit.Author{}, fmt.Errorf("a cut needs the key of the lost device, and no other owner is left: %w", crdt.ErrMember)
	case len(owners) == 0:
		return commit.Author{}, nil
	case len(owners) == 1, !o.Device && len(owners.Of(owners[0].Card.Person)) == len(owners):
		return owners[0].Card.Device, nil
	}
	return commit.Author{}, fmt.Errorf("the document has %d owners; name the lost one: %w", len(owners), crdt.ErrMember)
}

// storeOwn adds commits that were made in a copy of the document.
func (d *privateDoc) storeOwn(ctx context.Context, blocks []block.Block, heads []crdt.Head) error {
	turn, err := d.stored.TakeTurn(ctx)
	if err != nil {
		return err
	}
	defer turn.End()
	c, err := turn.Write(ctx, func(c *stored.Change) error { return c.Apply(blocks, heads) })
	if err == nil && len(c.Report.Rejected) > 0 {
		return c.Report.Rejected[0].Err
	}
	d.syncer.AnnounceSoon()
	return err
}
