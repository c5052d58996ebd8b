package replica

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/mesh"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// catalog is the index of private documents. It holds their members and heads, so that sync loads only those that change. In memory it
// follows each write. On disk it lags: after a crash, the documents whose heads have moved on are loaded once.
type catalog struct {
	wake chan struct{} // a token when there are unread documents

	mu       sync.Mutex // guards the following; no other lock is taken under it
	table    *mesh.Table
	unread   map[*Doc]bool // must be loaded to get into the table
	unsaved  map[*Doc]bool
	removals map[*Doc]removalNotice
	changed  chan struct{} // see Replica.Changed; nil until it is needed
}

// removalNotice is the removal of this device, which a member has proven and the document lacks.
type removalNotice struct {
	amendment commit.ID
	by        commit.Author
}

func (x *catalog) init(self commit.Author) {
	x.wake, x.table = make(chan struct{}, 1), mesh.NewTable(self)
	x.unread, x.unsaved, x.removals = make(map[*Doc]bool), make(map[*Doc]bool), make(map[*Doc]removalNotice)
}

// Changed returns a channel that is closed when a document is added or forgotten, the members of a private one change,
// this device learns of its removal, or the replica closes. Take it before reading that state.
func (r *Replica) Changed() <-chan struct{} {
	x := &r.catalog
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.changed == nil {
		x.changed = make(chan struct{})
	}
	return x.changed
}

// notify closes the channel of Changed.
func (x *catalog) notify() {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.changed != nil {
		close(x.changed)
		x.changed = nil
	}
}

func (x *catalog) add(d *Doc) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.unread[d] = true
}

func (x *catalog) remove(d *Doc) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.table.Remove(d.id)
	delete(x.unread, d)
	delete(x.unsaved, d)
	delete(x.removals, d)
}

// consult returns what f finds in the table.
func consult[T any](r *Replica, f func(*mesh.Table) T) T {
	r.catalog.mu.Lock()
	defer r.catalog.mu.Unlock()
	return f(r.catalog.table)
}

// knows reports whether a device is a member of any private document.
func (r *Replica) knows(a commit.Author) bool {
	return consult(r, func(t *mesh.Table) bool { return t.Knows(a) })
}

// circle returns the other members of a private document, or nil if it is unread.
func (d *Doc) circle() *mesh.Circle {
	return consult(d.replica, func(t *mesh.Table) *mesh.Circle { return t.Circle(d.id) })
}

// readCircle is circle, but loads an unread document.
func (d *Doc) readCircle(ctx context.Context) (*mesh.Circle, error) {
	if c := d.circle(); c != nil {
		return c, nil
	}
	err := d.use(ctx, func(*state) error { return nil })
	return d.circle(), err
}

// print returns the digest of the heads on disk.
func (d *Doc) print() wire.Digest {
	return consult(d.replica, func(t *mesh.Table) wire.Digest { return t.Summary(d.id).Print })
}

// isMember reports whether the index names a peer as a member.
func (d *Doc) isMember(p peer.ID) bool {
	a, err := roster.Device(p)
	return err == nil && d.circle().Has(a)
}

// openIndex reads the index. Nothing else runs yet.
func (r *Replica) openIndex(ctx context.Context) error {
	if len(r.private) == 0 {
		return nil
	}
	x := &r.catalog
	return r.store.Indexes(ctx, func(id commit.ID, saved store.Index, tip store.Tip) {
		d := r.docs[id]
		if d == nil {
			return
		}
		if saved.Removal != (commit.ID{}) {
			x.removals[d] = removalNotice{saved.Removal, saved.RemovedBy}
		}
		if s := mesh.Summarize(id, store.IDs(tip.Heads)); s.Print == saved.Print {
			x.table.SetMembers(id, mesh.Members{Devices: saved.Devices, Keepers: saved.Keepers})
			x.table.SetSummary(id, s)
			delete(x.unread, d)
		}
	})
}

// indexing loads the unread documents, one at a time, until ctx ends.
func (r *Replica) indexing(ctx context.Context) {
	for _, d := range r.resident.list() {
		if d.private { // it may have been loaded before Run
			_ = d.use(ctx, func(s *state) error { d.supplySoon(s); d.tendSoon(s); return nil })
		}
	}
	for {
		r.catalog.mu.Lock()
		unread := slices.Collect(maps.Keys(r.catalog.unread))
		clear(r.catalog.unread)
		r.catalog.mu.Unlock()
		for _, d := range unread {
			if _, err := d.readCircle(ctx); ctx.Err() != nil {
				r.catalog.add(d) // for the next Run
			} else if err != nil && !d.forgotten() {
				r.log.Warn("load document", "doc", d.id, "err", err)
			}
		}
		if !notify.Wait(ctx, r.catalog.wake) {
			return
		}
	}
}

// noteIndex updates the index of a document that was loaded or written. mu and the turn are held, so no commit that
// follows a removal is ever seen together with the members before it.
func (d *Doc) noteIndex(s *state) {
	var members *mesh.Members
	if n := s.core.AmendmentCount(); n != s.indexed || n == 0 {
		s.indexed, members = n, new(mesh.Members)
		for _, m := range s.core.Devices() {
			if m.Role != commit.Recovery {
				members.Devices = append(members.Devices, m.Card.Device)
			}
			if m.Keeper {
				members.Keepers = append(members.Keepers, m.Card.Device)
			}
		}
	}
	summary := mesh.Summarize(d.id, store.IDs(s.tip.Heads))
	x := &d.replica.catalog
	x.mu.Lock()
	before := x.table.Circle(d.id)
	if members != nil {
		x.table.SetMembers(d.id, *members)
	}
	if x.table.Summary(d.id) != summary {
		x.table.SetSummary(d.id, summary)
		if x.unsaved[d] = true; members != nil {
			defer x.notify()
		}
	}
	if n, ok := x.removals[d]; ok && s.core.HasAmendment(n.amendment) {
		delete(x.removals, d)
	}
	after := x.table.Circle(d.id)
	x.mu.Unlock()
	if after != before {
		d.regroup(before, after)
	}
}

// regroup distrusts the members who have left, and has the document synced with new neighbours.
func (d *Doc) regroup(before, after *mesh.Circle) {
	for i := range before.Len() {
		if a := before.Devices[i]; !after.Has(a) {
			d.proven.Remove(roster.Peer(a))
			d.poke(a)
		}
	}
	notify.Send(d.replica.partners.wake)
	neighbours := d.replica.partners.audience(after, false)
	d.regroupPresence(after, neighbours)
	for _, p := range neighbours {
		if !before.Has(p.author) {
			d.syncer.PullSoon(p.id)
		}
	}
}

// saveIndex writes the entries that have changed. A failure only costs loading those documents at the next start.
func (r *Replica) saveIndex(ctx context.Context) {
	x := &r.catalog
	if r.change.Take(ctx) != nil { // across I/O: nothing is written of what is forgotten
		return
	}
	defer r.change.Unlock()
	entries := make(map[commit.ID]store.Index)
	x.mu.Lock()
	for d := range x.unsaved {
		e := store.Index{Removal: x.removals[d].amendment, RemovedBy: x.removals[d].by}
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
	if err := r.store.PutIndexes(context.WithoutCancel(ctx), entries); err != nil {
		r.log.Debug("save index of documents", "err", err)
	}
}
