package replica

import (
	"fmt"
	"iter"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
)

// roster is the members of a private document.
type roster []crdt.Device

// find returns a device's entry. The zero entry has the role None.
func (r roster) find(device commit.Author) (crdt.Device, bool) {
	if i := slices.IndexFunc(r, func(m crdt.Device) bool { return m.Card.Device == device }); i >= 0 {
		return r[i], true
	}
	return crdt.Device{}, false
}

func (r roster) has(device commit.Author) bool {
	_, ok := r.find(device)
	return ok
}

func (r roster) filter(keep func(crdt.Device) bool) roster {
	return slices.DeleteFunc(slices.Clone(r), func(m crdt.Device) bool { return !keep(m) })
}

// of returns the devices of a person.
func (r roster) of(person commit.Person) roster {
	return r.filter(func(m crdt.Device) bool { return m.Card.Person == person })
}

// highest returns the highest role.
func (r roster) highest() (role commit.Role) {
	for _, m := range r {
		role = max(role, m.Role)
	}
	return role
}

// amendments yields the changes of a private document's membership, void ones too.
func amendments(core *crdt.Doc) iter.Seq2[*commit.Commit, *commit.Amendment] {
	return func(yield func(*commit.Commit, *commit.Amendment) bool) {
		for _, b := range core.Amendments() {
			if c, a := amendmentOf(b); a != nil && !yield(c, a) {
				return
			}
		}
	}
}

// amendmentOf decodes a commit. The amendment is nil if it has none.
func amendmentOf(b block.Block) (*commit.Commit, *commit.Amendment) {
	c, _, err := commit.Decode(b)
	if err != nil || c.Envelope == nil {
		return nil, nil
	}
	control, err := commit.ParseControl(c)
	if err != nil {
		return nil, nil
	}
	return c, control.Amendment
}

// everyone returns the members, followed by all grants that the document has ever had, the latest first.
func everyone(core *crdt.Doc) roster {
	var all roster
	for c, a := range amendments(core) {
		for _, g := range a.Grants {
			all = append(all, crdt.Device{Grant: g, By: c.Author})
		}
	}
	slices.Reverse(all)
	return append(core.Devices(), all...)
}

// target resolves the key of a device or person, who may have been removed already, to the subject of a revocation.
func target(core *crdt.Doc, who commit.Author, oneDevice bool) (crdt.Removal, error) {
	all := everyone(core)
	m, isDevice := all.find(who)
	switch {
	case isDevice && oneDevice:
		return crdt.Removal{Device: who}, nil
	case isDevice && m.Card.Person != commit.Person{}:
		return crdt.Removal{Person: m.Card.Person}, nil
	case isDevice: // a revocation cannot name the zero person
		return crdt.Removal{Device: who}, nil
	case !oneDevice && len(all.of(commit.Person(who))) > 0:
		return crdt.Removal{Person: commit.Person(who)}, nil
	}
	return crdt.Removal{}, fmt.Errorf("find %s in %s: %w", who, core.ID(), crdt.ErrMember)
}

// named returns the devices that a removal is about.
func (r roster) named(x crdt.Removal) roster {
	revocation := commit.Revocation{Device: x.Device, Person: x.Person}
	return r.filter(func(m crdt.Device) bool { return revocation.Names(m.Card) })
}

// authorityOf returns the DAG of a document's amendments, which the document has verified.
func authorityOf(core *crdt.Doc) *authority.Roster {
	r := new(authority.Roster)
	for _, b := range core.Amendments() {
		if c, a := amendmentOf(b); a != nil {
			id, _ := commit.IDOf(b.Cid())
			r.Add(authority.Entry{ID: id, Author: c.Author, Amendment: a})
		}
	}
	return r
}
