// Package attach stores, serves and fetches the attachments of private documents. An attachment is an encrypted file
// (package agefile) in ordinary UnixFS blocks. This package never sees a key, so keepers run the same code as readers.
// Read the files in this order:
//
//	attach.go   which documents list which roots
//	records.go  the root set: which attachments are kept, and which are known to be complete
//	pending.go  which attachments of a document are missing here, or on other devices
//	peers.go    which peers are served, and the protocol that admits them
//	copies.go   asks members which attachments they have
//	session.go  reads blocks from the store, or from members
//	fetch.go    fetches a whole attachment within its declared size
//	policy.go   fetches all attachments of chosen documents in the background
//	archive.go  writes and reads the attachments in a document's archive
//	free.go     removes those of forgotten documents
//
// Invariant: a peer receives a block of an attachment, or its CID, only while it is a member or keeper of a document
// on this node that lists the root. The DHT learns nothing.
package attach

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/node/internal/access"
	"github.com/p2pnode/p2pnode/node/internal/access/reqresp"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

// Options says how to open a Set. The fields without a default are required.
type Options struct {
	State     ds.Batching // holds the records, and the documents
	Collector *retain.Collector
	Blocks    *access.Blocks
	Life      *lifetime.Lifetime // ends all work in the background, and waits for it
	Logger    *slog.Logger

	ReadOnly bool // nothing is recorded; default false
	FetchAll bool // the attachments of all documents are fetched in the background; default: by each one's policy
	Free     bool // RunFreeing removes the attachments of forgotten documents; default: they await a garbage collection
}

// Set is the attachments of a node. Its methods are safe for concurrent use, except Watch and Serve.
type Set struct {
	o        Options
	requests *reqresp.Protocol // greetings, and questions about copies
	ledger   *retain.Ledger[record]
	loading  sync.Once        // precedes any use of damage, roots and listings
	damage   error            // why some listed roots may be unknown
	docs     *replica.Replica // nil if the node has none
	watchers []func(commit.ID)
	host     host.Host // nil when offline, like exchange
	exchange *exchange.Exchange
	policy   *policy
	released chan struct{} // a token when RunFreeing has work

	writing sync.Mutex // held while a record is written; taken before mu

	mu       sync.RWMutex // guards the following fields
	roots    map[commit.ID]map[cid.Cid]struct{}
	pending  map[commit.ID]pending
	listings map[access.Scope]*listing
	changed  chan struct{} // see wakeSessions
	grants   map[peer.ID]map[access.Scope]grant
	epoch    uint64 // counts changes that may end a grant
}

// listing is a root, and the documents that list it.
type listing struct {
	root cid.Cid
	docs []commit.ID
}

// Open adds the set to o.Collector. It reads no list of roots.
func Open(ctx context.Context, o Options) (_ *Set, err error) {
	s := &Set{o: o, roots: make(map[commit.ID]map[cid.Cid]struct{}), listings: make(map[access.Scope]*listing),
		pending: make(map[commit.ID]pending), changed: make(chan struct{}), grants: make(map[peer.ID]map[access.Scope]grant)}
	s.released = make(chan struct{}, 1)
	s.requests = &reqresp.Protocol{Life: o.Life, RequestSize: commit.BlobRootSize, AnswerSize: 1,
		Timeout: greetTime, AnswersPerPeerMax: answersPerPeerMax}
	if s.ledger, err = retain.OpenLedger[record](ctx, o.State, o.ReadOnly, "/attachments", "/attachmentsummary"); err != nil {
		return nil, err
	}
	if s.policy, err = openPolicy(ctx, s); err != nil {
		return nil, err
	}
	o.Collector.Add(s)
	return s, ctx.Err()
}

// Load reads the roots that the documents list, unless it has already. Call it before a replica changes the state.
func (s *Set) Load() { s.loading.Do(s.readListings) }

func (s *Set) readListings() {
	listed, err := replica.StoredAttachments(context.Background(), s.o.State) // all later calls share the result
	if err != nil {
		s.damage = fmt.Errorf("%w: %w; forget or restore that document, and restart", retain.ErrDamaged, err)
	}
	for doc, roots := range listed {
		s.list(doc, roots)
		s.policy.review(doc)
	}
}

// Follow keeps the set up to date with the documents, before they are used.
func (s *Set) Follow(docs *replica.Replica) {
	s.Load()
	s.mu.Lock()
	s.docs = docs
	s.mu.Unlock()
	docs.OnAttachments(s.apply)
	docs.OnOnline(s.applyPause)
}

// paused reports whether the documents are switched offline. Grants stay, so transfers resume without a new greeting.
func (s *Set) paused() bool { return s.exchange != nil && !s.docs.Online() }

// applyPause stops or resumes all transfers when the documents are switched offline or online.
func (s *Set) applyPause() {
	if s.exchange == nil {
		return
	}
	s.exchange.Reconsider()
	s.mu.Lock()
	s.wakeSessions()
	docs := slices.Collect(maps.Keys(s.roots))
	s.mu.Unlock()
	for _, doc := range docs {
		s.policy.review(doc)
	}
}

// Watch has f called after a document's attachments or members have changed. f must not block.
func (s *Set) Watch(f func(doc commit.ID)) { s.watchers = append(s.watchers, f) }

// apply runs before the write is acknowledged, so a removed member is not served after its removal has returned.
func (s *Set) apply(c replica.AttachmentChange) {
	ctx := context.Background() // the document has changed all the same
	if c.Forgotten {
		s.policy.forget(ctx, c.Doc)
	}

	s.mu.Lock()
	if len(c.Roots) == 0 && s.roots[c.Doc] == nil {
		// The document has no attachments, but its members may have changed under a check that is still running.
		s.epoch++
		s.mu.Unlock()
		return
	}

	// Change the listings, and end the grants that the change may have made invalid.
	var touched []cid.Cid
	if c.Replace {
		touched = s.unlist(c.Doc)
	}
	touched = append(touched, s.list(c.Doc, c.Roots)...)
	if c.Replace || c.Members {
		s.suspend(c.Doc)
	}
	s.wakeSessions()
	s.mu.Unlock()

	// Records are written without mu, because settle takes it.
	for _, root := range touched {
		if err := s.settle(ctx, root); err != nil {
			s.o.Logger.Warn("cannot update the record of an attachment; the next collection retries", "err", err)
			break
		}
	}

	if c.Forgotten && s.o.Free {
		s.noteReleased(ctx, touched)
	}
	s.policy.review(c.Doc)
	for _, f := range s.watchers {
		f(c.Doc)
	}
}

// list adds roots to a document, and returns the new ones. mu is held.
func (s *Set) list(doc commit.ID, roots []cid.Cid) (fresh []cid.Cid) {
	for _, root := range roots {
		if _, known := s.roots[doc][root]; known {
			continue
		}
		if s.roots[doc] == nil {
			s.roots[doc] = make(map[cid.Cid]struct{})
			s.pending[doc] = pending{missing: make(rootSet), uncopied: make(rootSet)}
		}
		s.roots[doc][root] = struct{}{}
		s.pending[doc].missing[root] = struct{}{}
		scope := access.AttachmentScope(root)
		if s.listings[scope] == nil {
			s.listings[scope] = &listing{root: root}
		}
		s.listings[scope].docs = append(s.listings[scope].docs, doc)
		fresh = append(fresh, root)
	}
	return fresh
}

// unlist removes and returns all roots of a document. mu is held.
func (s *Set) unlist(doc commit.ID) (roots []cid.Cid) {
	for root := range s.roots[doc] {
		scope := access.AttachmentScope(root)
		l := s.listings[scope]
		l.docs = slices.DeleteFunc(l.docs, func(d commit.ID) bool { return d == doc })
		if len(l.docs) == 0 {
			delete(s.listings, scope)
		}
		roots = append(roots, root)
	}
	delete(s.roots, doc)
	delete(s.pending, doc)
	return roots
}

// Lists reports whether a document lists the attachment whose blocks have this label.
func (s *Set) Lists(scope access.Scope) bool { return s.rootOf(scope).Defined() }

func (s *Set) isListed(root cid.Cid) bool { return s.Lists(access.AttachmentScope(root)) }

// rootOf returns the listed root of a label, or cid.Undef.
func (s *Set) rootOf(scope access.Scope) cid.Cid {
	s.Load()
	s.mu.RLock()
	defer s.mu.RUnlock()
	if l := s.listings[scope]; l != nil {
		return l.root
	}
	return cid.Undef
}

// docsOf returns the documents that list a root.
func (s *Set) docsOf(root cid.Cid) (docs []*replica.Doc) {
	var ids []commit.ID
	s.Load()
	s.mu.RLock()
	if l := s.listings[access.AttachmentScope(root)]; l != nil && s.docs != nil {
		ids = slices.Clone(l.docs)
	}
	s.mu.RUnlock()
	for _, id := range ids {
		if d, err := s.docs.Lookup(id); err == nil {
			docs = append(docs, d)
		}
	}
	return docs
}

// wakeSessions has running sessions look for members to greet. mu is held.
func (s *Set) wakeSessions() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// nextChange returns a channel that the next wakeSessions closes.
func (s *Set) nextChange() <-chan struct{} {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.changed
}

// spawn runs f in the background, unless the node is closed. Its context ends with ctx, or at Close.
func (s *Set) spawn(ctx context.Context, f func(context.Context)) {
	go func() {
		if ctx, call, err := s.o.Life.Admit(ctx); err == nil {
			defer call.End(nil)
			f(ctx)
		}
	}()
}
