package workspace

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
)

// Team is the membership of an index at one moment. It needs no key, so a keeper has it too. It never changes.
type Team struct {
	Members  roster.List // with the keepers and the recovery key
	Recovery commit.Card
	Lost     []commit.Author // see LostDevices
	// Digest names the index, its members and its removals. A document that needs nothing for one team needs nothing for a
	// later one with the same digest, such as after a notice.
	Digest [16]byte

	id         commit.ID
	amendments *authority.Roster
	view       *authority.View
	numbers    map[ref]int // of the amendments
	version    string      // the refs of this team's stamps, encoded
	removals   []removal
	notices    notices
}

// removal is a revocation in the index, with a device that it has left without the right to read.
type removal struct {
	amendment int
	card      commit.Card
}

// TeamOf reads the membership of an index.
func TeamOf(index *crdt.Doc) *Team {
	r := roster.Authority(index).Clone()
	t := &Team{Members: roster.Of(index), id: index.ID(), amendments: r, view: r.View(r.All()), numbers: make(map[ref]int)}
	for _, m := range t.Members {
		if m.Role == commit.Recovery {
			t.Recovery = m.Card
		}
	}

	former := roster.Everyone(index).Filter(func(m crdt.Device) bool { return !m.Keeper && !t.reads(m.Card.Device) })
	for i := range r.Len() {
		e := r.Entry(i)
		t.numbers[refOf(e)] = i
		if !t.view.Effective().Has(i) {
			continue
		}
		for _, m := range former {
			if e.Revocation.Names(m.Card) {
				t.removals = append(t.removals, removal{i, m.Card})
			}
		}
	}
	t.version = versionOf(r, t.view)
	t.notices = noticesOf(r, t.view)
	t.Lost = LostDevices(index)
	t.Digest = t.digest()
	return t
}

func (t *Team) digest() [16]byte {
	h := sha256.New()
	h.Write(t.id[:])
	for _, m := range t.Members {
		fmt.Fprintf(h, "member %s %d %t %q\n", m.Card, m.Role, m.Keeper, m.Addrs)
	}
	for _, x := range t.removals {
		fmt.Fprintf(h, "removal %s %s\n", t.amendments.Entry(x.amendment).ID, x.card)
	}
	return [16]byte(h.Sum(nil))
}

// LostDevices returns the devices that recoveries without a cut have removed from an index or a single document. In a
// workspace the index decides, since in its documents the removal of a creator looks like a recovery too.
func LostDevices(core *crdt.Doc) (lost []commit.Author) {
	r := roster.Authority(core)
	for i := range r.Len() {
		e := r.Entry(i)
		x := e.Revocation
		if x == nil || len(x.Cut) > 0 || core.Role(e.Author) != commit.Recovery || IsStamped(e.Author, e.Amendment) {
			continue
		}
		for _, m := range roster.Everyone(core).Filter(func(m crdt.Device) bool { return x.Names(m.Card) }) {
			lost = append(lost, m.Card.Device)
		}
	}
	return lost
}

// Amendments returns the number of the index's amendments. The team changes only when it does.
func (t *Team) Amendments() int { return t.amendments.Len() }

// LastChange describes the amendment that has arrived last.
func (t *Team) LastChange() (by commit.Author, revokes bool) {
	e := t.amendments.Entry(t.Amendments() - 1)
	return e.Author, e.Revocation != nil
}

// Role returns a device's role in the index.
func (t *Team) Role(device commit.Author) commit.Role {
	m, _ := t.Members.Find(device)
	return m.Role
}

// Person returns the person of a present or former member's device, or zero if its claim is in doubt.
func (t *Team) Person(device commit.Author) commit.Person { return t.view.Person(device) }

// Former returns the devices of the persons who have lost their role and have none now, in the order of their removal.
func (t *Team) Former() (cards []commit.Card) {
	seen := make(map[commit.Card]bool)
	for _, x := range t.removals {
		stays := len(t.Members.Of(x.card.Person).Filter(roster.IsPersonal)) > 0
		if !stays && !seen[x.card] {
			cards = append(cards, x.card)
		}
		seen[x.card] = true
	}
	return cards
}

// VoidRemovals returns the members that a device has removed or demoted in vain: they have a higher role than that
// revocation and all later grants give them.
func (t *Team) VoidRemovals(by commit.Author) roster.List {
	return t.Members.Filter(func(m crdt.Device) bool {
		for i := range t.amendments.Len() {
			e := t.amendments.Entry(i)
			if e.Author == by && e.Revocation != nil && e.Revocation.Names(m.Card) && !t.grantsSince(i, m) {
				return true
			}
		}
		return false
	})
}

// grantsSince reports whether an amendment, or one that follows it, gives a member at least its role. A grant by the
// member itself does not count, since it would hide a void removal.
func (t *Team) grantsSince(amendment int, m crdt.Device) bool {
	gives := func(g commit.Grant) bool { return g.Card.Device == m.Card.Device && g.Role >= m.Role }
	for i := amendment; i < t.amendments.Len(); i++ {
		e := t.amendments.Entry(i)
		isOwn := e.Author == m.Card.Device
		if e.Past().Has(amendment) && !isOwn && slices.ContainsFunc(e.Grants, gives) {
			return true
		}
	}
	return false
}

func (t *Team) reads(device commit.Author) bool {
	m, ok := t.Members.Find(device)
	return ok && !m.Keeper
}

// A stamp names a version of the index in an amendment of a document. It is a keeper's grant to the amendment's own
// author, and so changes no role. Its addresses are a prefix and, in base64, refs.
const (
	stampPrefix = "index:"
	resetPrefix = "reset:" // by the recovery key: earlier stamps leave no device behind
	// refsMax is as many as fit into commit.AddrsSizeMax.
	refsMax = 50
	// A ref is the first bytes of an amendment's author, and then those of its ID.
	refAuthorSize = 4
	refSize       = 15
)

type ref [refSize]byte

func refOf(e *authority.Entry) ref { return ref(slices.Concat(e.Author[:refAuthorSize], e.ID[:])) }

func (r ref) isBy(d crdt.Device) bool {
	return [refAuthorSize]byte(r[:]) == [refAuthorSize]byte(d.Card.Device[:])
}

// versionOf encodes the refs of each author's latest amendments. The index's heads would not do: a device must tell
// an amendment that it still has to get from a void one, which may never arrive, and only the author shows that.
func versionOf(r *authority.Roster, view *authority.View) string {
	var latest []int
	seen := make(map[commit.Author]authority.Set)
	for i := r.Len() - 1; i >= 0; i-- {
		if e := r.Entry(i); !seen[e.Author].Has(i) {
			latest = append(latest, i)
			seen[e.Author] = seen[e.Author].Union(e.Past())
		}
	}

	// Only managers remove, so the devices that writers have linked must not crowd them out.
	rank := func(i int) commit.Role { return min(view.Power(i), commit.Manage) }
	slices.SortStableFunc(latest, func(a, b int) int { return cmp.Compare(rank(b), rank(a)) })
	var refs []byte
	for _, i := range latest[:min(len(latest), refsMax)] {
		latestRef := refOf(r.Entry(i))
		refs = append(refs, latestRef[:]...)
	}
	return base64.StdEncoding.EncodeToString(refs)
}

// stamp returns this team's stamp for an amendment by the device with this card.
func (t *Team) stamp(author commit.Card, prefix string) commit.Grant {
	return commit.Grant{Card: author, Role: commit.Read, Keeper: true, Addrs: prefix + t.version}
}

// stampOf returns the two parts of an amendment's stamp. Both are "" if it has none.
func stampOf(e *authority.Entry) (prefix, version string) {
	for _, g := range e.Grants {
		for _, prefix := range []string{stampPrefix, resetPrefix} {
			if version, ok := strings.CutPrefix(g.Addrs, prefix); ok && g.Card.Device == e.Author {
				return prefix, version
			}
		}
	}
	return "", ""
}

// resolve returns this team's amendments in a stamp's version, and whether it lacks one by a member.
func (t *Team) resolve(version string) (known authority.Set, lacks bool) {
	var text, room [commit.AddrsSizeMax]byte // each review resolves all stamps, so this allocates nothing
	refs, err := base64.StdEncoding.AppendDecode(room[:0], append(text[:0], version...))
	if err != nil || len(refs)%refSize != 0 {
		return "", false
	}
	for ; len(refs) > 0; refs = refs[refSize:] {
		if i, ok := t.numbers[ref(refs)]; ok {
			known = known.Union(t.amendments.Entry(i).Past())
		} else if slices.ContainsFunc(t.Members, ref(refs).isBy) {
			lacks = true
		}
	}
	return known, lacks
}

// Handover returns the grants with which the recovery key, in an owner's hands, removes another owner from the index. Its
// revocations must name an owner. The stamp tells this one from a recovery, after which devices count as lost.
func (t *Team) Handover(owner commit.Author) []commit.Grant {
	m, _ := t.Members.Find(owner)
	return []commit.Grant{m.Grant, t.stamp(t.Recovery, stampPrefix)}
}

// IsStamped reports whether an amendment has a stamp.
func IsStamped(author commit.Author, a *commit.Amendment) bool {
	prefix, _ := stampOf(&authority.Entry{Author: author, Amendment: a})
	return prefix != ""
}
