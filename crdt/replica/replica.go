// Package replica stores CRDT documents on disk and syncs them with peers. Package crdt defines the data types and
// how they merge; this package adds durability, the network and invitations.
//
// A node provides a [Replica]; [Open] builds one over any datastore. [Replica.CreatePrivate] makes a document, [Doc.Update]
// edits it durably, and [Doc.View] and [Doc.Watch] read it. [Doc.Share] issues a ticket, which a peer passes to
// [Replica.Join]. In such a document, of version 1, roles limit writing, and any peer with its ID may read.
//
// [Replica.CreatePrivate] makes an encrypted document, of version 2, whose members [Doc.InviteCard] and [Doc.Remove]
// change. [Doc.WaitDelivered] waits until another member has the edits. [Doc.WaitKept] waits for a keeper from
// [Doc.AddKeeper]: an always-on peer that stores and forwards the document without its keys.
//
// # The layers
//
// This package has the exported API, the list of a device's documents, and joining by tickets. All else lies in packages
// below internal, which ARCHITECTURE.md draws. Read package stored first: it has a document's locks and writes.
//
//  1. [Doc.Update] applies the edit in memory and seals it into a commit. Commits that arrive while the disk is busy
//     are written together.
//  2. One batch writes the commits, their log entries and the signed heads. Only then does Update return, and do the
//     other layers hear of the commits (private.go, public.go).
//  3. The document's syncer announces the new heads, with small commits inline.
//  4. A peer that lacks commits pulls them (package carrier).
//
// # The two versions
//
// A document's version is decided once, when it is opened. version.go declares the small interfaces through which the
// shared code asks it about joining, membership and compaction. publicDoc implements them for version 1, and privateDoc
// for version 2; each owns the state that only its version has. A reader of version 2 can skip public.go, the files
// *_public.go, and the packages topicsync and held.
//
// # Sync
//
// [Replica.Run] syncs all documents. Each version has a package below internal that decides when to pull, and from
// which peer. Package syncer is the contract between them and a document.
//
// Package topicsync gives each document of version 1 a gossip topic. A pull follows an announcement of unknown
// commits, a peer's arrival in the topic, and a timer of about 30 seconds. Any commit's ID leads to the document's,
// so announcements are encrypted, and requests name commits only to peers that have proven to know the ID. Package held
// keeps a ticket whose issuer is offline.
//
// Package meshsync serves private documents, which have no topic. An idle one has no goroutine, and its state leaves
// memory. One stream per peer carries the heads of all common documents, and no commit is named to a peer
// before its membership is checked (package membersync).
//
// Package keeper implements keepers. Package linked keeps a person's documents on all their devices, through a hidden
// private document that lists them. Both use documents much as a program does, through handle.go.
//
// A [Workspace] gives many documents the members of one. Package workspace makes its decisions, and package spaces carries
// them out.
//
// Invariant: a commit is on disk before any peer learns of it, so a crash never makes this node fork its own history.
package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/addrbook"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/confirm"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/contacts"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/departure"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/keeper"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/linked"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/meshsync"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/netswitch"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/rows"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/spaces"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/station"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// Limits.
const (
	// DocsMax is the maximum number of documents of version 1. Each uses a gossip topic, and topics per
	// peer are limited.
	DocsMax = 200
	// PrivateDocsMax is the maximum number of private documents. An idle one takes about 2 kB of memory.
	PrivateDocsMax = 50_000
	// NameSizeMax is the maximum length of a document's name in bytes.
	NameSizeMax = stored.NameSizeMax
	// memoryDefault is the default of Options.MemorySizeMax, in bytes.
	memoryDefault = 256 << 20
)

// Errors to test for with [errors.Is].
var (
	// ErrUnknown means that the replica has no such document.
	ErrUnknown = store.ErrUnknown
	// ErrName means that a name is taken or invalid.
	ErrName = store.ErrName
	// ErrFull means that there are too many documents.
	ErrFull = errors.New("too many documents")
	// ErrClosed is returned by all calls after Close.
	ErrClosed = store.ErrClosed
	// ErrOffline means that a call needs the network while the replica is offline or Options.Host is nil.
	ErrOffline = netswitch.ErrOffline
	// ErrEmpty means that no commit of the document has arrived yet.
	ErrEmpty = store.ErrEmpty
)

// ErrDamaged means that the stored document is corrupt.
var ErrDamaged = store.ErrDamaged

// Replica holds a node's documents. It is safe for concurrent use.
type Replica struct {
	o             Options
	calls         *lifetime.Lifetime // covers Run, Join, Import and Export, which Close interrupts
	set           *stored.Set
	station       station.Station
	closing       sync.Once
	author        commit.Author
	store         *store.Store
	log           *slog.Logger
	links         *linked.Device
	spaces        *spaces.Set
	views         rows.Set
	confirmations *confirm.Set
	departures    departure.Preparer
	mesh          *meshsync.Mesh
	addresses     *addrbook.Book
	keeperServer  *keeper.Server
	keeperClient  *keeper.Client
	onOnline      atomic.Pointer[func()]

	mu      sync.Mutex // guards the following
	docs    map[commit.ID]*Doc
	public  publicShelf
	private privateShelf
	names   map[string]*Doc
	purging map[commit.ID]struct{} // forgotten documents whose data is still being deleted

	unpurged []commit.ID // those of them that wait for others: see forgetSoon
}

// Open opens the documents in o.Store. Close the replica before the store.
func Open(ctx context.Context, o Options) (*Replica, error) {
	o, err := o.check()
	if err != nil {
		return nil, fmt.Errorf("open documents: %w", err)
	}

	set := stored.NewSet(stored.Options{
		Datastore: o.Store, Key: o.Key, Window: o.Window, MemorySizeMax: o.MemorySizeMax, Log: o.Logger, OnFault: o.OnFault,
		Damaged: func(d *stored.Damage) error { return (*DamagedError)(d) },
	})
	r := &Replica{
		o:       o,
		set:     set,
		calls:   set.Calls,
		author:  set.Author,
		store:   set.Store,
		log:     o.Logger,
		docs:    make(map[commit.ID]*Doc),
		names:   make(map[string]*Doc),
		purging: make(map[commit.ID]struct{}),
	}
	r.public = publicShelf{replica: r, byTopic: make(map[[32]byte]*publicDoc)}
	r.private = privateShelf{replica: r, byTopic: make(map[[32]byte]*privateDoc)}

	r.station.Init(station.Options{
		Host: o.Host, OnFault: o.OnFault,
		StatusError: func(p peer.ID, status wire.Status) error { return &StatusError{p, status} },
	})
	r.o.Host = r.station.Host

	if err := r.openDocs(ctx); err != nil {
		return nil, fmt.Errorf("open documents: %w", err)
	}
	if err := errors.Join(r.resumePurges(ctx), r.resumeCuts(ctx), r.spaces.LoadIndexes(ctx)); err != nil {
		return nil, fmt.Errorf("open documents: %w", errors.Join(err, r.Close())) // sweeps may have begun
	}
	return r, nil
}

// openDocs registers the stored documents without loading them.
func (r *Replica) openDocs(ctx context.Context) error {
	names, err := r.store.Names(ctx)
	if err != nil {
		return err
	}
	private, err := r.store.Private(ctx)
	if err != nil {
		return err
	}
	arriving, err := r.store.Arriving(ctx)
	if err != nil {
		return err
	}
	r.links, err = linked.Open(ctx, linked.Options{
		Key: r.o.Key, Host: r.o.Host, Store: r.store, Docs: view[linked.Doc]{r}, Logger: r.log, NameSizeMax: NameSizeMax,
	})
	if err != nil {
		return err
	}
	r.addresses, err = addrbook.Open(ctx, r.store, r.o.Host, r.author)
	if err != nil {
		return err
	}
	if r.confirmations, err = confirm.Open(ctx, r.set); err != nil {
		return err
	}
	if r.station.Contacts, err = contacts.Open(ctx, r.set.Records(), view[linked.Doc]{r}.Knows, r.log); err != nil {
		return err
	}
	r.mesh = meshsync.New(r.private.meshOptions())
	r.spaces = spaces.NewSet(r.set, &r.station, r.mesh, library{r}, r.o.TrashTime)
	r.departures = departure.Preparer{Set: r.set, Spaces: r.spaces, Attachments: r.o.Keep.Attachments}
	for id, name := range names {
		d := r.add(id, name, r.shelf(private[id]))
		if arriving[id] && private[id] {
			d.place.NoteArriving()
		}
	}
	if len(r.private.byTopic) > 0 {
		if err := r.mesh.LoadCatalog(ctx); err != nil {
			return err
		}
	}
	return r.openKeeping(ctx)
}

// add registers a document and starts its sync. The caller holds mu, or is Open.
func (r *Replica) add(id commit.ID, name string, on shelf) *Doc {
	d := newDoc(r, id, name, on)
	r.docs[id] = d
	if name != "" {
		r.names[name] = d
	}
	d.version.shelve()
	return d
}

// Close ends Run and all other calls, and waits for writes in progress. Afterwards the store is
// unused, and every method that can fail returns [ErrClosed]. Repeated calls wait for the
// first. Inside an Update function, Close does nothing and returns [ErrInUpdate].
func (r *Replica) Close() error {
	if r.calls == nil {
		return fmt.Errorf("close documents: %w", lifetime.ErrZero)
	}
	for _, d := range r.allDocs() {
		if d.stored.InUpdate() {
			return fmt.Errorf("close documents: %w", ErrInUpdate)
		}
	}
	r.closing.Do(func() {
		r.set.Close(func(ctx context.Context) {
			r.mesh.SaveCatalog(ctx)
			r.station.Contacts.Save(ctx)
		})
	})
	return nil
}

// alive returns ErrClosed once the replica is closed. It also stops the use of a nil or zero Replica.
func (r *Replica) alive() error {
	if r == nil {
		return lifetime.ErrZero
	}
	return r.set.Alive()
}

// Author returns the author of this replica's edits.
func (r *Replica) Author() commit.Author { return r.author }

// ParseID parses the ID of a document or commit, which is a CID.
func ParseID(text string) (commit.ID, error) {
	return stored.ParseID(text)
}

// Open returns a document by name or ID. An unknown ID is added to the replica and sought among
// its topic's peers; Open waits for its first commits. A damaged document is returned with its
// [DamagedError], so that it can be rebuilt.
//
// "WORKSPACE/NAME", and an ID that a workspace lists, go to [Workspace.Open].
func (r *Replica) Open(ctx context.Context, nameOrID string) (*Doc, error) {
	if w, name := r.workspaceFor(ctx, nameOrID); w != nil {
		return r.exportDoc(w.Open(ctx, name))
	}
	d, id, err := r.find(nameOrID)
	if err != nil {
		return nil, err
	}
	if d == nil {
		if d, _, err = r.ensure(ctx, id, "", store.History{}); err != nil {
			return nil, err
		}
	}
	return d, d.stored.AwaitFirstCommit(ctx)
}

// find returns the document with a name or ID. For a valid but unknown ID it returns a nil document and that ID.
func (r *Replica) find(nameOrID string) (*Doc, commit.ID, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.alive(); err != nil {
		return nil, commit.ID{}, err
	}
	if d := r.names[nameOrID]; d != nil {
		return d, d.id, nil
	}
	id, err := ParseID(nameOrID)
	if err != nil || id == (commit.ID{}) {
		return nil, id, fmt.Errorf("open document %q: %w", HideTickets(nameOrID), ErrUnknown)
	}
	return r.docs[id], id, nil
}

// Docs returns all documents, sorted by name and ID.
func (r *Replica) Docs() []*Doc {
	list := slices.DeleteFunc(r.allDocs(), (*Doc).isIndex)
	slices.SortFunc(list, func(a, b *Doc) int { return cmp.Or(cmp.Compare(a.name, b.name), a.id.Compare(b.id)) })
	return list
}

// byID returns a document, or nil.
func (r *Replica) byID(id commit.ID) *Doc {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.docs[id]
}

// allDocs returns all documents, in no order.
func (r *Replica) allDocs() []*Doc {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Values(r.docs))
}

// Block returns a commit of any document of version 1. Those of private documents go only to members.
func (r *Replica) Block(ctx context.Context, c cid.Cid) (block.Block, error) {
	if err := r.alive(); err != nil {
		return block.Block{}, err
	}
	id, ok := commit.IDOf(c)
	if !ok {
		return block.Block{}, &block.NotFoundError{Cid: c}
	}
	b, err := r.store.Block(ctx, id)
	if err != nil {
		return b, err
	}
	if decoded, _, err := commit.Decode(b); err == nil && decoded.Envelope != nil {
		return block.Block{}, &block.NotFoundError{Cid: c}
	}
	return b, nil
}
