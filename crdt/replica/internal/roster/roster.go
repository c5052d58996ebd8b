// Package roster answers questions about the present and former members of a private document, and maps their keys to
// peers. It takes no lock: the caller has the document to itself.
package roster

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
	"github.com/p2pnode/p2pnode/crdt/internal/inspect"
)

// List is the members of a private document.
type List []crdt.Device

// Of returns a document's members, with its recovery key and keepers.
func Of(core *crdt.Doc) List { return core.Devices() }

// IsDelegated reports whether a document's first commit names other owners than its author.
func IsDelegated(core *crdt.Doc) bool { return Authority(core).IsDelegated() }

// Find returns a device's entry. The zero entry has the role None.
func (r List) Find(device commit.Author) (crdt.Device, bool) {
	if i := slices.IndexFunc(r, func(m crdt.Device) bool { return m.Card.Device == device }); i >= 0 {
		return r[i], true
	}
	return crdt.Device{}, false
}

// Has reports whether a device is listed.
func (r List) Has(device commit.Author) bool {
	_, ok := r.Find(device)
	return ok
}

// Filter returns a copy with the entries that keep accepts.
func (r List) Filter(keep func(crdt.Device) bool) List {
	return slices.DeleteFunc(slices.Clone(r), func(m crdt.Device) bool { return !keep(m) })
}

// Of returns the devices of a person.
func (r List) Of(person commit.Person) List {
	return r.Filter(func(m crdt.Device) bool { return m.Card.Person == person })
}

// Highest returns the highest role.
func (r List) Highest() (role commit.Role) {
	for _, m := range r {
		role = max(role, m.Role)
	}
	return role
}

// amendments yields the changes of a private document's membership, void ones too.
func amendments(core *crdt.Doc) iter.Seq[*authority.Entry] {
	return func(yield func(*authority.Entry) bool) {
		r := Authority(core)
		for i := range r.Len() {
			if !yield(r.Entry(i)) {
				return
			}
		}
	}
}

// AmendmentOf decodes a commit. The amendment is nil if it has none.
func AmendmentOf(b block.Block) (*commit.Commit, *commit.Amendment) {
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

// Everyone returns the members, followed by all grants that the document has ever had, the latest first.
func Everyone(core *crdt.Doc) List {
	var all List
	for a := range amendments(core) {
		for _, g := range a.Grants {
			all = append(all, crdt.Device{Grant: g, By: a.Author})
		}
	}
	slices.Reverse(all)
	return append(core.Devices(), all...)
}

// Target resolves the key of a device or person, which may have been removed already, to the subject of a revocation.
func Target(core *crdt.Doc, who commit.Author, oneDevice bool) (crdt.Removal, error) {
	all := Everyone(core)
	m, isDevice := all.Find(who)
	switch {
	case isDevice && oneDevice:
		return crdt.Removal{Device: who}, nil
	case isDevice && m.Card.Person != commit.Person{}:
		return crdt.Removal{Person: m.Card.Person}, nil
	case isDevice: // a revocation cannot name the zero person
		return crdt.Removal{Device: who}, nil
	case !oneDevice && len(all.Of(commit.Person(who))) > 0:
		return crdt.Removal{Person: commit.Person(who)}, nil
	}
	return crdt.Removal{}, fmt.Errorf("find %s in %s: %w", who, core.ID(), crdt.ErrMember)
}

// Named returns the devices that a removal is about.
func (r List) Named(x crdt.Removal) List {
	revocation := commit.Revocation{Device: x.Device, Person: x.Person}
	return r.Filter(func(m crdt.Device) bool { return revocation.Names(m.Card) })
}

// Authority returns the DAG of a document's amendments. It is the document's own, so a caller that keeps it needs a clone.
func Authority(core *crdt.Doc) *authority.Roster { return inspect.Roster(core) }

// IsPersonal reports whether a member is a person's device, unlike a keeper or the recovery key.
func IsPersonal(m crdt.Device) bool { return !m.Keeper && m.Role < commit.Recovery }

// Revives reports whether a grant would restore edits that a cut has voided.
func Revives(core *crdt.Doc, g commit.Grant) bool {
	if g.Role < commit.Write || core.Role(g.Card.Device) >= commit.Write {
		return false
	}
	r := Authority(core)
	return r.View(r.All()).CutOff(g.Card.Device)
}

// IsKeeper reports whether a member is a keeper.
func IsKeeper(m crdt.Device) bool { return m.Keeper }

// Revocations counts a document's removals and demotions. The count never falls, not even after a compaction.
func Revocations(core *crdt.Doc) (n uint32) {
	for a := range amendments(core) {
		if a.Revocation != nil {
			n++
		}
	}
	return n
}

// HasRecovery reports whether the recovery key has revoked any role.
func HasRecovery(core *crdt.Doc) bool {
	for a := range amendments(core) {
		if a.Revocation != nil && core.Role(a.Author) == commit.Recovery {
			return true
		}
	}
	return false
}

// Revoke ends all grants of the devices that x names, and makes others in their place. A device may hold grants under
// several persons, and a revocation of one person leaves the rest.
func Revoke(core *crdt.Doc, amend func(crdt.Amendment) error, x crdt.Removal, grants []commit.Grant) error {
	named := Of(core).Named(x)
	if err := amend(crdt.Amendment{Grants: grants, Remove: &x}); err != nil {
		return err
	}

	// A device that still has a higher role than the new grants give it has that from another person, and is revoked by
	// its key.
	for _, m := range named {
		left := commit.None
		if i := slices.IndexFunc(grants, func(g commit.Grant) bool { return g.Card.Device == m.Card.Device }); i >= 0 {
			left = grants[i].Role
		}
		if core.Role(m.Card.Device) <= left {
			continue
		}
		if err := amend(crdt.Amendment{Grants: grants, Remove: &crdt.Removal{Device: m.Card.Device, Cut: x.Cut}}); err != nil {
			return err
		}
	}

	if len(x.Cut) == 0 {
		return nil
	}
	// The edits of a device that was removed before would stay valid by its grants under another person.
	all, done := Everyone(core), named
	for _, m := range all.Of(x.Person) {
		device := m.Card.Device
		other := func(o crdt.Device) bool { return o.Card.Device == device && o.Card.Person != x.Person }
		if done.Has(device) || core.Role(device) > commit.None || !slices.ContainsFunc(all, other) {
			continue
		}
		done = append(done, m)
		if err := amend(crdt.Amendment{Grants: grants, Remove: &crdt.Removal{Device: device, Cut: x.Cut}}); err != nil && !errors.Is(err, crdt.ErrMember) {
			return err
		}
	}
	return nil
}

// Peer returns the peer with a device's key.
func Peer(device commit.Author) peer.ID {
	key, _ := crypto.UnmarshalEd25519PublicKey(device[:]) // any 32 bytes make a key, and any key an ID
	p, _ := peer.IDFromPublicKey(key)
	return p
}

// Device returns the Ed25519 key in a peer's ID.
func Device(p peer.ID) (a commit.Author, err error) {
	key, err := p.ExtractPublicKey()
	if err != nil {
		return a, fmt.Errorf("read key of peer %s: %w", p, err)
	}
	raw, err := key.Raw()
	if err != nil || len(raw) != len(a) {
		return a, fmt.Errorf("read key of peer %s: not an Ed25519 key", p)
	}
	return commit.Author(raw), nil
}

// AddrInfo returns a device as a peer, without the addresses that this build cannot parse.
func AddrInfo(device commit.Author, addrs []string) peer.AddrInfo {
	info := peer.AddrInfo{ID: Peer(device)}
	for _, text := range addrs {
		if a, err := ma.NewMultiaddr(text); err == nil {
			info.Addrs = append(info.Addrs, a)
		}
	}
	return info
}

// Connected returns the members to which a host, which may be nil, has a connection.
func (r List) Connected(h host.Host) (list []peer.ID) {
	for _, m := range r {
		if p := Peer(m.Card.Device); h != nil && len(h.Network().ConnsToPeer(p)) > 0 {
			list = append(list, p)
		}
	}
	return list
}

// Keepers returns a document's keepers, with the addresses in their grants.
func Keepers(core *crdt.Doc) (list []peer.AddrInfo) {
	for _, m := range Of(core).Filter(IsKeeper) {
		list = append(list, AddrInfo(m.Card.Device, strings.Fields(m.Addrs)))
	}
	return list
}

// Precedes reports whether each version that grants a member a role has all amendments that concern a device, besides the
// device's own.
func Precedes(core *crdt.Doc, device, member commit.Author) bool {
	everyone := Everyone(core)
	own, isKnown := everyone.Find(device)
	if !isKnown || !everyone.Has(member) {
		return false
	}
	grants := func(e *authority.Entry, to commit.Author) bool {
		return slices.ContainsFunc(e.Grants, func(g commit.Grant) bool { return g.Card.Device == to })
	}

	all := Authority(core)
	var concerning authority.Set
	for i := range all.Len() {
		e := all.Entry(i)
		isGranted := e.Author != device && grants(e, device)
		if isGranted || (e.Revocation != nil && e.Revocation.Names(own.Card)) {
			concerning = concerning.With(i)
		}
	}
	for i := range all.Len() {
		if e := all.Entry(i); grants(e, member) && !e.Past().Covers(concerning) {
			return false
		}
	}
	return true
}
