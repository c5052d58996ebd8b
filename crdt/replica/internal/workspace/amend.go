package workspace

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
)

// Actor is a device that amends the documents of its workspace.
type Actor struct {
	Device commit.Author
	// Signer is the device itself, or the recovery key in an owner's hands.
	Signer commit.Author
	// Force lets the recovery key wait for no amendment of the index.
	Force bool
}

// Follow makes the amendments that bring a document as close to the team as the actor can.
func (t *Team) Follow(core *crdt.Doc, by Actor, amend func(crdt.Amendment) error) error {
	// Each member takes at most one revocation. The rest are a reset, a stand-in with its revocation, and the grants.
	for range len(core.Devices()) + 4 {
		a, ok := t.Review(core).Next(core, by)
		if !ok {
			break
		}
		if err := amend(a); err != nil {
			return err
		}
	}
	return nil
}

// Next returns the actor's next amendment of the reviewed document, if there is one.
func (v *Review) Next(core *crdt.Doc, by Actor) (a crdt.Amendment, ok bool) {
	t := v.team
	signer, _ := v.members.Find(by.Signer)
	me, _ := t.Members.Find(by.Device)
	recovers := signer.Role == commit.Recovery
	switch {
	case min(me.Role, signer.Role) < commit.Write, recovers && me.Role < commit.Owner:
		return a, false
	case v.behind:
		return crdt.Amendment{Grants: []commit.Grant{t.stamp(signer.Card, resetPrefix)}}, recovers && by.Force
	}

	outranked := v.surplus.Filter(func(m crdt.Device) bool { return signer.Role >= max(m.Role+1, commit.Manage) })
	switch {
	case len(outranked) > 0:
		a.Remove = &crdt.Removal{Device: outranked[0].Card.Device}
		if demoted, stays := t.Members.Find(a.Remove.Device); stays {
			a.Grants = append(a.Grants, demoted.Grant)
		}
		if recovers { // its revocations must name an owner
			a.Grants = append(a.Grants, me.Grant)
		}
	case slices.ContainsFunc(v.surplus, v.isOutsider), v.hasValid(lockedIn(core)):
		// A new member would get no key. And no amendment follows a locked one, which could end the grant at once.
	case len(v.pending) > 0:
		a.Grants = v.standIn(signer)
	default:
		a.Grants = v.grantsBy(signer)
	}

	ok = a.Remove != nil || len(a.Grants) > 0 || v.isUnstamped()
	a.Grants = append(a.Grants, t.stamp(signer.Card, stampPrefix))
	return a, ok
}

// standIn makes a removed device a keeper, so that there is a grant to revoke. This copy has none, but a manager may
// have made one concurrently and sent the current key, and only a revocation that ends a grant retires that key.
func (v *Review) standIn(signer crdt.Device) []commit.Grant {
	x := v.pending[0]
	stamped, _ := v.team.resolve(v.team.version)
	if signer.Role < commit.Manage || !stamped.Has(x.amendment) { // the next change of members makes it fit
		return nil
	}
	// A device that has become the team's keeper is surplus only as a reader. The document is held, so it gets no key.
	return []commit.Grant{{Card: x.card, Role: commit.Read, Keeper: !v.team.Members.Has(x.card.Device)}}
}

// grantsBy returns the grants that the document lacks, as far as a member can make them. They include a device's new
// person, and a keeper's new addresses.
func (v *Review) grantsBy(signer crdt.Device) (grants []commit.Grant) {
	for _, m := range v.team.Members {
		g := m.Grant
		g.Role = min(g.Role, signer.Role)
		old, _ := v.members.Find(g.Card.Device)
		allowed := signer.Role >= commit.Manage || g.Card.Person == signer.Card.Person
		if allowed && g.Role >= old.Role && g != old.Grant && g.Card.Device != signer.Card.Device {
			grants = append(grants, g)
		}
	}
	return grants
}

// hasValid reports whether one of the commits is an amendment that is not void.
func (v *Review) hasValid(commits []commit.ID) bool {
	for i := range v.amendments.Len() {
		if v.view.Power(i) >= commit.Write && slices.Contains(commits, v.amendments.Entry(i).ID) {
			return true
		}
	}
	return false
}

// lockedIn returns the commits that wait for a key.
func lockedIn(core *crdt.Doc) (locked []commit.ID) {
	if core.Locked() == 0 {
		return nil
	}
	for e, err := range core.Commits() {
		if err == nil && e.Locked {
			locked = append(locked, e.ID)
		}
	}
	return locked
}

// Cut returns the revocation that discards the work of a removed device in a document: all that is not in a version, or
// by default all that its removal had not seen. ok is false if the device could never write there.
func (t *Team) Cut(core *crdt.Doc, by Actor, device commit.Author, version []commit.ID) (a crdt.Amendment, ok bool) {
	grants := roster.Everyone(core).Filter(func(m crdt.Device) bool { return m.Card.Device == device })
	signer, isMember := roster.Of(core).Find(by.Signer)
	if grants.Highest() < commit.Write || !isMember {
		return a, false
	}

	if len(version) == 0 {
		version = SeenByRemoval(core, device)
	}
	a.Remove = &crdt.Removal{Device: device, Cut: version}
	a.Grants = []commit.Grant{t.stamp(signer.Card, stampPrefix)}
	if me, _ := t.Members.Find(by.Device); signer.Role == commit.Recovery { // its revocations must name an owner
		a.Grants = append(a.Grants, me.Grant)
	}
	return a, true
}

// SeenByRemoval returns the version that a device's revocations had seen, or the present one if it has none. That version
// has the horizon, which a cut before it would cancel.
func SeenByRemoval(core *crdt.Doc, device commit.Author) []commit.ID {
	r := roster.Authority(core)
	version := r.View(r.All()).Departures(device)
	if len(version) == 0 {
		version, _ = core.Version()
	}
	version = slices.DeleteFunc(version, func(id commit.ID) bool { return !core.Has(id) })
	if at, ok := core.Horizon(); ok {
		version = append(version, at)
	}
	return version
}
