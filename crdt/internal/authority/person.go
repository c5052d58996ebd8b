package authority

import (
	"cmp"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Person returns the person of a present or former member's device, or zero if its claim is in doubt.
//
// A card may claim any person, and an inviter refuses only the claim to be a member that it sees. So a claim counts if
// the person is named after the device, if the device was the first to make it, or if it was accepted beside a member
// whose claim counts.
func (v *View) Person(device commit.Author) commit.Person {
	person := v.claim(device)
	if person == commit.Person(device) {
		return person
	}

	claims := v.grantsTo(person)
	proven := map[commit.Author]bool{commit.Author(person): true}
	for _, g := range claims {
		past := v.roster.entries[g.in].past
		wasMember := func(other *grant) bool {
			return proven[other.Card.Device] && past.Has(other.in) && !slices.ContainsFunc(other.ends, past.Has)
		}
		if slices.ContainsFunc(claims, wasMember) || v.isFirst(g.Card.Device, claims) {
			proven[g.Card.Device] = true
		}
	}
	if !proven[device] {
		return commit.Person{}
	}
	return person
}

// claim returns the person in the card that gives or gave a device its role, or zero.
func (v *View) claim(device commit.Author) (person commit.Person) {
	if m, ok := v.Member(device); ok {
		return m.Card.Person
	}
	var best *grant
	for _, g := range v.grants[device] {
		if best == nil || v.precedes(g, best) {
			best, person = g, g.Card.Person
		}
	}
	return person
}

// grantsTo returns the grants that name a person, ancestors first, in the same order on all replicas.
func (v *View) grantsTo(person commit.Person) (list []*grant) {
	for _, grants := range v.grants {
		for _, g := range grants {
			if g.Card.Person == person {
				list = append(list, g)
			}
		}
	}
	slices.SortFunc(list, func(a, b *grant) int {
		x, y := v.roster.entries[a.in], v.roster.entries[b.in]
		return cmp.Or(x.past.Len()-y.past.Len(), x.ID.Compare(y.ID), slices.Compare(a.Card.Device[:], b.Card.Device[:]))
	})
	return list
}

// isFirst reports whether each of the grants was made with or after one of them to this device.
func (v *View) isFirst(device commit.Author, grants []*grant) bool {
	for _, g := range grants {
		past := v.roster.entries[g.in].past
		if !slices.ContainsFunc(grants, func(own *grant) bool { return own.Card.Device == device && past.Has(own.in) }) {
			return false
		}
	}
	return true
}
