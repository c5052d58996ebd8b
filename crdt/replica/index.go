package replica

import (
	"context"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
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
//	docs/ID/united             the digest of the devices that are one person in it: see unite.go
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

// index is an index at one moment.
type index struct {
	doc     *Doc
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
func (r *Replica) index(ctx context.Context) (*index, error) {
	d := r.byID(r.links.get().Index)
	if d == nil {
		return nil, nil
	}
	return readIndex(ctx, d)
}

func readIndex(ctx context.Context, d *Doc) (*index, error) {
	return ask(ctx, d, func(s *state) *index {
		all := roster.Of(s.core)
		x := &index{doc: d, members: all.Filter(roster.IsPersonal), keepers: all.Filter(roster.IsKeeper), content: s.core.View()}
		x.person = parseKey(x.content.text(keyPerson))
		return x
	})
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
	r := x.doc.replica
	if len(name) > NameSizeMax {
		return fmt.Errorf("the device's name is longer than %d bytes: %w", NameSizeMax, ErrName)
	}
	_, err := x.doc.Update(ctx, func(tx *crdt.Tx) error {
		me := r.author.String()
		if name != "" {
			tx.Map(keyDevices).Map(me).Set(keyName, strings.ToValidUTF8(name, ""))
		}
		if x.isUnlinked(r.author) {
			tx.Map(keyUnlinked).Remove(me)
			tx.Map(keyDevices).Map(me).Remove(keyServed)
		}
		for _, e := range x.missingCards(x.person, r.Card().Person) {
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
	r := x.doc.replica
	for _, key := range slices.Sorted(maps.Keys(x.content.at(keyCards))) {
		if p := commit.Person(parseKey(key)); !slices.Contains(persons, p) && len(persons) < personsMax {
			persons = append(persons, p)
		}
	}
	for _, p := range persons {
		if x.content.at(keyCards, p.String())[r.author.String()] == nil && p != (commit.Person{}) {
			list = append(list, entry{[]string{keyCards, p.String(), r.author.String()}, commit.NewCard(r.o.Key, p).String()})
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
