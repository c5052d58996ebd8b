// Package meshsync keeps a node's private documents in sync with their members.
//
// A node may have tens of thousands of private documents, and only members may learn that one exists. So there is no
// topic, and an idle document has no goroutine and is not loaded. Sync is organized by peer instead. For each document
// a node picks a few members as its neighbours (package mesh). One stream to each connected member, the feed, carries
// the news of all common documents, and each member forwards the commits that it stores. A periodic comparison of one
// digest finds the documents for which news was lost. This package decides when and from which peer to pull; package
// replica performs the pull, and checks membership first: see package syncer.
//
// Start at [Mesh.Run] in partner.go. The files are:
//
//	catalog.go   the members and heads of every document, loaded or not
//	partner.go   the connected members, and the queue of pulls from each
//	feed.go      news of commits, forwarded among neighbours
//	compare.go   anti-entropy: one digest for all common documents
//	report.go    one member's versions, for a removal that must have them
//	restrict.go  the members of a workspace, which narrow those of its documents
//	locate.go    finding and dialling members
//	presence.go  presence, which travels in the feeds
package meshsync

import (
	"context"
	"crypto/ed25519"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/addrbook"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/lock"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/proven"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/sessions"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/syncer"
	"github.com/p2pnode/p2pnode/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// Locator finds and dials members: see replica.Locator.
type Locator interface {
	Met(ctx context.Context, doc commit.ID, p peer.ID) error
	Dial(ctx context.Context, p peer.AddrInfo, shares func(doc commit.ID) bool) error
	Find(ctx context.Context, p peer.ID, shares func(doc commit.ID) bool) ([]ma.Multiaddr, error)
}

// Options connect a Mesh to its replica. They are required unless noted.
type Options struct {
	Key       ed25519.PrivateKey
	Host      host.Host     // nil if Run is never called
	Locator   Locator       // nil means that only connected members sync
	Interval  time.Duration // between two comparisons with a neighbour, on average
	Store     *store.Store  // for the catalog
	Addresses *addrbook.Book
	Counts    *syncer.Counts
	Logger    *slog.Logger

	// Find returns the document with a topic, or nil.
	Find func(topic [32]byte) *Doc
	// IndexOf returns the index of a document's workspace, or the zero ID.
	IndexOf func(ctx context.Context, doc commit.ID) commit.ID
	// DocsLock is held while a document is added or forgotten.
	DocsLock lock.Mutex
	// MembersChanged is called, without a lock of this package, after a document's members may have changed.
	MembersChanged func()
	// Lacking is called for a member that lacks a document. A keeper is then offered it.
	Lacking func(doc commit.ID, member commit.Author)

	Alive   func() error // fails once the replica is closed
	Online  func() bool  // reports whether the host may be used
	Running func() bool  // reports whether the replica's Run is active
	// Background runs f in a goroutine that ends with the replica's Run. Otherwise it reports false, and does nothing.
	Background func(f func(context.Context)) bool
	// Lingering is like Background, but f may go on while the last news is flushed.
	Lingering func(f func(context.Context)) bool

	// Request sends a request of wire.PrivateProtocol. The caller must release the stream with the rest of the answer.
	Request  func(ctx context.Context, to peer.ID, request []byte) (*stream.Stream, wire.Status, error)
	IsBusy   func(error) bool // reports whether a peer has refused a pull for lack of capacity
	IsDenied func(error) bool // reports whether a peer lacks the document, or denies that this device is a member
	OnFault  fault.Func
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
	m.catalog.init(commit.AuthorOf(o.Key))
	m.partners.init()
	m.sessions = sessions.NewHub(sessions.Options{Key: o.Key, Online: o.Online, Audience: m.presenceAudience, Offer: m.offer})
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
	local   syncer.Local // loading it calls Update
	gone    <-chan struct{}
	proven  *proven.Set
	pulling lock.Mutex  // held during a queued pull
	owing   atomic.Bool // a reader lacks a key that this node has

	restriction restriction
}

// NewDoc returns the sync of a document, which begins with [Doc.Add].
func (m *Mesh) NewDoc(doc syncer.Doc) *Doc {
	return &Doc{mesh: m, id: doc.ID, local: doc.Local, gone: doc.Gone, proven: doc.Proven, pulling: lock.New()}
}

// ID returns the document's ID.
func (d *Doc) ID() commit.ID { return d.id }

// Alive fails once the replica is closed or the document is forgotten.
func (d *Doc) Alive() error {
	if d.forgotten() {
		return store.ErrUnknown
	}
	return d.mesh.o.Alive()
}

func (d *Doc) forgotten() bool { return notify.Closed(d.gone) }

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
