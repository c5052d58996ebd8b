package replica

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/mesh"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/catchup"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/contacts"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/meshsync"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/spaces"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

const (
	// asksMax is how many devices are asked for their versions at once.
	asksMax = 32
	// checksMax is how many of the documents that a keeper lacks are offered to it, in search of a refusal.
	checksMax = 4
)

// Peer says how sync goes with another device of a member, or with a keeper.
type Peer struct {
	Device commit.Author
	ID     peer.ID // of the same key
	Name   string  // in a workspace, the label that package app has stored for its member, or ""; any writer can change it
	Keeper bool
	// Online means that it has just answered.
	Online bool
	// LastContact is when it last answered, or zero. That outlasts a restart; a crash loses up to ten minutes.
	LastContact time.Time
	// Behind is the number of documents here whose latest version it is not known to have. A device that is not Online may
	// have got them from others since.
	Behind int
	// Problem is the last error that still holds, or nil.
	Problem *Problem
}

// Problem is why sync with a device fails.
type Problem struct {
	Cause   Cause
	Message string
	Remedy  string
	Time    time.Time // when it last occurred
}

// Cause is the kind of a [Problem]. It is one word.
type Cause string

// The causes.
const (
	CauseUnreachable = Cause(contacts.Unreachable) // the last dial has failed, as it does for any device that is off
	CauseSilent      = Cause(contacts.Silent)      // it is connected and does not answer, as when its sync is off
	CauseFull        = Cause(contacts.Full)        // a keeper's quota is full
	CauseRefused     = Cause(contacts.Refused)     // a keeper refuses a document for another reason
	CauseFailed      = Cause(contacts.Failed)      // a document could not be fetched from it
)

// Peers returns the other devices of all private documents, without those of the documents that this replica keeps for others.
// Keepers come first. It asks the connected ones for up to three seconds, dials none, and loads no documents but a few
// that a keeper lacks.
func (r *Replica) Peers(ctx context.Context) (list []Peer, err error) {
	err = r.set.AdmitCall(ctx, func(ctx context.Context) error {
		shared := make(sharedDocs)
		for _, d := range r.private.only(r.Docs()) {
			if circle, _ := d.mesh.ReadCircle(ctx); circle != nil && !d.IsKeeper() { // a damaged document has reported itself
				shared[circle] = append(shared[circle], d.mesh)
			}
		}
		list = r.peersOf(ctx, shared)
		return ctx.Err()
	})
	if err != nil {
		return nil, fmt.Errorf("list members and keepers: %w", err)
	}
	return list, nil
}

// Peers is [Replica.Peers] for one document. One of version 1 has none.
func (d *Doc) Peers(ctx context.Context) (list []Peer, err error) {
	err = d.stored.WhileOpen(ctx, func(ctx context.Context) error {
		p, ok := d.asPrivate()
		if !ok {
			return ctx.Err()
		}
		circle, err := p.mesh.ReadCircle(ctx)
		list = d.replica.peersOf(ctx, sharedDocs{circle: {p.mesh}})
		return cmp.Or(err, ctx.Err())
	})
	if err != nil {
		return nil, fmt.Errorf("list members and keepers of %s: %w", d.id, err)
	}
	return list, nil
}

// Peers is [Replica.Peers] for the index and the documents that are here, without the trash.
func (w *Workspace) Peers(ctx context.Context) (list []Peer, err error) {
	err = w.inner.Call(ctx, "list the members and keepers of", func(ctx context.Context, l *workspace.Listing) error {
		r := w.index.replica
		docs := []*meshsync.Doc{w.inner.Index().Members().Mesh()}
		for _, id := range w.inner.ListedInUse(l) {
			if d := r.private.byID(id); d != nil && !d.place.IsArriving() {
				docs = append(docs, d.mesh)
			}
		}
		list = r.peersOf(ctx, sharedDocs{docs[0].Circle(): docs})

		names, err := w.names(ctx)
		for i, p := range list {
			list[i].Name = nameIn(names, w.inner.Team().Person(p.Device), p.Device)
		}
		return cmp.Or(err, ctx.Err())
	})
	if err != nil {
		return nil, err
	}
	return list, nil
}

// CatchUp waits until this device has all that its reachable members and keepers had when it asked them: the list, every
// document and every edit, but no attachments. It dials the absent ones for up to eight seconds.
//
// It fails with [ErrOffline], and with [ErrUnreachable] if nobody answers or a version does not arrive. It returns nil at
// once if the workspace has no other device. [Workspace.Pending] lists the documents that no reachable device has.
func (w *Workspace) CatchUp(ctx context.Context) error { return w.inner.CatchUp(ctx) }

// sharedDocs holds documents by the devices that should have them.
type sharedDocs map[*mesh.Circle][]*meshsync.Doc

// with returns the documents that a device should have.
func (s sharedDocs) with(device commit.Author) (docs []*meshsync.Doc) {
	for circle, some := range s {
		if circle.Has(device) {
			docs = append(docs, some...)
		}
	}
	return docs
}

func (r *Replica) peersOf(ctx context.Context, shared sharedDocs) []Peer {
	peers := make(map[commit.Author]*Peer)
	for circle := range shared {
		for i := range circle.Len() {
			device := circle.Devices[i]
			if peers[device] == nil {
				peers[device] = &Peer{Device: device, ID: roster.Peer(device)}
			}
			peers[device].Keeper = peers[device].Keeper || !circle.Reads(device)
		}
	}
	sorted := slices.SortedFunc(maps.Values(peers), comparePeers)

	// The devices that are not asked in time are described by their records.
	brief, cancel := catchup.Within(ctx, deliveryTime)
	defer cancel()
	_ = spaces.Each(ctx, sorted, asksMax, func(p *Peer) error { r.describe(brief, p, shared.with(p.Device)); return nil }) // the caller checks ctx
	return convert(sorted, func(p *Peer) Peer { return *p })
}

func comparePeers(a, b *Peer) int {
	switch {
	case a.Keeper == b.Keeper:
		return bytes.Compare(a.Device[:], b.Device[:])
	case a.Keeper:
		return -1
	}
	return 1
}

// describe completes a Peer that should have these documents, and asks it if it is connected.
func (r *Replica) describe(ctx context.Context, p *Peer, docs []*meshsync.Doc) {
	var report *meshsync.Report
	if ctx.Err() == nil && r.Online() && redial.Connected(r.o.Host, p.ID) {
		if answer, err := r.mesh.RequestReport(ctx, p.Device); err == nil { // the failure is on record
			report = &answer
		}
	}
	behind := r.mesh.Behind(p.Device, docs, report)
	p.Online, p.Behind = report != nil, len(behind)

	if p.Online && p.Keeper {
		suspects := convert(behind[:min(len(behind), checksMax)], (*meshsync.Doc).ID)
		r.keeperClient.CheckNow(ctx, p.Device, suspects)
	}

	record := r.station.Contacts.Get(p.Device)
	p.LastContact = record.Met
	if f := record.Failure(); f != nil {
		p.Problem = &Problem{Cause(f.Cause), f.Message, f.Remedy, f.Time}
	}
}
