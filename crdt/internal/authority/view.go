package authority

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// View is the membership as of a set of amendments. It never changes.
type View struct {
	roster    *Roster
	set       Set
	power     []commit.Role              // of each amendment
	grants    map[commit.Author][]*grant // valid ones, the highest role first
	effective Set
	revokes   bool
	members   []Member // sorted
}

// grant is a valid grant.
type grant struct {
	commit.Grant
	in   int   // the amendment that makes it
	ends []int // the revocations that end it
}

// target is the device or the person that a revocation names.
type target struct {
	device commit.Author
	person commit.Person
}

// View returns the membership as of a set of amendments that holds its ancestors.
func (r *Roster) View(s Set) *View {
	if s != r.all {
		return r.evaluate(s)
	}
	switch {
	case r.latest != nil && r.latest.set == s:
	case r.latest != nil && r.latest.isExtensible():
		r.latest = r.latest.extend()
	default:
		r.latest = r.evaluate(s)
	}
	return r.latest
}

// evaluate applies the rules to a set of amendments, one role at a time from the top.
func (r *Roster) evaluate(s Set) *View { return r.evaluateWith(s, s) }

// evaluateWith is evaluate as if only some of the amendments had their revocations.
func (r *Roster) evaluateWith(s, revoking Set) *View {
	v := &View{roster: r, set: s, power: make([]commit.Role, len(r.entries)), grants: make(map[commit.Author][]*grant)}
	var members []int
	revocations := make(map[target][]int)
	for i, e := range r.entries {
		if !s.Has(i) {
			continue
		}
		members = append(members, i)
		if e.Revocation != nil && revoking.Has(i) {
			t := target{e.Revocation.Device, e.Revocation.Person}
			revocations[t] = append(revocations[t], i)
		}
	}
	v.revokes = len(revocations) > 0
	for role := commit.Recovery; role > commit.None; role-- {
		for _, i := range members {
			e := r.entries[i]
			if v.power[i] == commit.None && slices.ContainsFunc(v.grants[e.Author], func(g *grant) bool { return v.empowers(g, i) }) {
				v.power[i] = role
			}
			for _, g := range e.Grants {
				if g.Role == role && v.valid(g, i) {
					v.grants[g.Card.Device] = append(v.grants[g.Card.Device], v.end(&grant{Grant: g, in: i}, revocations))
				}
			}
		}
	}
	v.listMembers(slices.Collect(maps.Keys(v.grants)))
	return v
}

// empowers reports whether a grant counts for an amendment by its device: rule 1.
func (v *View) empowers(g *grant, i int) bool {
	entries := v.roster.entries
	return g.in != i && entries[i].past.Has(g.in) && !slices.ContainsFunc(g.ends, func(r int) bool { return !entries[r].cut.Has(i) })
}

// valid reports whether a grant in amendment i is valid: rule 2.
func (v *View) valid(g commit.Grant, i int) bool {
	e := v.roster.entries[i]
	return len(e.After) == 0 || slices.ContainsFunc(v.grants[e.Author], func(own *grant) bool { return own.mayGive(g) && v.empowers(own, i) })
}

func (own *grant) mayGive(g commit.Grant) bool {
	needed := commit.Manage
	if own.Card.Person == g.Card.Person {
		needed = commit.Write
	}
	return own.Role >= max(needed, g.Role)
}

// end finds the revocations that end a grant: rule 3.
func (v *View) end(g *grant, revocations map[target][]int) *grant {
	entries := v.roster.entries
	for _, r := range slices.Concat(revocations[target{device: g.Card.Device}], revocations[target{person: g.Card.Person}]) {
		if v.power[r] >= max(g.Role+1, commit.Manage) && !entries[g.in].past.Has(r) {
			g.ends, v.effective = append(g.ends, r), v.effective.With(r)
		}
	}
	return g
}

// Keeps reports whether an edit by author is valid: rule 4. inCut reports whether a revocation's cut has the edit.
func (v *View) Keeps(author commit.Author, inCut func(revocation int) bool) bool {
	return slices.ContainsFunc(v.grants[author], func(g *grant) bool {
		return g.Role >= commit.Write && !slices.ContainsFunc(g.ends, func(r int) bool { return !inCut(r) })
	})
}

// Vouches reports whether a keeper's repeat counts: the keeper has a grant among the repeat's ancestors, and all
// revocations that end this grant keep the repeat.
func (v *View) Vouches(keeper commit.Author, ancestors Set, inCut func(revocation int) bool) bool {
	return slices.ContainsFunc(v.grants[keeper], func(g *grant) bool {
		return g.Keeper && ancestors.Has(g.in) && !slices.ContainsFunc(g.ends, func(r int) bool { return !inCut(r) })
	})
}

// CutsOnly returns the view in which the only revocations are those that end a grant here, and have an explicit cut. The
// edits that are void even there were discarded on purpose, and cannot be repeated.
func (v *View) CutsOnly() *View {
	var cuts Set
	for i, e := range v.roster.entries {
		if v.effective.Has(i) && len(e.Revocation.Cut) > 0 {
			cuts = cuts.With(i)
		}
	}
	return v.roster.evaluateWith(v.set, cuts)
}

// Departures returns the revocations without a cut by which a device has lost the right to write: the first ones since
// its last grant of that right.
func (v *View) Departures(device commit.Author) (ids []commit.ID) {
	entries := v.roster.entries
	writes := slices.DeleteFunc(slices.Clone(v.grants[device]), func(g *grant) bool { return g.Role < commit.Write })
	var ends []int
	for _, g := range writes {
		for _, r := range g.ends {
			isOutdated := func(later *grant) bool { return entries[later.in].past.Has(r) }
			if len(entries[r].Revocation.Cut) == 0 && !slices.ContainsFunc(writes, isOutdated) && !slices.Contains(ends, r) {
				ends = append(ends, r)
			}
		}
	}

	for _, r := range ends {
		if !slices.ContainsFunc(ends, func(other int) bool { return other != r && entries[r].past.Has(other) }) {
			ids = append(ids, entries[r].ID)
		}
	}
	slices.SortFunc(ids, commit.ID.Compare)
	return ids
}

// CutOff reports whether a revocation with an explicit cut has ended or voided a device's grants of write or more. By
// rule 4 a new grant makes all its edits valid again, also those that have not arrived yet.
func (v *View) CutOff(device commit.Author) bool {
	entries := v.roster.entries
	cuts := func(r int) bool { return v.effective.Has(r) && len(entries[r].Revocation.Cut) > 0 }
	if v.Keeps(device, func(r int) bool { return !cuts(r) }) {
		return false
	}
	if v.Keeps(device, func(int) bool { return true }) {
		return true
	}
	for i, e := range entries { // its grants are all void
		if !v.set.Has(i) || !slices.ContainsFunc(e.Grants, func(g commit.Grant) bool { return g.Card.Device == device && g.Role >= commit.Write }) {
			continue
		}
		for r := range entries {
			if cuts(r) && !entries[r].cut.Has(i) && !e.past.Has(r) {
				return true
			}
		}
	}
	return false
}

// Effective returns the revocations that end a valid grant.
func (v *View) Effective() Set { return v.effective }

// Revokes reports whether any amendment has a revocation. Otherwise every commit is valid.
func (v *View) Revokes() bool { return v.revokes }

// Power returns the power of an amendment.
func (v *View) Power(i int) commit.Role { return v.power[i] }

// Role returns a device's role.
func (v *View) Role(device commit.Author) commit.Role {
	for _, g := range v.grants[device] {
		if len(g.ends) == 0 {
			return g.Role
		}
	}
	return commit.None
}

// Member is a device with a role.
type Member struct {
	commit.Grant
	By commit.Author // the device that made the grant
}

// Member returns the grant that gives a device its role. A device is a keeper only if all its grants say so.
func (v *View) Member(device commit.Author) (m Member, ok bool) {
	var best *grant
	for _, g := range v.grants[device] {
		if len(g.ends) == 0 && (best == nil || v.precedes(g, best)) {
			best = g
		}
	}
	if best == nil {
		return m, false
	}
	return Member{best.Grant, v.roster.entries[best.in].Author}, true
}

// precedes orders a device's grants alike on all replicas. Among equal roles, a grant replaces its ancestors.
func (v *View) precedes(a, b *grant) bool {
	switch {
	case a.Role != b.Role:
		return a.Role > b.Role
	case a.Keeper != b.Keeper:
		return b.Keeper
	}
	x, y := v.roster.entries[a.in], v.roster.entries[b.in]
	return cmp.Or(y.past.Len()-x.past.Len(), x.ID.Compare(y.ID)) < 0
}

// Members returns all devices that have a role, sorted.
func (v *View) Members() []Member { return slices.Clone(v.members) }

// listMembers finds the members among some devices, which may repeat.
func (v *View) listMembers(devices []commit.Author) {
	for _, device := range devices {
		if m, ok := v.Member(device); ok {
			v.members = append(v.members, m)
		}
	}
	slices.SortFunc(v.members, func(a, b Member) int { return bytes.Compare(a.Card.Device[:], b.Card.Device[:]) })
	v.members = slices.Compact(v.members)
}
