package meshsync

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/mesh"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// catalog holds the members and heads of all private documents, so that sync loads only those that change. In memory it
// follows each write. On disk it lags: after a crash, the documents whose heads have moved on are loaded once.
type catalog struct {
	wake chan struct{} // a token when there are unread documents

	mu       sync.Mutex // guards the following; no other lock is taken under it
	table    *mesh.Table
	changes  uint64 // the number of the last change: see progress.go
	byTag    map[wire.Tag]*Doc
	unread   map[*Doc]bool // must be loaded to get into the table
	unsaved  map[*Doc]bool
	removals map[*Doc]removalNotice
}

// removalNotice is the removal of this device, which a member has proven and the document lacks.
type removalNotice struct {
	amendment commit.ID
	by        commit.Author
}

func (x *catalog) init(self commit.Author) {
	x.wake, x.table = make(chan struct{}, 1), mesh.NewTable(self)
	x.changes = 1 // so that a comparison of documents without a number differs from none
	x.byTag = make(map[wire.Tag]*Doc)
	x.unread, x.unsaved, x.removals = make(map[*Doc]bool), make(map[*Doc]bool), make(map[*Doc]removalNotice)
}

func (x *catalog) add(d *Doc) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !d.stored.Forgotten() {
		x.byTag[d.tag()] = d
		x.unread[d] = true
	}
}

// find returns the document with a topic, or nil.
func (x *catalog) find(topic [32]byte) *Doc { return x.findTag(wire.TagOf(topic)) }

func (x *catalog) findTag(tag wire.Tag) *Doc {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.byTag[tag]
}

func (d *Doc) tag() wire.Tag { return wire.TagOf(wire.Topic(d.id)) }

func (x *catalog) remove(d *Doc) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.table.Remove(d.id)
	delete(x.byTag, d.tag())
	delete(x.unread, d)
	delete(x.unsaved, d)
	delete(x.removals, d)
}

// withTable returns the result of f, which it calls with the catalog locked.
func withTable[T any](m *Mesh, f func(*mesh.Table) T) T {
	m.catalog.mu.Lock()
	defer m.catalog.mu.Unlock()
	return f(m.catalog.table)
}

// Knows reports whether a device is a member of any private document.
func (m *Mesh) Knows(a commit.Author) bool {
	return withTable(m, func(t *mesh.Table) bool { return t.Knows(a) })
}

// Len returns the number of documents whose members are known.
func (m *Mesh) Len() int { return withTable(m, (*mesh.Table).Len) }

// SetOwing records whether a reader lacks a key that this node has. Such a document is loaded at the next start.
func (d *Doc) SetOwing(owing bool) { d.owing.Store(owing) }

// NoteRemoval records that a member has proven this device's removal, and reports whether that is news.
func (d *Doc) NoteRemoval(amendment commit.ID, by commit.Author) bool {
	x := &d.mesh.catalog
	x.mu.Lock()
	defer x.mu.Unlock()
	_, knew := x.removals[d]
	if !knew && !d.stored.Forgotten() {
		x.removals[d], x.unsaved[d] = removalNotice{amendment, by}, true
	}
	return !knew
}

// RemovedBy returns the device that has removed this one, if a member has proven that and the document lacks the removal.
func (d *Doc) RemovedBy() (by commit.Author, ok bool) {
	x := &d.mesh.catalog
	x.mu.Lock()
	defer x.mu.Unlock()
	n, ok := x.removals[d]
	return n.by, ok
}

// Circle returns the other members of the document, or nil if the catalog has not read them yet.
func (d *Doc) Circle() *mesh.Circle {
	return withTable(d.mesh, func(t *mesh.Table) *mesh.Circle { return t.Circle(d.id) })
}

// ReadCircle is Circle, but loads an unread document.
func (d *Doc) ReadCircle(ctx context.Context) (*mesh.Circle, error) {
	if c := d.Circle(); c != nil {
		return c, nil
	}
	err := d.stored.Touch(ctx)
	return d.Circle(), err
}

// digest returns the digest of the heads on disk.
func (d *Doc) digest() wire.Digest {
	return withTable(d.mesh, func(t *mesh.Table) wire.Digest { return t.Summary(d.id).Print })
}

// IsMember reports whether the catalog lists a peer as a member.
func (d *Doc) IsMember(p peer.ID) bool {
	a, err := roster.Device(p)
	return err == nil && d.Circle().Has(a)
}

// LoadCatalog reads the saved catalog. Call it after adding the stored documents, and before anything else runs.
func (m *Mesh) LoadCatalog(ctx context.Context) error {
	x := &m.catalog
	return m.o.Set.Store.Indexes(ctx, func(id commit.ID, saved store.Index, tip store.Tip) {
		x.changes = max(x.changes, saved.Change)
		d := m.catalog.find(wire.Topic(id))
		if d == nil {
			return
		}
		if saved.Removal != (commit.ID{}) {
			x.removals[d] = removalNotice{saved.Removal, saved.RemovedBy}
		}
		if s := mesh.Summarize(id, store.IDs(tip.Heads)); s.Print == saved.Print {
			x.table.SetMembers(id, mesh.Members{Devices: saved.Devices, Keepers: saved.Keepers})
			x.table.SetSummary(id, s)
			d.notes = saved.Notes
			delete(x.unread, d)
		}
	})
}

// ReadUnread loads the unread documents, one at a time, until ctx ends.
func (m *Mesh) ReadUnread(ctx context.Context) {
	for {
		m.catalog.mu.Lock()
		unread := slices.Collect(maps.Keys(m.catalog.unread))
		m.catalog.unread = make(map[*Doc]bool) // a cleared map would keep the room of all documents
		m.catalog.mu.Unlock()
		for _, d := range unread {
			if _, err := d.ReadCircle(ctx); ctx.Err() != nil {
				m.catalog.add(d) // for the next Run
			} else if err != nil && !d.stored.Forgotten() {
				m.o.Set.Log.Warn("load document", "doc", d.id, "err", err)
			}
		}
		if !notify.Wait(ctx, m.catalog.wake) {
			return
		}
	}
}

// Update enters a state that was loaded or written in the catalog; amended means that its members may have changed. The
// caller holds the document's lock and turn, so no commit that follows a removal is ever seen together with the members
// before it.
func (d *Doc) Update(core *crdt.Doc, tip store.Tip, amended bool) {
	// The recovery key is offline, and so no peer to sync with.
	var members *mesh.Members
	if amended {
		members = new(mesh.Members)
		for _, member := range core.Devices() {
			if member.Role != commit.Recovery {
				members.Devices = append(members.Devices, member.Card.Device)
			}
			if member.Keeper {
				members.Keepers = append(members.Keepers, member.Card.Device)
			}
		}
	}
	summary := mesh.Summarize(d.id, store.IDs(tip.Heads))

	x := &d.mesh.catalog
	x.mu.Lock()
	before := x.table.Circle(d.id)
	d.restriction.before = before
	if members != nil {
		x.table.SetMembers(d.id, d.restriction.narrow(members))
	}
	d.noteDisputes(core, amended)
	if x.table.Summary(d.id) != summary {
		x.table.SetSummary(d.id, summary)
		d.noteVersion()
		x.unsaved[d] = true
		if members != nil {
			d.notes.Settled = [16]byte{}
			defer d.mesh.o.Set.NoteChanged()
		}
	}
	// A notice of this device's removal is obsolete once the document itself has the amendment.
	if n, ok := x.removals[d]; ok && core.HasAmendment(n.amendment) {
		delete(x.removals, d)
	}
	after := x.table.Circle(d.id)
	x.mu.Unlock()

	if after == before {
		return
	}
	d.applyMembership(before, after)
	for i := range before.Len() {
		if a := before.Devices[i]; !after.Has(a) {
			d.notifyRemoved(a)
		}
	}
}

// applyMembership stops trusting the members that have left, and syncs the document with new neighbours.
func (d *Doc) applyMembership(before, after *mesh.Circle) {
	for i := range before.Len() {
		if a := before.Devices[i]; !after.Has(a) {
			d.proven.Remove(roster.Peer(a))
		}
	}
	notify.Send(d.mesh.partners.wake)
	neighbours := d.mesh.partners.audience(after, false)
	d.regroupPresence(after, neighbours)
	for _, p := range neighbours {
		switch {
		case before.Has(p.author):
		case d.isRestricted(): // a workspace's documents come by the hundred, and one comparison covers them all
			d.mesh.partners.noteShared(p)
		default:
			d.PullSoon(p.id)
		}
	}
}

// SaveCatalog writes the entries that have changed. A failure only costs loading those documents at the next start.
func (m *Mesh) SaveCatalog(ctx context.Context) {
	x := &m.catalog
	if m.o.Set.ListLock.Take(ctx) != nil { // held across I/O, so that nothing is written for a forgotten document
		return
	}
	defer m.o.Set.ListLock.Unlock()
	entries := make(map[commit.ID]store.Index)
	x.mu.Lock()
	for d := range x.unsaved {
		e := store.Index{Notes: d.notes, Removal: x.removals[d].amendment, RemovedBy: x.removals[d].by}
		if c := x.table.Circle(d.id); c != nil && !d.owing.Load() { // else the next start loads it, and wraps the keys
			e.Print, e.Devices, e.Keepers = x.table.Summary(d.id).Print, c.Devices, c.Keepers
		}
		entries[d.id] = e
	}
	x.unsaved = make(map[*Doc]bool)
	x.mu.Unlock()
	if len(entries) == 0 {
		return
	}
	if err := m.o.Set.Store.PutIndexes(context.WithoutCancel(ctx), entries); err != nil {
		m.o.Set.Log.Debug("save index of documents", "err", err)
	}
}
