package replica

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/carrier"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/compaction"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membership"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membersync"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/meshsync"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/syncer"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// privateShelf holds the documents of version 2. It implements shelf.
type privateShelf struct {
	replica *Replica
	byTopic map[[32]byte]*privateDoc // guarded by the replica's mu
}

// privateDoc is a document of version 2: it is encrypted, only members sync it, and a removal holds. It implements
// version.
type privateDoc struct {
	*Doc
	mesh       *meshsync.Doc
	members    *membersync.Doc
	compaction *compaction.Doc
	workspace  atomic.Pointer[Workspace] // nil until an index is first asked for it

	// The document's mu guards the following.
	keeping docKeeping
}

func (x *privateShelf) open(doc *Doc) (version, syncer.Syncer) {
	d := &privateDoc{Doc: doc}
	d.stored.Init(x.replica.set, stored.Entry{ID: d.id, Name: d.name, Private: true}, d)
	d.carrier = carrier.New(&d.stored, &x.replica.station)
	d.place = x.replica.spaces.NewDoc(d.carrier, d.noteRemoval)
	d.place.BindConfirmation(x.replica.confirmations, d.isIndex) // no user can name the list of linked devices
	d.members = d.place.Members()
	d.mesh = d.members.Mesh()
	d.compaction = compaction.New(x.replica.o.compaction(), d.members, d.IsKeeper)
	return d, d.mesh
}

func (x *privateShelf) checkRoom() error {
	if len(x.byTopic) >= PrivateDocsMax {
		return fmt.Errorf("the limit is %d private documents: %w", PrivateDocsMax, ErrFull)
	}
	return nil
}

func (x *privateShelf) beforeCreate() error {
	if before := x.replica.o.BeforePrivate; before != nil {
		return before()
	}
	return nil
}

// find returns the document with a topic, or nil.
func (x *privateShelf) find(topic [32]byte) *privateDoc {
	x.replica.mu.Lock()
	defer x.replica.mu.Unlock()
	return x.byTopic[topic]
}

// byID returns the document with an ID, or nil.
func (x *privateShelf) byID(id commit.ID) *privateDoc { return x.find(wire.Topic(id)) }

// only returns the private ones of these documents, in their order.
func (x *privateShelf) only(docs []*Doc) (list []*privateDoc) {
	for _, d := range docs {
		if p, ok := d.asPrivate(); ok {
			list = append(list, p)
		}
	}
	return list
}

// meshOptions connects package meshsync to the replica.
func (x *privateShelf) meshOptions() meshsync.Options {
	r := x.replica
	return meshsync.Options{
		Set: r.set, Station: &r.station, Addresses: r.addresses, Relations: x, Locator: r.o.Locator, Interval: r.o.Interval,
	}
}

// IndexOf returns the index of a document's workspace, or the zero ID.
func (x *privateShelf) IndexOf(ctx context.Context, doc commit.ID) commit.ID {
	if d := x.replica.byID(doc); d != nil {
		if w := d.place.FindWorkspace(ctx); w != nil {
			return w.Index().ID()
		}
	}
	return commit.ID{}
}

// OfferAgain offers a document to a member that lacks it, if that is a keeper.
func (x *privateShelf) OfferAgain(doc commit.ID, member commit.Author) {
	r := x.replica
	if d := x.byID(doc); d != nil {
		r.set.Spawn(func() { r.keeperClient.OfferAgain(handle{d.Doc}, member) })
	}
}

// CheckKeeper has a keeper asked why it lacks a document's version.
func (x *privateShelf) CheckKeeper(doc commit.ID, keeper commit.Author) {
	x.replica.keeperClient.CheckSoon(doc, keeper)
}

// resumeLoaded schedules the background work of the documents that were loaded before Run.
func (x *privateShelf) resumeLoaded(ctx context.Context) {
	for _, d := range x.loaded() {
		_ = d.stored.Use(ctx, func(s *stored.State) error {
			d.place.Supplier().SupplySoon(s)
			d.compaction.MaintainHorizonSoon(s)
			return nil
		})
	}
}

func (d *privateDoc) shelve() {
	d.replica.private.byTopic[wire.Topic(d.id)] = d
	d.mesh.Add()
}

func (d *privateDoc) unshelve() {
	d.mesh.Remove()
	d.replica.spaces.Leave(d.place)

	r := d.replica
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.private.byTopic, wire.Topic(d.id))
}

// NoteLog updates the catalog and the keepers, and schedules the keys and votes that this device owes.
func (d *privateDoc) NoteLog(s *stored.State, amended bool) {
	d.place.NoteLog(s, amended)
	d.mesh.Update(s.Core, s.Tip, amended)

	d.place.Supplier().SupplySoon(s)
	d.compaction.MaintainHorizonSoon(s)
	d.noteKeeping(s)
}

// noteChange has the linked devices brought up to date.
func (d *privateDoc) noteChange() { d.replica.links.Touch(d.id) }

func (d *privateDoc) Complete(c *stored.Change) error { return d.place.CompleteRecovery(c) }

// NoteReceived forwards the commits to the neighbours, and acts on any recovery among them.
func (d *privateDoc) NoteReceived(ctx context.Context, turn stored.Turn, from peer.ID, c *stored.Change) {
	applied := c.Report.Applied
	d.mesh.NoteSupplier(from, applied, c.AppliedHeads)
	d.mesh.Spread(from, applied, c.AppliedHeads)
	d.place.Recovery().ReportLostWork(ctx, turn, applied)
	d.reportLateWork(ctx, turn, c)
	d.followRecovery(applied)
}

func (d *privateDoc) Charge(from peer.ID, size uint64) error {
	return d.replica.keeperServer.Charge(d.id, from, size)
}

// RemovedBy leaves the answer to the workspace, if there is one. A role that only the document has lost is granted again.
func (d *privateDoc) RemovedBy() (commit.Author, bool) {
	if w := d.place.Workspace(); w != nil {
		return w.Index().Members().Mesh().RemovedBy()
	}
	return d.mesh.RemovedBy()
}

// CopyCommand names the export for the index of a workspace, whose fork would hold only the list.
func (d *privateDoc) CopyCommand() string {
	if d.place.Indexed() != nil {
		return fmt.Sprintf("p2pnode workspace export %s FOLDER", d.id)
	}
	return d.stored.ForkCommand(nil)
}

// NoteWritten sends this device's commits to the members, and has the linked devices brought up to date.
func (d *privateDoc) NoteWritten(c *stored.Change, heads []crdt.Head) {
	d.place.NoteWritten(c)
	d.place.MergeAgain(c)
	if len(c.Own) > 0 {
		d.mesh.Publish(c.Own, heads)
	}
	if slices.ContainsFunc(c.Own, listsAttachment) { // no comparison shows that a keeper has refused one
		d.replica.keeperClient.CheckAllSoon(d.id, d.mesh.Circle())
	}
	d.noteChange()
}

// loaded returns the private documents that are in memory.
func (x *privateShelf) loaded() (list []*privateDoc) {
	for _, doc := range x.replica.set.Loaded() {
		if d := x.byID(doc.ID()); d != nil {
			list = append(list, d)
		}
	}
	return list
}

// noteRemoval hears that a member has proven this device's removal.
func (d *privateDoc) noteRemoval(proof []block.Block) {
	d.followRecovery(proof)
	d.noteChange()
	d.place.AnnounceRemoval()
}

func (d *privateDoc) Explain(ctx context.Context, err error) error {
	return membership.Explain(ctx, &d.stored, err)
}
