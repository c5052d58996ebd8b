package replica

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/compaction"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/netswitch"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/recoverylist"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/spaces"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/topicsync"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// intervalDefault is the average time between two rounds of anti-entropy.
const intervalDefault = 30 * time.Second

// Verdict is the result of validating a message.
type Verdict = topicsync.Verdict

// The verdicts.
const (
	Accept = topicsync.Accept // forward it
	Reject = topicsync.Reject // drop it and penalize the forwarding peer
	Ignore = topicsync.Ignore // drop it
)

// Message is the Data that a topic has received. From is its publisher, and Via the forwarding peer.
type Message = topicsync.Message

// Broadcaster provides pubsub topics.
type Broadcaster interface {
	// Join joins a topic. judge validates each message before delivery.
	Join(name string, judge func(context.Context, Message) Verdict) (Topic, error)
}

// Topic carries one document's announcements.
type Topic interface {
	Publish(ctx context.Context, data []byte) error
	// Next waits for a message. An error is final.
	Next(ctx context.Context) (Message, error)
	// Arrival waits for a peer to join the topic. Current peers come first.
	Arrival(ctx context.Context) (peer.ID, error)
	Peers() []peer.ID
	Close() error
}

// Run syncs the documents with peers until ctx ends, and waits for its goroutines. It takes up
// to a second to announce the last edits, so Topics and Host must outlive it. After Close it
// returns [ErrClosed]. Only one Run may be active.
func (r *Replica) Run(ctx context.Context) error {
	bound, admitted, err := r.calls.Admit(ctx)
	if err != nil {
		return err
	}
	defer admitted.End(nil)
	if !r.station.SetRunning(true) {
		return errors.New("run documents: Run is already running")
	}
	defer r.station.SetRunning(false)
	var tidying sync.WaitGroup
	defer tidying.Wait()
	tidying.Go(func() { r.housekeepingLoop(bound) })
	if r.o.AutoCompact {
		tidying.Go(func() { compaction.Run(bound, r.o.compaction(), &r.station.Switch, compactable{&r.private}) })
	}
	if r.o.Host != nil {
		r.run(bound)
	}
	<-bound.Done()
	if ctx.Err() == nil {
		return ErrClosed
	}
	return nil
}

func (r *Replica) run(ctx context.Context) {
	// Two groups of goroutines end in turn. The background ends with ctx. The lingering ones last longer, so that peers
	// can still fetch the last edits while those are announced.
	endLingering := r.station.OpenLingering(context.WithoutCancel(ctx))

	r.mu.Lock()
	endBackground := r.station.OpenBackground(ctx) // under mu, or a new document could be started twice
	for _, d := range r.public.byTopic {
		d.start()
	}
	r.mu.Unlock()

	r.o.Host.SetStreamHandler(wire.HelloProtocol, r.handleStream)
	r.o.Host.SetStreamHandler(wire.Protocol, r.handleStream)
	r.o.Host.SetStreamHandler(wire.PrivateProtocol, r.handleStream)
	r.o.Host.SetStreamHandler(spaces.FarewellProtocol, r.handleStream)
	stopRecovery := recoverylist.Serve(ctx, r.o.Host, r.calls, view[recoverylist.Doc]{r}.List)
	listening := make(chan struct{})
	r.station.Background(func(ctx context.Context) { r.keeperServer.Run(ctx, listening) })
	<-listening // a member takes a missing protocol for a refusal
	if r.o.OnServing != nil {
		r.o.OnServing()
	}

	r.station.Background(r.mesh.Run)
	r.station.Background(func(ctx context.Context) {
		r.private.resumeLoaded(ctx)
		r.mesh.ReadUnread(ctx)
	})
	r.station.Background(r.links.Run)
	r.station.Background(r.spaces.Run)
	r.station.Background(r.askAfterRestore)
	r.station.Background(r.keeperClient.Run)

	// Shut down: end the documents' goroutines, then accept no more requests, and last end those in progress.
	<-ctx.Done()
	stopRecovery()
	endBackground()

	r.o.Host.RemoveStreamHandler(spaces.FarewellProtocol)
	r.o.Host.RemoveStreamHandler(wire.PrivateProtocol)
	r.o.Host.RemoveStreamHandler(wire.Protocol)
	r.o.Host.RemoveStreamHandler(wire.HelloProtocol)
	endLingering()
	r.mesh.Reset()
}

// SetOnline stops or resumes the sync of all documents. A replica begins online, and the setting is not stored.
//
// While it is offline no commit, attachment, presence or request is sent or accepted, and transfers are aborted. Edits
// work locally. Calls that need the network, such as Join and Sync, fail at once with [ErrOffline]; [Doc.WaitDelivered] waits.
// The host keeps its connections and other protocols, so the documents sync within about a second of going online.
func (r *Replica) SetOnline(online bool) { r.setOffline(netswitch.Chosen, !online) }

// SetPaused keeps the replica offline while its host is off the network, without changing the setting of SetOnline. A
// node calls it when it pauses and resumes.
func (r *Replica) SetPaused(paused bool) { r.setOffline(netswitch.Paused, paused) }

func (r *Replica) setOffline(cause netswitch.Cause, holds bool) {
	if r.alive() != nil || !r.station.Switch.Set(cause, holds) {
		return
	}
	r.mesh.Restart()
	r.set.NoteChanged()
	if f := r.onOnline.Load(); f != nil && *f != nil {
		(*f)()
	}
	if !holds {
		r.links.Wake()
		r.spaces.Wake()
		r.keeperClient.HurryAll()
	}
}

// OnOnline registers f to be called after SetOnline or SetPaused has changed the state. It replaces an earlier function; nil removes
// that. A node uses it to stop and resume attachments.
func (r *Replica) OnOnline(f func()) { r.onOnline.Store(&f) }

// Online reports whether the replica has a host, and neither SetOnline nor SetPaused has stopped its sync.
func (r *Replica) Online() bool {
	return r.station.Online()
}

// idleTime is the shortest time that an unused private document stays loaded; the longest is twice that. Loading it
// again from its snapshot takes milliseconds.
const idleTime = time.Minute

// housekeepingLoop evicts idle private documents, saves the catalog and prunes the books of members, until ctx ends.
func (r *Replica) housekeepingLoop(ctx context.Context) {
	var strangers map[commit.Author]bool
	var uses stored.Uses
	for backoff.Sleep(ctx, idleTime) {
		uses = r.set.EvictIdle(ctx, uses)
		r.mesh.SaveCatalog(ctx)
		r.mu.Lock()
		docs := len(r.private.byTopic)
		r.mu.Unlock()
		if r.mesh.Len() < docs { // the members of some are unknown
			strangers = nil
		} else {
			strangers = r.addresses.Prune(ctx, r.mesh.Knows, strangers)
			r.station.Contacts.Prune(func(id commit.ID) bool { return r.byID(id) != nil })
		}
		r.station.Contacts.SaveIfDue(ctx)
	}
}
