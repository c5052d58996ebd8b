package linked

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
)

// ShareNow gives the linked devices their roles in a document and lists it, ahead of Run. It returns the index, or zero
// if this device is not linked.
func (l *Device) ShareNow(ctx context.Context, d Doc) (id commit.ID, err error) {
	if !l.IsLinked() || l.IsIndex(d.ID()) {
		return id, nil
	}
	err = l.withIndex(ctx, func(x *index) error {
		if x == nil || !x.linked().Has(l.self) || x.doc.CheckRemoved() != nil {
			return nil
		}
		id = x.doc.ID()
		f := &reconciler{device: l, amended: make(map[commit.ID]int)}
		if err := f.shareAll(ctx, x, []Doc{d}, map[commit.ID]bool{d.ID(): true}); !errors.Is(err, errNoManager) {
			return err
		}
		return nil
	})
	return id, err
}

// shareAll gives the linked devices their roles, and lists the documents in the index.
func (f *reconciler) shareAll(ctx context.Context, x *index, docs []Doc, changed map[commit.ID]bool) (failed error) {
	l := f.device
	// devices is a fingerprint of the linked devices. An unchanged document is visited only if that has changed, and
	// the index does not list the document as complete.
	devices := fmt.Sprint(x.doc.ID(), x.members, x.unlinked(), x.content.at(keyCards))
	var entries []entry
	persons := []commit.Person{x.person}
	fetched := make(map[commit.Author]bool) // see fetchWork
	for _, d := range docs {
		if !changed[d.ID()] && (devices == f.devices || x.complete(d.ID())) {
			continue
		}
		members, kept, err := f.share(ctx, x, d, fetched)
		if err != nil && !errors.Is(err, store.ErrUnknown) && !errors.Is(err, store.ErrDamaged) {
			failed = cmp.Or(failed, err)
			l.mu.Lock()
			l.touched[d.ID()] = true // for the retry; without a wake, which would cut its pause short
			l.mu.Unlock()
		}
		if me, ok := members.Filter(roster.IsPersonal).Find(l.self); ok {
			entries = append(append(entries, kept...), x.listing(d, members)...)
			if !slices.Contains(persons, me.Card.Person) {
				persons = append(persons, me.Card.Person)
			}
		}
	}

	// Publish this device's cards, and tell the devices that have published theirs that they have been given the
	// documents.
	entries = append(entries, x.missingCards(persons...)...)
	for _, m := range x.linked() {
		device := m.Card.Device.String()
		if _, ok := x.card(x.person, m.Card.Device); ok && m.Card.Device != l.self && x.content.at(keyDevices, device)[keyServed] == nil {
			entries = append(entries, entry{[]string{keyDevices, device, keyServed}, true})
		}
	}

	// If the index cannot be written or read again, the fingerprint is cleared,
	// so that the next pass visits the documents again.
	f.devices = devices
	err := x.write(ctx, entries)
	if err == nil && len(entries) > 0 {
		x, err = l.readIndex(ctx, x.doc)
	}
	if err != nil {
		f.devices = ""
		return err
	}
	return cmp.Or(x.appointKeepers(ctx), failed)
}

// complete reports whether the index lists all linked devices as one person in a document, and no unlinked one.
func (x *index) complete(doc commit.ID) bool {
	listed := x.content.at(keyDocs, doc.String())
	return listed.text(keyUnited) == x.digest() &&
		!slices.ContainsFunc(x.linked(), func(m crdt.Device) bool { return listed[m.Card.Device.String()] != true }) &&
		!slices.ContainsFunc(x.unlinked(), func(device commit.Author) bool { return listed[device.String()] == true })
}

// listing returns the entries about a document that the index lacks. A linked device is never taken off the list, so
// devices with different versions of the document do not undo each other's entries.
func (x *index) listing(d Doc, members roster.List) (list []entry) {
	id := d.ID().String()
	listed := x.content.at(keyDocs, id)
	if listed[keyName] == nil {
		list = append(list, entry{[]string{keyDocs, id, keyName}, strings.ToValidUTF8(d.Name(), "")})
	}
	for _, m := range x.linked() {
		if device := m.Card.Device; members.Has(device) && listed[device.String()] != true {
			list = append(list, entry{[]string{keyDocs, id, device.String()}, true})
		}
	}
	absent := func(m crdt.Device) bool { return !members.Has(m.Card.Device) && listed[m.Card.Device.String()] != true }
	if _, strays := x.strays(members); len(strays) == 0 && !slices.ContainsFunc(x.linked(), absent) && listed.text(keyUnited) != x.digest() {
		list = append(list, entry{[]string{keyDocs, id, keyUnited}, x.digest()})
	}
	for _, device := range x.unlinked() {
		if !members.Has(device) && listed[device.String()] == true {
			list = append(list, entry{[]string{keyDocs, id, device.String()}, false})
		}
	}
	return list
}

// share adds the linked devices to a document and removes the unlinked ones, as far as this device's role allows. It
// returns the members afterwards, and the entries about keepers that the index lacks.
func (f *reconciler) share(ctx context.Context, x *index, d Doc, fetched map[commit.Author]bool) (members roster.List, kept []entry, err error) {
	if d.CheckRemoved() != nil {
		return nil, nil, nil
	}
	if err := x.fetchWork(ctx, d, fetched); err != nil {
		return nil, nil, err
	}

	var amended int
	var wanted []commit.Grant // grants that a manager must make
	err = d.ChangeMembers(ctx, func(core *crdt.Doc, amend func(crdt.Amendment) error) error {
		if kind, _ := workspace.Of(core); kind == workspace.Document { // it follows its workspace, whose index is shared
			amended = core.AmendmentCount()
			return nil
		}
		err := x.amend(core, amend)
		if core.Role(f.device.self) == commit.Read {
			wanted = x.uniting(core)
		}
		members, amended, kept = core.Devices(), core.AmendmentCount(), x.keeperEntries(core)
		return err
	})
	if errors.Is(err, crdt.ErrRole) || errors.Is(err, crdt.ErrInvalid) { // a limit of the document: a retry cannot help
		f.device.o.Logger.Warn("add linked devices to document", "doc", d.ID(), "err", err)
		err = nil
	}
	if err != nil {
		return nil, nil, err
	}
	if !d.Vouch(ctx, members, wanted) {
		delete(f.amended, d.ID())
		return members, kept, errNoManager
	}
	f.amended[d.ID()] = amended
	return members, kept, nil
}

// fetchWork gets the work of the devices that share is about to remove from a document. That covers all documents, so it
// skips the devices in fetched, and adds the others.
func (x *index) fetchWork(ctx context.Context, d Doc, fetched map[commit.Author]bool) error {
	var devices []commit.Author
	if err := d.Read(ctx, func(core *crdt.Doc, _ store.Tip) { devices = x.removable(core) }); err != nil {
		return err
	}
	for _, device := range devices {
		if fetched[device] {
			continue
		}
		if err := x.device.o.Docs.FetchWork(ctx, device); err != nil {
			return err
		}
		fetched[device] = true
	}
	return nil
}

// removable returns the unlinked devices that this one can remove from a document with members of its own.
func (x *index) removable(core *crdt.Doc) (devices []commit.Author) {
	if kind, _ := workspace.Of(core); kind == workspace.Document {
		return nil
	}
	members := roster.Of(core)
	me, _ := members.Find(x.device.self)
	for _, device := range x.unlinked() {
		if old, ok := members.Of(me.Card.Person).Find(device); ok && me.Role >= commit.Manage && old.Role < me.Role {
			devices = append(devices, device)
		}
	}
	return devices
}

// amend makes the amendments of share.
func (x *index) amend(core *crdt.Doc, amend func(crdt.Amendment) error) error {
	members := roster.Of(core)
	me, _ := members.Find(x.device.self)
	if me.Role < commit.Write {
		return nil
	}
	for _, device := range x.removable(core) {
		if err := amend(crdt.Amendment{Remove: &crdt.Removal{Device: device}}); err != nil {
			return err
		}
	}
	grants := x.uniting(core)
	former, listed := roster.Everyone(core), x.content.at(keyDocs, core.ID().String())
	for _, other := range x.linked() {
		device := other.Card.Device
		// A device that a manager or a recovery has removed may be stolen, and stays out.
		relinked := listed[device.String()] == false && !members.Has(device)
		welcome := relinked || !former.Has(device)
		card, ok := x.card(me.Card.Person, device)
		if g := (commit.Grant{Card: card, Role: min(me.Role, commit.Manage)}); ok && welcome && !roster.Revives(core, g) {
			grants = append(grants, g)
		}
	}
	if len(grants) == 0 {
		return nil
	}
	return amend(crdt.Amendment{Grants: grants})
}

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
	me, _ := members.Find(x.device.self)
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
