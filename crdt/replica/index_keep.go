package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
)

// The keepers that a person has added to documents keep the index too, so linked devices need not be online together.
// The index's content decides who they are, so all devices come to the same result.

// keptListing is an index's record of a document with keepers.
type keptListing struct {
	keepers []commit.Author
	// amendments are the latest ones. Like a ticket's, they rule out a base that was made on an older membership.
	amendments []commit.ID
}

func (x *index) keptListing(doc string) (l keptListing) {
	for field := range strings.FieldsSeq(x.content.at(keyDocs, doc).text(keyKept)) {
		if key := parseKey(field); key != (commit.Author{}) {
			l.keepers = append(l.keepers, key)
		} else if id, err := ParseID(field); err == nil {
			l.amendments = append(l.amendments, id)
		}
	}
	return l
}

// String returns one value, so that concurrent listings never mix.
func (l keptListing) String() string {
	var fields []string
	for _, keeper := range l.keepers {
		fields = append(fields, keeper.String())
	}
	for _, id := range l.amendments {
		fields = append(fields, id.String())
	}
	return strings.Join(fields, " ")
}

// keeperEntries returns what the index lacks about a document's keepers. A device that lacks one of the listed
// amendments changes nothing, so devices with different versions do not undo each other's entries.
func (x *index) keeperEntries(core *crdt.Doc) (list []entry) {
	id, keepers := core.ID().String(), roster.Of(core).Filter(roster.IsKeeper)
	old, now := x.keptListing(id), keptListing{amendments: core.LatestAmendments()}
	if len(keepers)+len(old.keepers) == 0 || slices.ContainsFunc(old.amendments, func(a commit.ID) bool { return !core.HasAmendment(a) }) {
		return nil
	}
	for _, m := range keepers {
		device := m.Card.Device
		now.keepers = append(now.keepers, device)
		grant, ours := m.Card.String()+" "+m.Addrs, x.members.Has(m.By) || x.isUnlinked(m.By)
		if ours && !x.keepers.Has(device) && x.content.at(keyKeepers).text(device.String()) != grant {
			list = append(list, entry{[]string{keyKeepers, device.String()}, grant})
		}
	}
	if now.String() != old.String() {
		list = append(list, entry{[]string{keyDocs, id, keyKept}, now.String()})
	}
	return list
}

// wantedKeepers returns the grants of the person's keepers that have a listed document.
func (x *index) wantedKeepers() (wanted roster.List) {
	own := x.content.at(keyKeepers)
	if len(own) == 0 {
		return nil
	}
	seen := make(map[commit.Author]bool)
	for doc := range x.content.at(keyDocs) {
		for _, device := range x.keptListing(doc).keepers {
			if seen[device] || x.members.Has(device) {
				continue
			}
			seen[device] = true
			text, addrs, _ := strings.Cut(own.text(device.String()), " ")
			if card, err := commit.ParseCard(text); err == nil && card.Device == device {
				wanted = append(wanted, crdt.Device{Grant: commit.Grant{Card: card, Role: commit.Read, Keeper: true, Addrs: addrs}})
			}
		}
	}
	return wanted
}

// appointKeepers adds the wanted keepers to the index, and removes the others.
func (x *index) appointKeepers(ctx context.Context) error {
	wanted := x.wantedKeepers()
	var changes []crdt.Amendment
	for _, m := range x.keepers {
		if !wanted.Has(m.Card.Device) {
			changes = append(changes, crdt.Amendment{Remove: &crdt.Removal{Device: m.Card.Device}})
		}
	}
	for _, m := range wanted {
		if !x.keepers.Has(m.Card.Device) {
			changes = append(changes, crdt.Amendment{Grants: []commit.Grant{m.Grant}})
		}
	}
	for _, change := range changes {
		if _, err := x.doc.Amend(ctx, change); err != nil {
			return fmt.Errorf("change the keepers of the linked devices' index: %w", err)
		}
	}
	return nil
}

// keepersOf returns the keepers from which a listed document may come.
func (x *index) keepersOf(doc commit.ID) (list roster.List) {
	for _, device := range x.keptListing(doc.String()).keepers {
		list = append(list, crdt.Device{Grant: commit.Grant{Card: commit.Card{Device: device}}})
	}
	return list
}

// shareNow gives the linked devices their roles in a document and lists it, ahead of the follower. It returns the index,
// or nil if this device is not linked.
func (d *Doc) shareNow(ctx context.Context) (indexDoc *Doc, err error) {
	r := d.replica
	if r.links.get().Index == (commit.ID{}) || d.hidden() {
		return nil, nil
	}
	err = r.withLinks(ctx, func(ctx context.Context) error {
		x, err := r.index(ctx)
		if err != nil || x == nil || !x.linked().Has(r.author) || x.doc.checkRemoved() != nil {
			return err
		}
		indexDoc = x.doc
		f := &follower{replica: r, amended: make(map[commit.ID]int)}
		if err := f.shareAll(ctx, x, []*Doc{d}, map[commit.ID]bool{d.id: true}); !errors.Is(err, errNoManager) {
			return err
		}
		return nil
	})
	return indexDoc, err
}

// awaitIndex waits until a keeper has this index, if it is one of its keepers. It may refuse: its operator may serve
// the owner of a document, but not the device that has created the index.
func (d *Doc) awaitIndex(ctx context.Context, keeper peer.AddrInfo) error {
	keepers, err := d.Keepers(ctx)
	if err != nil || !slices.ContainsFunc(keepers, func(k peer.AddrInfo) bool { return k.ID == keeper.ID }) {
		return err
	}
	heads, err := d.Heads(ctx)
	if err == nil {
		err = d.awaitKeeper(ctx, keeper, heads)
	}
	if _, refused := errors.AsType[keeperRefusal](err); refused {
		d.replica.log.Warn("a keeper refuses the list of this person's documents, so linked devices get new ones only when they meet",
			"keeper", keeper.ID, "err", err)
		return nil
	}
	return err
}
