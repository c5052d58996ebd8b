// Package replica stores CRDT documents on disk and syncs them with peers.
//
// # Usage
//
// A node provides a [Replica]; [Open] builds one over any datastore. [Replica.Create] makes a
// document, [Doc.Update] edits it durably, and [Doc.View] and [Doc.Watch] read it. [Doc.Share]
// issues a ticket, which a peer passes to [Replica.Join]. Roles in the document decide who may
// write; anyone with its ID may read. Package crdt defines the data types.
//
// # Sync
//
// [Replica.Run] gossips new heads on one topic per document. It pulls missing commits over a
// stream (package wire) when an announcement names unknown commits, when a peer joins the
// topic, and periodically (anti-entropy).
//
// Any commit's ID leads to the document's, so announcements are encrypted, and requests name
// commits only to peers that have proven they know the ID (proof.go). legacy.go serves older
// builds.
//
// Invariant: a commit is on disk before any peer learns of it, so a crash never makes this node
// fork its own history.
package replica

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/lifetime"
)

// Limits.
const (
	// DocsMax is the maximum number of documents. Each uses a gossip topic, and topics per peer are
	// limited.
	DocsMax = 200
	// NameSizeMax is the maximum length of a document's name in bytes.
	NameSizeMax = 255
	// memoryDefault is how much memory documents take, about, in bytes.
	memoryDefault = 256 << 20
)

// Errors to test for with [errors.Is].
var (
	// ErrUnknown means that the replica has no such document.
	ErrUnknown = errors.New("document is unknown")
	// ErrName means that a name is taken or invalid.
	ErrName = errors.New("unusable document name")
	// ErrFull means that there are too many documents.
	ErrFull = errors.New("too many documents")
	// ErrClosed is returned by all calls after Close.
	ErrClosed = errors.New("documents are closed")
	// ErrOffline means that a call needs the network and Options.Host is nil.
	ErrOffline = errors.New("documents are offline")
	// ErrEmpty means that no commit of the document has arrived yet.
	ErrEmpty = errors.New("no commit of the document has arrived yet")
)

// ErrDamaged means that the stored document is corrupt.
var ErrDamaged = store.ErrDamaged

// Options configures a Replica. Store and Key are required.
type Options struct {
	// Store holds the documents. Its batches must be atomic, and durable on commit.
	Store ds.Batching
	// Key signs this replica's commits.
	Key ed25519.PrivateKey
	// Host connects to peers. Nil means offline.
	Host host.Host
	// Topics gossips announcements. Nil disables them.
	Topics Broadcaster
	// Judge receives reports of misbehaving peers. Default: none.
	Judge Judge
	// Window is how long edits are collected into one commit, which Undo reverts as a whole. It
	// delays each Update by up to that long. Zero: each Update is a commit, and those that arrive
	// while the disk is busy share a write.
	Window time.Duration
	// Interval is the approximate time between a document's syncs with a peer. Default 30 s.
	Interval time.Duration
	// MemorySizeMax is the approximate memory in bytes above which the least recently used
	// documents are evicted from memory. Default 256 MiB.
	MemorySizeMax int64
	// BeforePrivate, if not nil, is called before a private document is stored, and may refuse that. Older builds cannot
	// open one.
	BeforePrivate func() error
	// Logger receives events for operators. Default: discarded.
	Logger *slog.Logger
}

// Replica holds a node's documents. It is safe for concurrent use.
type Replica struct {
	o        Options
	calls    *lifetime.Lifetime // of Run, Join, Import and Export, which Close interrupts
	disk     *lifetime.Lifetime // of the gate before o.Store
	closing  sync.Once
	author   commit.Author
	store    *store.Store
	log      *slog.Logger
	clock    atomic.Uint64 // counts uses, to know the oldest
	size     atomic.Int64  // bytes of all documents in memory, about
	counts   counts
	links    links
	pulls    chan struct{} // slots
	serves   chan struct{}
	surveys  chan struct{}
	relaxing atomic.Bool
	runs     atomic.Bool
	change   turn // held while the list of documents is written to disk

	mu      sync.Mutex // guards the following
	docs    map[commit.ID]*Doc
	topics  map[[32]byte]*Doc
	names   map[string]*Doc
	leaving map[commit.ID]struct{} // forgotten documents of which something is left
	served  map[peer.ID]int        // requests of each peer that are being answered
	closed  chan struct{}
	tasks   sync.WaitGroup              // what must end before the store is closed
	start   func(func(context.Context)) // starts what must end with Run; nil unless it runs
	answer  func(func(context.Context)) // starts what may end a little later; nil before, and after
}

// check returns the options with their defaults, or what is wrong with them.
func (o Options) check() (Options, error) {
	switch {
	case o.Store == nil:
		return o, errors.New("Options.Store is nil")
	case len(o.Key) != ed25519.PrivateKeySize:
		return o, fmt.Errorf("Options.Key has %d bytes, an Ed25519 private key has %d", len(o.Key), ed25519.PrivateKeySize)
	case o.Interval < 0:
		return o, fmt.Errorf("Options.Interval is negative: %v", o.Interval)
	}
	o.Key = slices.Clone(o.Key)
	if o.MemorySizeMax == 0 {
		o.MemorySizeMax = memoryDefault
	}
	if o.Interval == 0 {
		o.Interval = intervalDefault
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Judge == nil {
		o.Judge = lenient{}
	}
	return o, nil
}

// Open opens the documents in o.Store. Close the replica before the store.
func Open(ctx context.Context, o Options) (*Replica, error) {
	o, err := o.check()
	if err != nil {
		return nil, fmt.Errorf("open documents: %w", err)
	}
	disk := new(lifetime.Lifetime)
	r := &Replica{
		calls:   new(lifetime.Lifetime),
		disk:    disk,
		o:       o,
		author:  commit.AuthorOf(o.Key),
		store:   store.New(gate{o.Store, disk}, o.Logger),
		log:     o.Logger,
		pulls:   make(chan struct{}, pullsMax),
		serves:  make(chan struct{}, servesMax),
		surveys: make(chan struct{}, surveysMax),
		change:  newTurn(),
		docs:    make(map[commit.ID]*Doc),
		topics:  make(map[[32]byte]*Doc),
		names:   make(map[string]*Doc),
		leaving: make(map[commit.ID]struct{}),
		served:  make(map[peer.ID]int),
		closed:  make(chan struct{}),
	}
	names, err := r.store.Names(ctx)
	if err != nil {
		return nil, fmt.Errorf("open documents: %w", err)
	}
	private, err := r.store.Private(ctx)
	if err != nil {
		return nil, fmt.Errorf("open documents: %w", err)
	}
	for id, name := range names {
		r.add(id, name, private[id])
	}
	if err := errors.Join(r.resume(ctx), r.resumeCuts(ctx)); err != nil {
		return nil, fmt.Errorf("open documents: %w", errors.Join(err, r.Close())) // sweeps may have begun
	}
	return r, nil
}

// add makes a document known. mu is held, or nobody else is there.
func (r *Replica) add(id commit.ID, name string, private bool) *Doc {
	d := newDoc(r, id, name)
	d.private = private
	r.docs[id] = d
	if name != "" {
		r.names[name] = d
	}
	if !private {
		r.topics[wire.Topic(id)] = d
	}
	r.begin(d)
	return d
}

// Close ends Run and all other calls, and waits for writes in progress. Afterwards the store is
// unused, and every method that can fail returns [ErrClosed]. Repeated calls wait for the
// first. Inside an Update function, Close does nothing and returns [ErrInUpdate].
func (r *Replica) Close() error {
	if r.calls == nil {
		return fmt.Errorf("close documents: %w", lifetime.ErrZero)
	}
	for _, d := range r.Docs() {
		if d.visited() != nil {
			return fmt.Errorf("close documents: %w", ErrInUpdate)
		}
	}
	r.closing.Do(r.close)
	return nil
}

func (r *Replica) close() {
	r.calls.Close(ErrClosed) // first: Run announces its last edits, and Join removes what it began
	r.mu.Lock()
	close(r.closed)
	r.mu.Unlock()
	r.tasks.Wait()
	// A snapshot only saves time, so the function of an Update that blocks is not waited for.
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for _, d := range r.Docs() {
		if d.turn.take(ctx) == nil {
			d.rest(ctx)
			d.turn.release()
		}
	}
	r.disk.Close(ErrClosed)
}

// spawn starts what Close waits for. It does nothing once Close was called.
func (r *Replica) spawn(f func()) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	select {
	case <-r.closed:
		return false
	default:
		r.tasks.Go(f)
		return true
	}
}

// Author returns the author of this replica's edits.
func (r *Replica) Author() commit.Author { return r.author }

// Member is an author with a role in a document.
type Member struct {
	Author commit.Author
	Role   commit.Role
}

// Create creates a document with a local name, which may be "". This replica's author is a
// manager, and members have their roles from the first commit.
func (r *Replica) Create(ctx context.Context, name string, members ...Member) (*Doc, error) {
	if err := r.alive(); err != nil {
		return nil, err
	}
	for _, m := range members {
		if m.Author == (commit.Author{}) || m.Role > commit.Manage {
			return nil, fmt.Errorf("create document: member %s with role %d: give an author's key, and Read, Write or Manage: %w", m.Author, m.Role, commit.ErrMalformed)
		}
	}
	b, head, err := crdt.Create(r.o.Key, genesis(members))
	if err != nil {
		return nil, err
	}
	return r.keep(ctx, head.ID, name, []block.Block{b}, []crdt.Head{head})
}

// genesis is how a document begins now.
func genesis(members []Member) crdt.Genesis {
	g := crdt.Genesis{Wall: uint64(time.Now().UnixMilli()), Members: make(map[commit.Author]commit.Role)}
	rand.Read(g.Nonce[:]) // it never fails
	for _, m := range members {
		g.Members[m.Author] = m.Role
	}
	return g
}

// ParseID parses the ID of a document or commit, which is a CID.
func ParseID(text string) (commit.ID, error) {
	c, err := cid.Decode(text)
	if err != nil {
		return commit.ID{}, fmt.Errorf("read document ID %q: %w", HideTickets(text), err)
	}
	id, ok := commit.IDOf(c)
	if !ok {
		return commit.ID{}, fmt.Errorf("read document ID %q: the CID is not a commit's: %w", HideTickets(text), ErrUnknown)
	}
	return id, nil
}

// Open returns a document by name or ID. An unknown ID is added to the replica and sought among
// its topic's peers; Open waits for its first commits. A damaged document is returned with its
// [DamagedError], so that it can be rebuilt.
func (r *Replica) Open(ctx context.Context, nameOrID string) (*Doc, error) {
	d, id, err := r.find(nameOrID)
	if err != nil {
		return nil, err
	}
	if d == nil {
		if d, err = r.keep(ctx, id, "", nil, nil); err != nil {
			return nil, err
		}
	}
	return d, d.wait(ctx)
}

// find finds what is here, or else tells of which ID it would be.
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
	r.mu.Lock()
	defer r.mu.Unlock()
	var list []*Doc
	for _, d := range r.docs {
		list = append(list, d)
	}
	slices.SortFunc(list, func(a, b *Doc) int { return cmp.Or(cmp.Compare(a.name, b.name), a.id.Compare(b.id)) })
	return list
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

// relax puts documents away that were not used for the longest time, while all together take
// too much memory. The one that was used last stays.
func (r *Replica) relax() {
	defer r.relaxing.Store(false)
	docs := r.Docs()
	slices.SortFunc(docs, func(a, b *Doc) int { return cmp.Compare(a.used.Load(), b.used.Load()) })
	for _, d := range docs[:max(len(docs)-1, 0)] {
		if r.size.Load() <= r.o.MemorySizeMax {
			return
		}
		d.putAway()
	}
}
