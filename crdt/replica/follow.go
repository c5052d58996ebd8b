package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

const (
	// followPause is the least time between two passes, so that a burst of edits costs one.
	followPause = 200 * time.Millisecond
	// The pause before a failed pass is repeated doubles from the first to the second.
	followRetryMin = 2 * time.Second
	followRetryMax = time.Minute
	// refusedPauseMax is the longest pause before a device is asked again for a document that it has refused. Each
	// attempt adds and deletes an empty document.
	refusedPauseMax = 6 * time.Hour
)

var errNoDevice = errors.New("no linked device or keeper that may have the document is connected")

// follower keeps a person's private documents on all linked devices. Its state only saves work: a new one looks at all
// documents that the index does not list as complete.
type follower struct {
	replica  *Replica
	amended  map[commit.ID]int  // the number of each document's amendments when it was last shared
	followed map[commit.ID]bool // as in the store
	devices  string             // describes the devices and cards with which all documents were last shared
	refused  map[source]joinDelay
	settled  bool // the last pass has left nothing to do
}

// source is a device from which a document may come.
type source struct {
	doc  commit.ID
	peer peer.ID
}

// joinDelay is a pause that doubles.
type joinDelay struct {
	pause time.Duration
	end   time.Time
}

// following follows the index until ctx ends.
func (r *Replica) following(ctx context.Context) {
	arrivals := &network.NotifyBundle{ConnectedF: func(_ network.Network, c network.Conn) {
		if device, err := roster.Device(c.RemotePeer()); err == nil && r.knows(device) {
			notify.Send(r.links.wake) // a failed pass may have lacked this member
		}
	}}
	r.o.Host.Network().Notify(arrivals)
	defer r.o.Host.Network().StopNotify(arrivals)
	f := &follower{replica: r}
	for pause := followRetryMin; ; {
		var again <-chan time.Time
		if err := r.withLinks(ctx, f.pass); err != nil && ctx.Err() == nil {
			r.log.Debug("follow linked devices", "err", err)
			again, pause = time.After(jitter(pause)), min(2*pause, followRetryMax)
		} else {
			pause = followRetryMin
		}
		select {
		case <-ctx.Done():
			return
		case <-r.links.wake:
		case <-again:
		}
		if !backoff.Sleep(ctx, followPause) {
			return
		}
	}
}

// pass shares and fetches whatever is due. The caller holds the turn of the links.
func (f *follower) pass(ctx context.Context) (err error) {
	r := f.replica
	changed, due := f.changes(ctx)
	if !due {
		return nil
	}
	defer func() { f.settled = err == nil }()
	x, err := r.index(ctx)
	if err != nil || x == nil {
		return err
	}
	if !x.linked().Has(r.author) || x.doc.checkRemoved() != nil {
		r.log.Warn("this device was unlinked from its person's other devices")
		return r.leaveLink(ctx)
	}
	if next, err := ParseID(x.content.text(keyNext)); err == nil {
		return f.move(ctx, x, next)
	}
	return errors.Join(f.shareAll(ctx, x, r.Docs(), changed), f.fetchAll(ctx, x))
}

// changes returns the documents whose membership has changed, and whether a pass is due.
func (f *follower) changes(ctx context.Context) (changed map[commit.ID]bool, due bool) {
	l := &f.replica.links
	if f.amended == nil { // a new follower leaves the changes to the one that has seen the past
		f.amended, f.refused = make(map[commit.ID]int), make(map[source]joinDelay)
		return nil, true
	}
	l.mu.Lock()
	changed, l.touched = l.touched, make(map[commit.ID]bool)
	index := l.own.Index
	l.mu.Unlock()
	for id := range changed {
		d := f.replica.byID(id)
		if d == nil {
			delete(f.amended, id)
			continue
		}
		if n, err := ask(ctx, d, func(s *state) int { return s.core.AmendmentCount() }); err == nil && n == f.amended[id] && id != index {
			delete(changed, id)
		}
	}
	return changed, len(changed) > 0 || !f.settled || !strings.HasPrefix(f.devices, index.String())
}

// shareAll gives the linked devices their roles, and lists the documents in the index.
func (f *follower) shareAll(ctx context.Context, x *index, docs []*Doc, changed map[commit.ID]bool) (failed error) {
	r := f.replica
	devices := fmt.Sprint(x.doc.id, x.members, x.unlinked(), x.content.at(keyCards))
	var entries []entry
	persons := []commit.Person{x.person}
	for _, d := range docs {
		if !d.private || !changed[d.id] && (devices == f.devices || x.complete(d.id)) {
			continue
		}
		members, kept, err := f.share(ctx, x, d)
		if err != nil && !errors.Is(err, ErrUnknown) && !errors.Is(err, ErrDamaged) {
			failed = cmp.Or(failed, err)
			r.links.mu.Lock()
			r.links.touched[d.id] = true // for the retry, which it must not hasten
			r.links.mu.Unlock()
		}
		if me, ok := members.Filter(roster.IsPersonal).Find(r.author); ok {
			entries = append(append(entries, kept...), x.listing(d, members)...)
			if !slices.Contains(persons, me.Card.Person) {
				persons = append(persons, me.Card.Person)
			}
		}
	}
	entries = append(entries, x.missingCards(persons...)...)
	for _, m := range x.linked() {
		device := m.Card.Device.String()
		if _, ok := x.card(x.person, m.Card.Device); ok && m.Card.Device != r.author && x.content.at(keyDevices, device)[keyServed] == nil {
			entries = append(entries, entry{[]string{keyDevices, device, keyServed}, true})
		}
	}
	f.devices = devices
	err := x.write(ctx, entries)
	if err == nil && len(entries) > 0 {
		x, err = readIndex(ctx, x.doc)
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

// listing returns what the index lacks about a document. A linked device is never taken off the list, so devices with
// different versions of the document do not undo each other's entries.
func (x *index) listing(d *Doc, members roster.List) (list []entry) {
	id := d.id.String()
	listed := x.content.at(keyDocs, id)
	if listed[keyName] == nil {
		list = append(list, entry{[]string{keyDocs, id, keyName}, strings.ToValidUTF8(d.name, "")})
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
// returns the members afterwards, and what the index lacks about the keepers.
func (f *follower) share(ctx context.Context, x *index, d *Doc) (members roster.List, kept []entry, err error) {
	if d.checkRemoved() != nil {
		return nil, nil, nil
	}
	var amended int
	var wanted []commit.Grant // from a manager
	_, err = d.changeMembers(ctx, func(m *amending) error {
		err := x.amend(m)
		if m.core.Role(f.replica.author) == commit.Read {
			wanted = x.uniting(m.core)
		}
		members, amended, kept = m.core.Devices(), m.core.AmendmentCount(), x.keeperEntries(m.core)
		return err
	})
	if errors.Is(err, crdt.ErrRole) || errors.Is(err, crdt.ErrInvalid) { // a limit of the document: a retry cannot help
		f.replica.log.Warn("add linked devices to document", "doc", d.id, "err", err)
		err = nil
	}
	if err != nil {
		return nil, nil, err
	}
	if err := d.vouch(ctx, members, wanted); err != nil {
		delete(f.amended, d.id)
		return members, kept, err
	}
	f.amended[d.id] = amended
	return members, kept, nil
}

// amend makes the amendments of share.
func (x *index) amend(m *amending) error {
	members := roster.Of(m.core)
	me, _ := members.Find(x.doc.replica.author)
	if me.Role < commit.Write {
		return nil
	}
	for _, device := range x.unlinked() {
		if old, ok := members.Of(me.Card.Person).Find(device); ok && me.Role >= commit.Manage && old.Role < me.Role {
			if err := m.amend(crdt.Amendment{Remove: &crdt.Removal{Device: device}}); err != nil {
				return err
			}
		}
	}
	grants := x.uniting(m.core)
	former, listed := roster.Everyone(m.core), x.content.at(keyDocs, m.core.ID().String())
	for _, other := range x.linked() {
		device := other.Card.Device
		// A device that a manager or a recovery has removed may be stolen, and stays out.
		welcome := !former.Has(device) || listed[device.String()] == false && !members.Has(device)
		card, ok := x.card(me.Card.Person, device)
		if g := (commit.Grant{Card: card, Role: min(me.Role, commit.Manage)}); ok && welcome && !roster.Revives(m.core, g) {
			grants = append(grants, g)
		}
	}
	if len(grants) == 0 {
		return nil
	}
	return m.amend(crdt.Amendment{Grants: grants})
}

// fetchAll gets the documents that list this device, unless they have been here before.
func (f *follower) fetchAll(ctx context.Context, x *index) (failed error) {
	r := f.replica
	if f.followed == nil {
		if f.followed, failed = r.store.Followed(ctx); failed != nil {
			return failed
		}
	}
	docs := x.content.at(keyDocs)
	for key := range docs {
		id, err := ParseID(key)
		if err != nil || f.followed[id] || docs.at(key)[r.author.String()] != true {
			continue
		}
		if d := r.byID(id); d == nil || !d.private || d.checkMember(ctx) != nil {
			err = f.fetch(ctx, x, x.keepersOf(id), id, r.freeName(docs.at(key).text(keyName), id))
		}
		if err == nil {
			err = r.store.SetFollowed(ctx, id)
		}
		f.followed[id], failed = err == nil, cmp.Or(failed, err)
	}
	return failed
}

// fetch gets a document from any linked device that is connected, or else from such a keeper.
func (f *follower) fetch(ctx context.Context, x *index, keepers roster.List, id commit.ID, name string) error {
	err := errNoDevice
	devices := x.linked().Connected(f.replica.o.Host)
	for _, p := range slices.Concat(devices, keepers.Connected(f.replica.o.Host)) {
		from := source{id, p}
		if time.Now().Before(f.refused[from].end) {
			continue
		}
		_, err = f.replica.obtain(ctx, id, name, func(d *Doc, isNew bool) error {
			err := d.fetch(ctx, peer.AddrInfo{ID: p})
			if isNew && !slices.Contains(devices, p) { // also after a failure: a base may have arrived
				err = cmp.Or(d.checkHeads(ctx, p, x.keptListing(id.String()).amendments), err)
			}
			if err != nil {
				return err
			}
			return d.checkMember(ctx)
		})
		if err == nil {
			delete(f.refused, from)
			return nil
		}
		pause := min(max(2*f.refused[from].pause, followRetryMin), refusedPauseMax)
		if errors.Is(err, ErrOffline) || errors.Is(err, network.ErrReset) { // either replica is offline, and has refused nothing
			pause = followRetryMin
		}
		f.refused[from] = joinDelay{pause, time.Now().Add(pause)}
	}
	return err
}

// freeName returns a name that no other document has: this one, this one with a part of the ID, or none.
func (r *Replica) freeName(name string, id commit.ID) string {
	const idSuffixSize = 8 // characters
	text := id.String()
	for _, name := range []string{name, name + "-" + text[len(text)-idSuffixSize:]} {
		if _, err := r.vacancyFor(id, name, true); !errors.Is(err, ErrName) {
			return name
		}
	}
	return ""
}

// move follows the other devices to the index that has replaced x.
func (f *follower) move(ctx context.Context, x *index, next commit.ID) error {
	r := f.replica
	if d := r.byID(next); d != nil && !d.hidden() || next == x.doc.id {
		return fmt.Errorf("follow index %s: it is not a new index", next)
	}
	if err := r.hide(ctx, next); err != nil {
		return err
	}
	if d := r.byID(next); d == nil || d.checkMember(ctx) != nil {
		if err := f.fetch(ctx, x, x.keepers, next, ""); err != nil {
			return err
		}
	}
	return r.adopt(ctx, next, x.person)
}
