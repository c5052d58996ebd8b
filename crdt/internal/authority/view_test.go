package authority_test

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
)

// device numbers the devices of a test. Each is a person of its own, unless a grant links it.
type device byte

// The first amendment gives each device the role in its name.
const (
	recovery device = iota + 1
	owner
	owner2
	manager
	manager2
	writer
	reader
	guest
	guest2
)

func (d device) author() commit.Author { return commit.Author{byte(d)} }

func (d device) as(role commit.Role) commit.Grant { return d.linkedTo(d, role) }

func (d device) linkedTo(person device, role commit.Role) commit.Grant {
	return commit.Grant{Card: commit.Card{Device: d.author(), Person: commit.Person(person.author())}, Role: role}
}

func grant(g ...commit.Grant) commit.Amendment { return commit.Amendment{Grants: g} }

func remove(d device, g ...commit.Grant) commit.Amendment {
	return commit.Amendment{Grants: g, Revocation: &commit.Revocation{Device: d.author()}}
}

// removeSince keeps only the commits up to an amendment.
func removeSince(d device, cut commit.ID) commit.Amendment {
	return commit.Amendment{Revocation: &commit.Revocation{Device: d.author(), Cut: []commit.ID{cut}, CutAmendments: []commit.ID{cut}}}
}

// history builds a roster from unsigned amendments.
type history struct {
	authority.Roster
	t     *testing.T
	first commit.ID
}

func newHistory(t *testing.T) *history {
	h := &history{t: t}
	h.first = h.amend(owner, grant(recovery.as(commit.Recovery), owner.as(commit.Owner), owner2.as(commit.Owner),
		manager.as(commit.Manage), manager2.as(commit.Manage), writer.as(commit.Write), reader.as(commit.Read)))
	return h
}

// try adds an amendment if Check accepts it.
func (h *history) try(by device, a commit.Amendment, after ...commit.ID) (commit.ID, error) {
	past, _ := h.Past(after)
	a.After = h.Latest(past)
	if err := h.View(past).Check(by.author(), &a); err != nil {
		return commit.ID{}, err
	}
	return h.add(by, a), nil
}

func (h *history) add(by device, a commit.Amendment) commit.ID {
	id := commit.ID{byte(h.Len() * 151), byte(h.Len() >> 8), 1} // unique, and not in the order of arrival
	h.Add(authority.Entry{ID: id, Author: by.author(), Amendment: &a})
	return id
}

func (h *history) amend(by device, a commit.Amendment, after ...commit.ID) commit.ID {
	h.t.Helper()
	id, err := h.try(by, a, after...)
	if err != nil {
		h.t.Fatal(err)
	}
	return id
}

func TestRemovals(t *testing.T) {
	type roles map[device]commit.Role
	invite := grant(guest.as(commit.Manage))
	for name, play := range map[string]func(*history) roles{
		"equals cannot remove each other": func(h *history) roles {
			h.amend(manager, remove(manager2), h.first)
			h.amend(manager2, remove(manager), h.first)
			h.amend(owner, remove(owner2), h.first)
			return roles{manager: commit.Manage, manager2: commit.Manage, owner2: commit.Owner}
		},
		"a removal voids its target's concurrent removals": func(h *history) roles {
			h.amend(manager, remove(writer), h.first)
			h.amend(owner, remove(manager), h.first)
			return roles{manager: commit.None, writer: commit.Write}
		},
		"a recovery voids a concurrent removal, whose target's work counts again": func(h *history) roles {
			h.amend(manager, remove(writer), h.first)
			h.amend(owner, remove(manager), h.first)
			h.amend(recovery, remove(owner, guest.as(commit.Owner)), h.first)
			return roles{owner: commit.None, guest: commit.Owner, manager: commit.Manage, writer: commit.None}
		},
		"a removal voids a chain of concurrent invitations": func(h *history) roles {
			h.amend(guest, grant(guest2.as(commit.Write)), h.amend(manager, invite, h.first))
			h.amend(owner, remove(manager), h.first)
			return roles{guest: commit.None, guest2: commit.None}
		},
		"an earlier invitation stays": func(h *history) roles {
			h.amend(owner, remove(manager), h.amend(manager, invite, h.first))
			return roles{manager: commit.None, guest: commit.Manage}
		},
		"an invitation outside the cut is void": func(h *history) roles {
			h.amend(owner, removeSince(manager, h.first), h.amend(manager, invite, h.first))
			return roles{manager: commit.None, guest: commit.None}
		},
		"a removal ends a concurrent grant, and no later one": func(h *history) roles {
			h.amend(owner2, grant(writer.as(commit.Manage)), h.first)
			h.amend(owner, grant(writer.as(commit.Read)), h.amend(owner, remove(writer), h.first))
			return roles{writer: commit.Read}
		},
		"a person's removal ends linked devices": func(h *history) roles {
			link := h.amend(writer, grant(guest.linkedTo(writer, commit.Write)), h.first)
			h.amend(manager, commit.Amendment{Revocation: &commit.Revocation{Person: commit.Person(writer.author())}}, link)
			return roles{writer: commit.None, guest: commit.None}
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHistory(t)
			for d, want := range play(h) {
				if got := h.View(h.All()).Role(d.author()); got != want {
					t.Errorf("device %d has the role %v, want %v", d, got, want)
				}
			}
		})
	}
}

func TestEditsOfRemovedDevices(t *testing.T) {
	h := newHistory(t)
	h.amend(owner, remove(writer), h.first)
	h.amend(owner, removeSince(manager, h.first), h.amend(manager, grant(guest.as(commit.Write)), h.first))
	v := h.View(h.All())
	type verdict struct{ inCut, outside, cutOff bool }
	for d, want := range map[device]verdict{
		owner: {inCut: true, outside: true}, writer: {inCut: true}, manager: {inCut: true, cutOff: true},
		guest: {cutOff: true}, reader: {}, guest2: {},
	} {
		keeps := func(inCut bool) bool { return v.Keeps(d.author(), func(int) bool { return inCut }) }
		if got := (verdict{keeps(true), keeps(false), v.CutOff(d.author())}); got != want {
			t.Errorf("device %d: got %+v, want %+v", d, got, want)
		}
	}
}

// randomHistory has random devices attempt random amendments, each after two random earlier ones.
func randomHistory(t *testing.T, r *rand.Rand) *history {
	h := newHistory(t)
	anyDevice := func() device { return 1 + device(r.IntN(int(guest2))) }
	anyID := func() commit.ID { return h.Entry(r.IntN(h.Len())).ID }
	for h.Len() < 20 {
		g, parent := anyDevice().linkedTo(anyDevice(), commit.Read+commit.Role(r.IntN(int(commit.Recovery)))), anyID()
		g.Keeper = g.Role == commit.Read && r.IntN(2) == 0
		choices := []commit.Amendment{grant(g), grant(g), remove(anyDevice()), remove(anyDevice(), g), removeSince(anyDevice(), parent)}
		_, _ = h.try(anyDevice(), choices[r.IntN(len(choices))], parent, anyID()) // many are refused
	}
	return h
}

func TestOrderOfArrivalDecidesNothing(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		h := randomHistory(t, r)
		var other authority.Roster
		for other.Len() < h.Len() {
			e := h.Entry(r.IntN(h.Len()))
			if past, ready := other.Past(e.After); ready && !other.Has(e.ID) {
				if err := other.View(past).Check(e.Author, e.Amendment); err != nil {
					t.Fatalf("seed %d: refused in another order: %v", seed, err)
				}
				other.Add(*e)
			}
		}
		got, want := other.View(other.All()), h.View(h.All())
		if !slices.Equal(got.Members(), want.Members()) || got.Effective().Len() != want.Effective().Len() {
			t.Fatalf("seed %d: another order gives other members or removals", seed)
		}
	}
}

func TestNoGrantExceedsItsAuthorsRole(t *testing.T) {
	for seed := range uint64(200) {
		h := randomHistory(t, rand.New(rand.NewPCG(seed, 1)))
		for i := 1; i < h.Len(); i++ {
			e := h.Entry(i)
			past, _ := h.Past(e.After)
			own := h.View(past).Role(e.Author)
			if own < commit.Write || slices.ContainsFunc(e.Grants, func(g commit.Grant) bool { return g.Role > min(own, commit.Owner) }) {
				t.Fatalf("seed %d: amendment %d was accepted from the role %v", seed, i, own)
			}
		}
		if h.View(h.All()).Role(recovery.author()) != commit.Recovery {
			t.Fatalf("seed %d: the recovery key has lost its role", seed)
		}
	}
}

// A roster that is asked after each amendment extends its last view. One that is asked once evaluates them all.
func TestExtendedViewEqualsAFreshOne(t *testing.T) {
	facts := func(r *authority.Roster) (list []any) {
		v := r.View(r.All())
		for i := range r.Len() {
			list = append(list, v.Power(i))
		}
		for d := range guest2 + 1 {
			list = append(list, v.Role(d.author()), v.Person(d.author()), v.CutOff(d.author()))
			for missed := range r.Len() {
				list = append(list, v.Keeps(d.author(), func(i int) bool { return i != missed }))
			}
		}
		return append(list, v.Members(), v.Effective(), v.Revokes())
	}

	for seed := range uint64(40) {
		h := randomHistory(t, rand.New(rand.NewPCG(seed, 2)))
		for i := range h.Len() { // each is made again, after all others
			if _, err := h.try(device(h.Entry(i).Author[0]), *h.Entry(i).Amendment, h.Latest(h.All())...); err != nil {
				continue
			}
			var fresh authority.Roster
			for i := range h.Len() {
				fresh.Add(*h.Entry(i))
			}
			if got, want := facts(&h.Roster), facts(&fresh); !reflect.DeepEqual(got, want) {
				t.Fatalf("seed %d, %d amendments: got %v, want %v", seed, h.Len(), got, want)
			}
		}
	}
}
