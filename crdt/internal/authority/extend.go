package authority

import (
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Most amendments follow all others, and cut nothing off. By rule 1 such an amendment changes the power of no earlier one,
// so its view is the previous view with its own grants and revocation. Former members are then not evaluated again.

// isExtensible reports whether the roster has one amendment more than the view, and that one is of this kind.
func (v *View) isExtensible() bool {
	n := len(v.power)
	if n == 0 || v.roster.Len() != n+1 {
		return false
	}
	return v.roster.entries[n].cut == v.set && v.roster.entries[n].past == v.roster.all
}

// extend returns the view with that amendment. It shares the grants that stay as they are.
func (v *View) extend() *View {
	n := len(v.power)
	e := v.roster.entries[n]
	next := &View{
		roster:    v.roster,
		set:       e.past,
		power:     append(slices.Clip(v.power), v.Role(e.Author)),
		grants:    maps.Clone(v.grants),
		effective: v.effective,
		revokes:   v.revokes || e.Revocation != nil,
	}
	if e.Revocation != nil {
		next.revoke(n)
	}

	var devices []commit.Author
	for _, g := range e.Grants {
		if v.valid(g, n) {
			next.insert(&grant{Grant: g, in: n})
			devices = append(devices, g.Card.Device)
		}
	}
	for _, m := range v.members {
		devices = append(devices, m.Card.Device)
	}
	next.listMembers(devices)
	return next
}

// revoke ends the grants that the last amendment names and outranks: rule 3.
func (v *View) revoke(n int) {
	x := v.roster.entries[n].Revocation
	named := target{x.Device, x.Person}
	ends := func(g *grant) bool {
		isNamed := named == target{device: g.Card.Device} || named == target{person: g.Card.Person}
		return isNamed && v.power[n] >= max(g.Role+1, commit.Manage)
	}

	for device, grants := range v.grants {
		if !slices.ContainsFunc(grants, ends) {
			continue
		}
		grants = slices.Clone(grants)
		for i, g := range grants {
			if ends(g) {
				grants[i] = &grant{Grant: g.Grant, in: g.in, ends: append(slices.Clip(g.ends), n)}
			}
		}
		v.grants[device] = grants
		v.effective = v.effective.With(n)
	}
}

// insert adds a grant after its device's others with that role or a higher one.
func (v *View) insert(g *grant) {
	grants := v.grants[g.Card.Device]
	at := len(grants)
	for at > 0 && grants[at-1].Role < g.Role {
		at--
	}
	v.grants[g.Card.Device] = slices.Insert(slices.Clip(grants), at, g)
}
