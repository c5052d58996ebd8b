package linked

import (
	"context"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
)

// The members of an index are a person's devices. Its content has these keys, with devices and persons in hex:
//
//	person                     the label on the devices' cards
//	next                       the ID of the index that replaces this one
//	devices/DEVICE/name        a description
//	devices/DEVICE/served      true once another device has given it its documents
//	unlinked/DEVICE            true
//	cards/PERSON/DEVICE        a contact card
//	docs/ID/name               the name on the device that listed the document
//	docs/ID/DEVICE             true once the device was a member; false once it has lost that by being unlinked
//	docs/ID/kept               its keepers and latest amendments, separated by spaces
//	docs/ID/united             the digest of the devices that are one person in it: see share.go
//	keepers/DEVICE             the card and addresses of a keeper that one of the devices has added to a document
//
// A device keeps its former person in the documents that it had before it was linked. The others sign cards for that
// person too, so that removing the person removes them all there as well.
const (
	keyPerson   = "person"
	keyNext     = "next"
	keyDevices  = "devices"
	keyName     = "name"
	keyServed   = "served"
	keyUnlinked = "unlinked"
	keyCards    = "cards"
	keyDocs     = "docs"
	keyKept     = "kept"
	keyUnited   = "united"
	keyKeepers  = "keepers"
)

// personsMax is the number of persons for which a device signs cards. Each linked device brings about one.
const personsMax = 64

// index is the index document's state at one moment.
type index struct {
	device  *Device
	doc     Doc
	members roster.List
	keepers roster.List
	content tree
	person  commit.Person
}

// tree is a map of a document's view. Values of an unexpected type count as absent.
type tree map[string]any

func (t tree) at(path ...string) tree {
	for _, key := range path {
		t, _ = t[key].(map[string]any)
	}
	return t
}

func (t tree) text(key string) string {
	s, _ := t[key].(string)
	return s
}

// index reads this device's index. It returns nil if the device is not linked.
func (l *Device) index(ctx context.Context) (*index, error) {
	d := l.o.Docs.Find(l.get().Index)
	if d == nil {
		return nil, nil
	}
	return l.readIndex(ctx, d)
}

func (l *Device) readIndex(ctx context.Context, d Doc) (x *index, err error) {
	err = d.Read(ctx, func(core *crdt.Doc, _ store.Tip) {
		all := roster.Of(core)
		x = &index{device: l, doc: d, members: all.Filter(roster.IsPersonal), keepers: all.Filter(roster.IsKeeper), content: core.View()}
		x.person = parseKey(x.content.text(keyPerson))
	})
	return x, err
}

// parseID decodes the ID of a document or commit.
func parseID(text string) (commit.ID, bool) {
	c, err := cid.Decode(text)
	if err != nil {
		return commit.ID{}, false
	}
	return commit.IDOf(c)
}

// parseKey decodes a device or person. It returns zero for any other text.
func parseKey(text string) (key [32]byte) {
	if b, err := hex.DecodeString(text); err == nil && len(b) == len(key) {
		copy(key[:], b)
	}
	return key
}

func (x *index) isUnlinked(device commit.Author) bool {
	return x.content.at(keyUnlinked)[device.String()] == true
}

// linked returns the person's devices.
func (x *index) linked() roster.List {
	return x.members.Filter(func(m crdt.Device) bool { return !x.isUnlinked(m.Card.Device) })
}

// unlinked returns the person's former devices.
func (x *index) unlinked() (list []commit.Author) {
	for _, key := range slices.Sorted(maps.Keys(x.content.at(keyUnlinked))) {
		if device := commit.Author(parseKey(key)); x.isUnlinked(device) {
			list = append(list, device)
		}
	}
	return list
}

// card returns a device's card for a person, if the device has published it.
func (x *index) card(person commit.Person, device commit.Author) (commit.Card, bool) {
	c, err := commit.ParseCard(x.content.at(keyCards, person.String()).text(device.String()))
	return c, err == nil && c.Device == device && c.Person == person
}

// enrol enters this device in the index.
func (x *index) enrol(ctx context.Context, name string) error {
	l := x.device
	if len(name) > l.o.NameSizeMax {
		return fmt.Errorf("the device's name is longer than %d bytes: %w", l.o.NameSizeMax, store.ErrName)
	}
	_, err := x.doc.Update(ctx, func(tx *crdt.Tx) error {
		me := l.self.String()
		if name != "" {
			tx.Map(keyDevices).Map(me).Set(keyName, strings.ToValidUTF8(name, ""))
		}
		if x.isUnlinked(l.self) {
			tx.Map(keyUnlinked).Remove(me)
			tx.Map(keyDevices).Map(me).Remove(keyServed)
		}
		for _, e := range x.missingCards(x.person, commit.NewCard(l.o.Key, l.Person()).Person) {
			e.apply(tx)
		}
		return nil
	})
	return err
}

// entry is a value for the index.
type entry struct {
	path  []string
	value any
}

func (e entry) apply(tx *crdt.Tx) {
	m := tx.Map(e.path[0])
	for _, key := range e.path[1 : len(e.path)-1] {
		m = m.Map(key)
	}
	m.Set(e.path[len(e.path)-1], e.value)
}

// missingCards returns this device's cards that the index lacks, for its persons and for these.
func (x *index) missingCards(persons ...commit.Person) (list []entry) {
	l := x.device
	for _, key := range slices.Sorted(maps.Keys(x.content.at(keyCards))) {
		if p := commit.Person(parseKey(key)); !slices.Contains(persons, p) && len(persons) < personsMax {
			persons = append(persons, p)
		}
	}
	for _, p := range persons {
		if x.content.at(keyCards, p.String())[l.self.String()] == nil && p != (commit.Person{}) {
			list = append(list, entry{[]string{keyCards, p.String(), l.self.String()}, commit.NewCard(l.o.Key, p).String()})
		}
	}
	return list
}

// write stores entries, in commits of a size that always fits.
func (x *index) write(ctx context.Context, entries []entry) error {
	const entriesMax = 128
	for part := range slices.Chunk(entries, entriesMax) {
		_, err := x.doc.Update(ctx, func(tx *crdt.Tx) error {
			for _, e := range part {
				e.apply(tx)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// The keepers that a person has added to documents keep the index too, so linked devices need not be online together.
// The index's content determines those keepers, so all devices come to the same result.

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
		} else if id, ok := parseID(field); ok {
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

// keeperEntries returns the entries about a document's keepers that the index lacks. A device that lacks one of the
// listed amendments changes nothing, so devices with different versions do not undo each other's entries.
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
		err := x.doc.ChangeMembers(ctx, func(_ *crdt.Doc, amend func(crdt.Amendment) error) error { return amend(change) })
		if err != nil {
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
