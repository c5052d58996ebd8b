package membership

import (
	"context"
	"errors"
	"fmt"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// ErrRemovedBefore means that the target of a removal is no member any more.
var ErrRemovedBefore = fmt.Errorf("already removed: %w", crdt.ErrMember)

// Effect is the outcome of a removal: see replica.Removal.
type Effect struct {
	Commit                    commit.ID
	Removed, Invited, Staying roster.List
}

// Revoke removes a person, or one device, and makes grants in the same commit. For cut, see replica.RemoveOptions.
func (m *Amending) Revoke(who commit.Author, oneDevice bool, cut []commit.ID, grants ...commit.Grant) (Effect, error) {
	x, err := roster.Target(m.Core, who, oneDevice)
	if err != nil {
		return Effect{}, err
	}
	before := roster.Of(m.Core)
	switch named := before.Named(x); {
	case named.Has(m.Device):
		return Effect{}, fmt.Errorf("remove %s from %s: that includes this device, and no member can resign; name one other device, or ask a higher role: %w", who, m.Core.ID(), crdt.ErrRole)
	case len(named) == 0 && len(cut) == 0:
		return Effect{}, fmt.Errorf("remove %s from %s: %w", who, m.Core.ID(), ErrRemovedBefore)
	}
	x.Cut = cut
	err = roster.Revoke(m.Core, m.Amend, x, grants)
	return m.EffectOf(x, before), err
}

// EffectOf describes a removal that was just made.
func (m *Amending) EffectOf(x crdt.Removal, before roster.List) Effect {
	after := roster.Of(m.Core)
	removed := before.Filter(func(m crdt.Device) bool { return !after.Has(m.Card.Device) })
	invited := after.Filter(func(m crdt.Device) bool {
		return m.Role < commit.Recovery && (removed.Has(m.By) || m.By == x.Device)
	})
	return Effect{Commit: m.last, Staying: after, Removed: removed, Invited: invited}
}

// Explain tells a keeper, a member without a key, a removed device and a stranger apart.
func Explain(ctx context.Context, d *stored.Doc, err error) error {
	if errors.Is(err, stored.ErrRemoved) {
		return err
	}
	me := d.Set().Author
	explained, unread := stored.Query(ctx, d, func(s *stored.State) error {
		m, member := roster.Of(s.Core).Find(me)
		switch {
		case m.Keeper:
			return fmt.Errorf("%w: this device is a keeper, which stores the document but has no key", err)
		case member && errors.Is(err, crdt.ErrLocked):
			return fmt.Errorf("%w: %d commits cannot be read yet; sync with a member who can write, and try again", err, s.Core.Locked())
		case member:
			return err
		case roster.Everyone(s.Core).Has(me):
			return d.RemovedError(err)
		}
		return fmt.Errorf("%w: this device is not a member; send a manager its contact card: p2pnode card", err)
	})
	if unread != nil {
		return err
	}
	return explained
}

// CheckMember returns nil if this device has a role in the private document.
func CheckMember(ctx context.Context, d *stored.Doc) error {
	if err := d.CheckRemoved(); err != nil {
		return err
	}
	return d.ExplainRole(ctx, d.Use(ctx, func(s *stored.State) error {
		switch {
		case s.Core.Len() > 0 && !s.Core.Private():
			return fmt.Errorf("join document %s: it is not private: %w", d.ID(), crdt.ErrVersion)
		case s.Core.Role(d.Set().Author) == commit.None:
			return fmt.Errorf("join document %s: %w", d.ID(), crdt.ErrRole)
		}
		return nil
	}))
}
