package recovery

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"fmt"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membership"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
)

// Target is the subject of a recovery: see replica.RecoverOptions.
type Target struct {
	Lost   commit.Author
	Device bool
	Cut    []commit.ID
}

// errSameKey refuses a recovery that would leave the lost device in the document.
var errSameKey = fmt.Errorf("nobody was removed: the lost device may have this device's key, as after restore --key, and a recovery "+
	"needs a new device key; restore into a new repo without --key, or name another device as the lost one: %w", crdt.ErrMember)

// Recover makes the device with this card an owner, in place of the lost one.
func (d *Doc) Recover(ctx context.Context, key ed25519.PrivateKey, o Target, card commit.Card) (removal membership.Effect, err error) {
	cloned, err := d.set.Store.Cloned(ctx, d.id)
	if err != nil {
		return removal, err
	}
	err = d.CommitAs(ctx, key, func(m *membership.Amending) (err error) {
		if err := membership.CheckOwnMembers(m.Core); err != nil {
			return err
		}
		mayBeLost := cloned && o.Lost == (commit.Author{}) && roster.Everyone(m.Core).Has(d.set.Author)
		if mayBeLost || o.Lost == d.set.Author {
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

// replaceOwner makes a card's device an owner, and removes the lost one.
func replaceOwner(m *membership.Amending, card commit.Card, o Target) (membership.Effect, error) {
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
func lostOwner(r roster.List, me commit.Author, o Target) (commit.Author, error) {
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
