package keeper

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/keep"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/lock"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// Copy is a keeper's copy of a document.
type Copy interface {
	Doc
	// Attachments returns the roots that the history lists, without loading it.
	Attachments(context.Context) ([]cid.Cid, error)
	// Stored reports whether all the commits are on disk.
	Stored(context.Context, []commit.ID) (bool, error)
	// PullProven pulls from a peer that has proven its membership, although the copy may not name it yet.
	PullProven(context.Context, peer.ID) error
	Forget(context.Context) error
	// ForgetSoon is Forget, but a workspace's document shares its erasure with those that follow, and does not wait for it.
	ForgetSoon(context.Context) error
}

// Workspaces knows what the indexes on this device say about a document with this first commit.
type Workspaces interface {
	// Sponsor returns the index of the workspace to which a document belongs, if the asker writes in that workspace.
	Sponsor(doc commit.ID, first block.Block, asker commit.Author) (index commit.ID, ok bool)
	// Discarded reports whether the managers of that workspace have told its keepers to drop the document.
	Discarded(doc commit.ID, first block.Block) bool
}

// Library holds the device's documents, kept or not.
type Library interface {
	Workspaces
	// Find returns a document, or nil. It also answers during a shutdown, when no document must count as gone.
	Find(commit.ID) Copy
	// List returns the private documents.
	List() []Copy
	// Ensure returns a document, and adds it with the history if there is none.
	Ensure(context.Context, commit.ID, store.History) (d Copy, created bool, err error)
}

// Server is a device as a keeper. It is safe for concurrent use. Its locks are taken in the order accounts, a
// document's, mu; so Charge, Measured, NoteAttachments and TendSoon may be called under a document's lock.
type Server struct {
	o        Options
	self     commit.Author
	docs     Library
	store    *store.Store // only read
	ledger   *keep.Ledger
	accounts lock.Mutex    // held while an account and its document are added or removed
	wake     chan struct{} // a token when Run has work
	refused  struct{ unserved, quota atomic.Uint64 }

	mu         sync.Mutex        // guards the following
	due        map[Copy]struct{} // kept documents that tend must look at
	unfinished map[Copy]struct{} // those with attachments to fetch or release
	backlogs   map[commit.ID]*backlog
	fetches    map[commit.Author]int // running, by owner
	requests   map[peer.ID]int       // being answered
	arrived    bool                  // a peer has connected since Run last looked
}

// OpenServer reads the accounts of the documents, whose logs are in logs.
func OpenServer(ctx context.Context, o Options, p keep.Policy, docs Library, logs *store.Store) (*Server, error) {
	ledger, err := keep.OpenLedger(ctx, o.Records, p)
	if err != nil {
		return nil, err
	}
	k := &Server{
		o: o, self: commit.AuthorOf(o.Key), docs: docs, store: logs, ledger: ledger,
		wake: make(chan struct{}, 1),
		due:  make(map[Copy]struct{}), unfinished: make(map[Copy]struct{}), backlogs: make(map[commit.ID]*backlog),
		fetches: make(map[commit.Author]int), requests: make(map[peer.ID]int),
	}
	for _, a := range ledger.Accounts() {
		k.measure(ctx, a.Doc)
	}
	return k, ctx.Err()
}

// Run answers members and tends kept documents until ctx ends. It closes listening once members can call.
func (k *Server) Run(ctx context.Context, listening chan<- struct{}) {
	h := k.o.Host
	var tasks sync.WaitGroup
	defer tasks.Wait()
	streams := make(chan network.Stream)
	accept := func(s network.Stream) {
		select {
		case streams <- s:
		case <-ctx.Done():
			_ = s.Reset() // it fails only if the stream has ended
		}
	}
	h.SetStreamHandler(keep.DelegatedProtocol, accept)
	defer h.RemoveStreamHandler(keep.DelegatedProtocol)
	h.SetStreamHandler(keep.Protocol, accept)
	defer h.RemoveStreamHandler(keep.Protocol)
	close(listening)
	defer onArrival(h, k.noteArrival)()
	tasks.Go(func() { k.tendAll(ctx, &tasks) })
	for s := range notify.Each(ctx, streams) {
		tasks.Go(func() { k.serve(ctx, s) })
	}
}

// tendAll does the background work. It never waits for a peer, but starts tasks that do.
func (k *Server) tendAll(ctx context.Context, tasks *sync.WaitGroup) {
	k.resume(ctx)
	tick := time.NewTicker(retryInterval)
	defer tick.Stop()
	for ticked := false; ; {
		for d := range k.takeDue(ticked) {
			if err := k.tend(ctx, d, tasks); err != nil && ctx.Err() == nil && !forgotten(d) {
				k.o.Logger.Warn("tend kept document", "doc", d.ID(), "err", err)
			}
		}
		select {
		case <-k.wake:
			ticked = false
		case <-tick.C:
			ticked = true
			k.Prune(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// takeDue returns the documents that have changed and, after a tick or a peer's arrival, those with incomplete
// attachments.
func (k *Server) takeDue(ticked bool) map[Copy]struct{} {
	k.mu.Lock()
	defer k.mu.Unlock()
	due := k.due
	if ticked || k.arrived {
		for d := range k.unfinished {
			due[d] = struct{}{}
			k.backlogOf(d).retry = time.Now()
		}
	}
	k.due, k.arrived = make(map[Copy]struct{}), false
	return due
}

// TendSoon schedules tend for a kept document.
func (k *Server) TendSoon(d Copy) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.due[d] = struct{}{}
	notify.Send(k.wake)
}

// noteArrival schedules a retry of the fetches that may have failed for lack of a connected peer.
func (k *Server) noteArrival(peer.ID) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.unfinished) > 0 {
		k.arrived = true
		notify.Send(k.wake)
	}
}

// resume finds the work that a restart or a restore has left.
func (k *Server) resume(ctx context.Context) {
	k.Prune(ctx)
	l := k.ledger
	for _, d := range k.docs.List() {
		if ctx.Err() != nil {
			return
		}
		if !l.Has(d.ID()) && len(l.Policy().Owners) > 0 {
			_ = d.Read(ctx, func(*crdt.Doc, store.Tip) {}) // loading it leads to TendSoon if it has the grant; damage is logged
		} else if l.Has(d.ID()) && k.o.Attachments != nil {
			if pending, err := k.reviewAttachments(ctx, d); err != nil || pending {
				k.TendSoon(d)
			}
		}
	}
}

// tend brings a kept document's account up to date, and starts the fetches that are due.
func (k *Server) tend(ctx context.Context, d Copy, tasks *sync.WaitGroup) error {
	k.mu.Lock()
	delete(k.unfinished, d)
	k.mu.Unlock()
	if forgotten(d) {
		return nil
	}
	devices, err := k.reviewAccount(ctx, d)
	a, kept := k.ledger.Account(d.ID())
	if err != nil || !kept || k.o.Attachments == nil {
		return err
	}
	if _, err := k.reviewAttachments(ctx, d); err != nil {
		return err
	}
	attended := slices.ContainsFunc(devices, func(m crdt.Device) bool { return redial.Connected(k.o.Host, roster.Peer(m.Card.Device)) })
	for ctx.Err() == nil {
		root, ok := k.claimFetch(d, a.Owner, attended)
		if !ok {
			break
		}
		if slices.ContainsFunc(k.lacking(ctx, d, root), isPending) {
			tasks.Go(func() {
				k.endFetch(ctx, d, a.Owner, root, k.fetch(ctx, d, root))
				k.noteProgress(d)
			})
		} else {
			k.endFetch(ctx, d, a.Owner, root, nil) // it is complete, or has no room
		}
	}
	return nil
}
