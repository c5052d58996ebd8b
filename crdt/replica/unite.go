package replica

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/wire"
)

// Devices that joined a document before they were linked have different persons in it. They unite by ordinary grants
// under the person with the highest role: a device's latest grant of its highest role names its person. A writer makes
// those grants itself. A reader cannot commit, and asks a manager.

var errNoManager = errors.New("no connected manager has made the linked devices one person")

// strays returns the person under which the linked devices unite, and those members among them that have another.
func (x *index) strays(members roster.List) (commit.Person, roster.List) {
	linked := x.linked()
	ours := members.Filter(func(m crdt.Device) bool { return roster.IsPersonal(m) && linked.Has(m.Card.Device) })
	highest := ours.Highest()
	first := ours.Filter(func(m crdt.Device) bool { return m.Role == highest })
	person := x.person
	if len(first) > 0 && len(first.Of(person)) == 0 {
		person = slices.MinFunc(first, func(a, b crdt.Device) int { return bytes.Compare(a.Card.Person[:], b.Card.Person[:]) }).Card.Person
	}
	return person, ours.Filter(func(m crdt.Device) bool { return m.Card.Person != person })
}

// uniting returns the grants by which this device gives the strays its person.
func (x *index) uniting(core *crdt.Doc) (grants []commit.Grant) {
	members := roster.Of(core)
	me, _ := members.Find(x.doc.replica.author)
	person, strays := x.strays(members)
	for _, m := range strays {
		card, ok := x.card(person, m.Card.Device)
		if !ok || me.Card.Person != person || me.Role < m.Role {
			continue
		}
		g := commit.Grant{Card: card, Role: max(m.Role, min(me.Role, commit.Manage))}
		if roster.Revives(core, g) {
			g.Role = m.Role
		}
		grants = append(grants, g)
	}
	return grants
}

// digest names the set of linked devices. It is short, since the index stores it for each document.
func (x *index) digest() string {
	h := sha256.New()
	for _, m := range x.linked() {
		h.Write(m.Card.Device[:])
	}
	return hex.EncodeToString(h.Sum(nil)[:8])
}

// vouch asks a connected manager to make the grants that unite a reader's devices. The request redeems the zero secret
// with the other device's card, which earlier releases refuse.
func (d *Doc) vouch(ctx context.Context, members roster.List, grants []commit.Grant) error {
	ctx, cancel := context.WithTimeout(ctx, syncFirstTime)
	defer cancel()
	managers := members.Filter(func(m crdt.Device) bool { return m.Role >= commit.Manage })
	for _, g := range grants {
		granted := func(p peer.ID) bool {
			st, status, err := d.request(ctx, p, wire.Request{Kind: wire.Redeem, Card: &g.Card})
			if err == nil {
				st.Release()
			}
			return err == nil && status == wire.OK
		}
		if !slices.ContainsFunc(managers.Connected(d.replica.o.Host), granted) {
			return errNoManager
		}
	}
	return nil
}

// unite gives a reader the person on its card, for which a device of that person has vouched. It changes no role. A
// device gets each person once, or two readers could use up the document's amendments.
func (d *Doc) unite(ctx context.Context, voucher commit.Author, card commit.Card) error {
	_, err := d.changeMembers(ctx, func(m *amending) error {
		members := roster.Of(m.core).Filter(roster.IsPersonal)
		switch old, _ := members.Find(card.Device); {
		case old.Role != commit.Read || !members.Of(card.Person).Has(voucher):
			return crdt.ErrRole
		case roster.Everyone(m.core).Of(card.Person).Has(card.Device):
			return nil
		}
		return m.amend(crdt.Amendment{Grants: []commit.Grant{{Card: card, Role: commit.Read}}})
	})
	return err
}
