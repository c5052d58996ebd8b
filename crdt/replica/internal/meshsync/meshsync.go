// Package meshsync keeps a node's private documents in sync with their members.
//
// A node may have tens of thousands of private documents, and only members may learn that one exists. So there is no
// topic, and an idle document has no goroutine and is not loaded. Sync is organized by peer instead. For each document
// a node picks a few members as its neighbours (package mesh). One stream to each connected member, the feed, carries
// the news of all common documents, and members forward commits to those whom the author may not reach. A periodic
// comparison of one digest finds the documents for which news was lost. This package decides when and from which peer
// to pull; package carrier performs the pull, and package membersync checks membership first.
//
// Start at [Mesh.Run] in partner.go. The files are:
//
//	catalog.go   the members and heads of every document, loaded or not
//	partner.go   the connected members, and the queue of pulls from each
//	feed.go      the streams of news between members
//	forward.go   who gets a forwarded commit, and who only a hint of it
//	compare.go   anti-entropy: one digest for all common documents
//	check.go     the same in one frame, while nothing differs
//	report.go    one member's versions, for a removal that must have them
//	progress.go  the versions that each member is known to have
//	restrict.go  the members of a workspace, which narrow those of its documents
//	locate.go    finding and dialling members
//	presence.go  presence, which travels in the feeds
package meshsync

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/addrbook"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/carrier"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/lock"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/proven"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/sessions"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/station"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// Locator finds and dials members: see replica.Locator.
type Locator interface {
	Met(ctx context.Context, doc commit.ID, p peer.ID) error
	Dial(ctx context.Context, p peer.AddrInfo, shares func(doc commit.ID) bool) error
	Find(ctx context.Context, p peer.ID, shares func(doc commit.ID) bool) ([]ma.Multiaddr, error)
}

// Relations knows the ties of documents to workspaces and keepers.
type Relations interface {
	// IndexOf returns the index of a document's workspace, or the zero ID.
	IndexOf(ctx context.Context, doc commit.ID) commit.ID
	// OfferAgain hears of a member that lacks a document. A keeper is then offered it.
	OfferAgain(doc commit.ID, member commit.Author)
	// CheckKeeper hears of a keeper whose version a pull has left different. It may have refused this device's commits.
	CheckKeeper(doc commit.ID, keeper commit.Author)
}

// Options configure a Mesh. They are required unless noted.
type Options struct {
	Set       *stored.Set
	Station   *station.Station
	Addresses *addrbook.Book
	Relations Relations
	Locator   Locator       // nil means that only connected members sync
	Interval  time.Duration // between two comparisons with a neighbour, on average
}

// Mesh syncs all private documents of a replica. It is safe for concurrent use.
type Mesh struct {
	o        Options
	catalog  catalog
	partners partners
	sessions *sessions.Hub
}

// New returns a Mesh without documents. It starts nothing.
func New(o Options) *Mesh {
	m := &Mesh{o: o}
	m.catalog.init(commit.AuthorOf(o.Set.Key))
	m.catalog.changes = max(m.catalog.changes, o.Station.Contacts.LastChange())
	m.partners.init()
	m.sessions = sessions.NewHub(sessions.Options{Key: o.Set.Key, Online: o.Station.Online, Audience: m.presenceAudience, Offer: m.offer})
	return m
}

// Restart compares with all partners at once, and refreshes presence. Call it after going online or offline.
func (m *Mesh) Restart() {
	m.partners.restart()
	m.sessions.Refresh()
}

// Reset forgets all partners. Call it when Run and all goroutines of Background and Lingering have ended.
func (m *Mesh) Reset() { m.partners.reset() }

// Doc is one document's part in a Mesh. It is safe for concurrent use.
type Doc struct {
	mesh    *Mesh
	id      commit.ID
	stored  *stored.Doc // loading it calls Update
	carrier *carrier.Doc
	proven  *proven.Set
	pulling lock.Mutex  // held during a queued pull
	owing   atomic.Bool // a reader lacks a key that this node has

	restriction restriction

	// The catalog's mu guards the following.
	notes     store.Notes
	recovered bool // the recovery key has revoked a role
}

// NewDoc returns the sync of a document, which begins with [Doc.Add].
func (m *Mesh) NewDoc(c *carrier.Doc) *Doc {
	return &Doc{mesh: m, id: c.Stored().ID(), stored: c.Stored(), carrier: c, proven: c.Proven()}
}

// Mesh returns the mesh of which the document is a part.
func (d *Doc) Mesh() *Mesh { return d.mesh }

// ID returns the document's ID.
func (d *Doc) ID() commit.ID { return d.id }

// Alive fails once the replica is closed or the document is forgotten.
func (d *Doc) Alive() error {
	if d.stored.Forgotten() {
		return store.ErrUnknown
	}
	return d.mesh.o.Set.Alive()
}

// Add enters the document in the catalog, which loads it soon to learn its members.
func (d *Doc) Add() {
	d.mesh.catalog.add(d)
	notify.Send(d.mesh.catalog.wake)
}

// Remove ends the sync and the presence of a document that is being forgotten.
func (d *Doc) Remove() {
	d.mesh.sessions.Remove(d)
	d.mesh.catalog.remove(d)
	notify.Send(d.mesh.partners.wake)
}

// Trusts always reports true, as Authenticate does.
func (d *Doc) Trusts(peer.ID) bool { return true }

// Authenticate always reports true, since each request about a private document checks the peer's membership itself.
func (d *Doc) Authenticate(context.Context, peer.ID) (bool, error) { return true, nil }
