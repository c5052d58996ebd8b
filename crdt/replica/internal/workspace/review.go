package workspace

import (
	"errors"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
)

// ErrHeld means that a document takes no edits until a change of its workspace's members has reached it.
var ErrHeld = errors.New("the document is read-only until it has the members of its workspace")

// Need is what a document lacks to have the members of its team. Package replica documents the values.
type Need string

// The needs.
const (
	Nothing     Need = ""
	NeedIndex   Need = "index"
	NeedKey     Need = "recovery-key"
	NeedOwner   Need = "owner"
	NeedManager Need = "manager"

	// A Review finds neither of these, since they concern the document's place on the device.
	NeedFetch Need = "fetch"
	NeedCopy  Need = "copy"
)

// Review is the comparison of a document with a team. It is valid until either gets another amendment.
type Review struct {
	team       *Team
	amendments *authority.Roster // the document's own
	count      int               // of the amendments that were reviewed
	view       *authority.View
	members    roster.List

	behind  bool        // a stamp shows that the team is old
	surplus roster.List // the members with more rights than the team gives them
	pending []removal   // not carried out
}

// Review compares a document of the workspace with the team.
func (t *Team) Review(core *crdt.Doc) *Review {
	r := roster.Authority(core)
	v := &Review{team: t, amendments: r, count: r.Len(), view: r.View(r.All()), members: roster.Of(core)}
	v.surplus = v.members.Filter(v.isSurplus)

	// Void stamps count for being behind, since an epoch that follows one may have been used while it was valid. A
	// removal is carried out only by a stamp that every usable epoch follows.
	var exempt, done authority.Set
	for i := r.Len() - 1; i > 0; i-- {
		e := r.Entry(i)
		prefix, version := stampOf(e)
		known, lacks := t.resolve(version)
		if lacks && !exempt.Has(i) {
			v.behind = true
		}
		if prefix == resetPrefix && v.view.Power(i) == commit.Recovery {
			exempt = exempt.Union(e.Past())
		}
		isSecond := len(e.After) == 1 && e.After[0] == core.ID()
		if v.view.Effective().Has(i) || (isSecond && v.precedesAll(i)) {
			done = done.Union(known)
		}
	}
	for _, x := range t.removals {
		if !done.Has(x.amendment) {
			v.pending = append(v.pending, x)
		}
	}
	return v
}

// precedesAll reports whether all amendments but the first follow one. A creator can sign another second one later.
func (v *Review) precedesAll(amendment int) bool {
	for i := 1; i < v.amendments.Len(); i++ {
		if !v.amendments.Entry(i).Past().Has(amendment) {
			return false
		}
	}
	return true
}

// IsOf reports whether the review is still valid for a team and its document. v may be nil.
func (v *Review) IsOf(t *Team, core *crdt.Doc) bool {
	return v != nil && v.team == t && v.count == core.AmendmentCount()
}

func (v *Review) isSurplus(m crdt.Device) bool {
	role := v.team.Role(m.Card.Device)
	beganAsOwner := m.Card.Device == v.amendments.Entry(0).Author && !v.amendments.IsDelegated()
	if beganAsOwner && m.Role == commit.Owner && role >= commit.Write {
		return false // the creator stays an owner
	}
	return m.Role > role || v.isOutsider(m)
}

// isOutsider reports whether a member gets the document's keys, but not those of the index.
func (v *Review) isOutsider(m crdt.Device) bool { return !m.Keeper && !v.team.reads(m.Card.Device) }

// isUnstamped reports whether only the first amendment is here. An epoch that began now would follow no stamp, so a
// manager with an old index could pass on its key, and the creator would still write under it.
func (v *Review) isUnstamped() bool { return v.count == 1 }

// LacksRemoval reports whether a person outside the team may be able to read the next edit.
func (v *Review) LacksRemoval() bool {
	return len(v.pending) > 0 || slices.ContainsFunc(v.surplus, v.isOutsider)
}

// Need returns what the document lacks.
func (v *Review) Need() Need {
	var missing commit.Role // the highest
	for _, m := range v.team.Members {
		if v.view.Role(m.Card.Device) < m.Role {
			missing = max(missing, m.Role)
		}
	}
	switch {
	case v.behind:
		return NeedIndex
	case v.surplus.Highest() == commit.Owner:
		return NeedKey
	case v.surplus.Highest() == commit.Manage, missing == commit.Owner:
		return NeedOwner
	case len(v.surplus)+len(v.pending) > 0, missing > commit.None, v.isUnstamped():
		return NeedManager
	}
	return Nothing
}

// Hold returns why a device must neither edit the document nor wrap its keys, or nil: see [crdt.Doc.Hold].
func (v *Review) Hold(device commit.Author) error {
	switch {
	case v.behind:
		return fmt.Errorf("%w: this device lacks a change of those members; sync with one of them", ErrHeld)
	case v.team.Role(device) < commit.Write:
		return fmt.Errorf("this device may not write in the document's workspace: %w", crdt.ErrRole)
	case !v.LacksRemoval() && !v.isUnstamped():
		return nil
	case v.Need() == NeedKey:
		return fmt.Errorf("%w: a removed member owns it; an owner must settle the workspace with its recovery key", ErrHeld)
	}
	return fmt.Errorf("%w: a removed member could still read it; sync with the workspace's %s", ErrHeld, v.Need())
}
