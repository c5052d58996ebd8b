// Package topicsync keeps a public document in sync with its other replicas, through one pubsub topic.
//
// A node announces its new heads on the topic, encrypted under the document's ID and with small commits inline.
// Members check signatures and roles before they forward an announcement. A node pulls from a peer when an
// announcement names unknown commits, when the peer joins the topic, and periodically (anti-entropy). This package
// decides when and from which peer; package carrier performs the pull: see package syncer.
//
// Start at [Doc.Run] in this file, which starts one goroutine for each job:
//
//	announce.go  publishing, validating and applying announcements
//	pull.go      the queue of pulls, and anti-entropy
//	proof.go     the proof that a peer knows the document's ID
//	probe.go     finding dead connections in a small topic
//
// Invariant: any commit's ID leads to the document's ID, which grants read access. So commits are named only to peers
// that have proven that they know the document's ID, or have a role.
package topicsync

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/carrier"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/held"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/netswitch"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/proven"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/syncer"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// Options connect a document to the network. They are required unless noted.
type Options struct {
	Host   host.Host // nil if Run is never called
	Switch *netswitch.Switch
	// Join joins a topic, whose messages pass through validate. Nil disables announcements.
	Join func(name string, validate func(context.Context, Message) Verdict) (Topic, error)
	// Hello sends a request of wire.HelloProtocol. It returns the rest of an answer with the status OK, which the caller
	// must release.
	Hello func(ctx context.Context, to peer.ID, request []byte) (*stream.Stream, error)
	// Introducer is nil if the program itself connects the members.
	Introducer Introducer
	Interval   time.Duration // between two rounds of anti-entropy, on average
	OnFault    fault.Func
	Counts     *syncer.Counts
	Logger     *slog.Logger
}

// Doc syncs one document. It is safe for concurrent use.
type Doc struct {
	o        Options
	id       commit.ID
	stored   *stored.Doc
	carrier  *carrier.Doc
	gone     <-chan struct{}
	ticket   *held.Ticket
	proven   *proven.Set
	verified verified

	news     chan struct{} // a token when there is something to announce
	pulls    chan pullTask // the queue of pulls
	probes   chan struct{} // a token after each announcement
	arrivals chan peer.ID  // peers that have joined the topic, for probeLoop
	missed   atomic.Bool   // a member has missed an announcement

	// fresh holds this node's commits for the next announcement; nil if they are too many. The local document's lock
	// guards it.
	fresh []block.Block
}

// New returns the sync of a document, and starts nothing. Run also redeems the ticket, while it is online.
func New(o Options, c *carrier.Doc, ticket *held.Ticket) *Doc {
	doc := c.Stored()
	return &Doc{
		o: o, id: doc.ID(), stored: doc, carrier: c, gone: doc.Gone(), proven: c.Proven(), ticket: ticket,
		news:     make(chan struct{}, 1),
		pulls:    make(chan pullTask, queuedPullsMax),
		probes:   make(chan struct{}, 1),
		arrivals: make(chan peer.ID, syncer.FewMembers),
	}
}

// Run syncs the document whenever the replica is online, until ctx ends or the document is forgotten.
func (d *Doc) Run(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() {
		select {
		case <-d.gone:
			cancel()
		case <-ctx.Done():
		}
	})
	d.o.Switch.WhileOnline(ctx, d.runOnline)
}

// runOnline joins the topic, and runs the document's loops until ctx ends.
func (d *Doc) runOnline(ctx context.Context) {
	var topic Topic = noTopic{}
	if d.o.Join != nil {
		t, err := d.o.Join(Name(d.id), d.validate)
		if err != nil {
			d.o.Logger.Error("join topic of document", "doc", d.id, "err", err)
		} else {
			topic = t
		}
	}
	var tasks sync.WaitGroup
	tasks.Go(func() { d.announceLoop(ctx, topic) })
	tasks.Go(func() { d.receiveLoop(ctx, topic) })
	tasks.Go(func() { d.arrivalLoop(ctx, topic) })
	tasks.Go(func() { d.ticket.Run(ctx) })
	tasks.Go(func() { d.probeLoop(ctx, topic) })
	d.pullLoop(ctx, topic)
	tasks.Wait()
	if err := topic.Close(); err != nil {
		d.o.Logger.Info("leave topic of document", "doc", d.id, "err", err)
	}
}

func (d *Doc) online() bool {
	online, _ := d.o.Switch.State()
	return online
}

// read returns the result of f for the local document.
func read[T any](ctx context.Context, d *Doc, f func(*crdt.Doc) T) (v T, err error) {
	err = d.stored.Read(ctx, func(core *crdt.Doc, _ store.Tip) { v = f(core) })
	return v, err
}
