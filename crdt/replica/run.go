package replica

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/limits"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/recoverylist"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/retry"
	"github.com/p2pnode/p2pnode/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

const (
	// intervalDefault is about how often a document is compared with a peer's.
	intervalDefault = 30 * time.Second
	// announceInterval is how long after an announcement the next one of a document waits, so
	// that it can tell more at once.
	announceInterval = 50 * time.Millisecond
	// callsMax is how many peers wait to be pulled from, for each document; others are
	// forgotten, until the next comparison.
	callsMax = 16
	// triesMax is how often.
	triesMax = 3
	// refusalsMax is how often a busy peer is asked again in the background. The pauses add up to
	// about intervalDefault, after which the next comparison takes over.
	refusalsMax = 20
)

// Verdict is the result of validating a message.
type Verdict int

// The verdicts.
const (
	Accept Verdict = iota // forward it
	Reject                // drop it and penalize the forwarding peer
	Ignore                // drop it
)

// Message is a message received on a topic.
type Message struct {
	From peer.ID // the publisher
	Via  peer.ID // the forwarding peer
	Data []byte
}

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

// call is a peer that may have what is missing.
type call struct {
	from     peer.ID
	heads    []commit.ID // which it should have; none if it may have any
	tries    int
	refusals int  // by a peer that was busy
	deferred bool // once, for the proof of a legacy peer
	quiet    bool // others in the topic hear of it themselves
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
	if !r.runs.CompareAndSwap(false, true) {
		return errors.New("run documents: Run is already running")
	}
	defer r.runs.Store(false)
	var tidying sync.WaitGroup
	defer tidying.Wait()
	tidying.Go(func() { r.tidying(bound) })
	if r.o.Host != nil {
		r.run(bound)
	}
	if <-bound.Done(); ctx.Err() == nil {
		return ErrClosed
	}
	return nil
}

func (r *Replica) run(ctx context.Context) {
	serving, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	var docs, serves sync.WaitGroup
	r.o.Host.SetStreamHandler(wire.HelloProtocol, r.handle)
	r.o.Host.SetStreamHandler(wire.Protocol, r.handle)
	r.o.Host.SetStreamHandler(wire.PrivateProtocol, r.handle)
	r.mu.Lock()
	r.start = func(f func(context.Context)) { docs.Go(func() { f(ctx) }) }
	r.answer = func(f func(context.Context)) { serves.Go(func() { f(serving) }) }
	for _, d := range r.topics {
		r.begin(d)
	}
	r.mu.Unlock()
	if r.o.OnServing != nil {
		r.o.OnServing()
	}
	docs.Go(func() { r.meeting(ctx) })
	docs.Go(func() { r.indexing(ctx) })
	docs.Go(func() { recoverylist.Serve(ctx, r.o.Host, r.calls, view[recoverylist.Doc]{r}.List) })
	docs.Go(func() { r.links.Run(ctx) })
	docs.Go(func() { r.keeper.Run(ctx) })
	docs.Go(func() { r.keepers.Run(ctx) })
	<-ctx.Done()
	r.mu.Lock()
	r.start = nil
	r.mu.Unlock()
	docs.Wait()
	r.o.Host.RemoveStreamHandler(wire.PrivateProtocol)
	r.o.Host.RemoveStreamHandler(wire.Protocol)
	r.o.Host.RemoveStreamHandler(wire.HelloProtocol)
	r.mu.Lock()
	r.answer = nil
	r.mu.Unlock()
	end()
	serves.Wait()
	r.partners.reset()
}

// background runs f in a goroutine that ends with Run. It reports false, and does nothing, unless Run runs with a host.
func (r *Replica) background(f func(context.Context)) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.start != nil {
		r.start(f)
	}
	return r.start != nil
}

// lingering is background for work that goes on while the last edits are flushed.
func (r *Replica) lingering(f func(context.Context)) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.answer != nil {
		r.answer(f)
	}
	return r.answer != nil
}

// begin has a document kept the same as everybody else's, if Run runs. mu is held.
func (r *Replica) begin(d *Doc) {
	if r.start != nil {
		d.running.Add(1)
		r.start(func(ctx context.Context) { defer d.running.Done(); d.run(ctx) })
	}
}

// run keeps one document the same as everybody else's, until ctx ends or it is forgotten.
func (d *Doc) run(ctx context.Context) {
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
	d.replica.online.WhileOnline(ctx, d.runOnline)
}

// runOnline keeps the document in its topic until ctx ends.
func (d *Doc) runOnline(ctx context.Context) {
	var topic Topic = nowhere{}
	if b := d.replica.o.Topics; b != nil {
		t, err := b.Join(d.topic(), d.judge)
		if err != nil {
			d.replica.log.Error("join topic of document", "doc", d.id, "err", err)
		} else {
			topic = t
		}
	}
	var tasks sync.WaitGroup
	tasks.Go(func() { d.announcing(ctx, topic) })
	tasks.Go(func() { d.hearing(ctx, topic) })
	tasks.Go(func() { d.hearingPlain(ctx) })
	tasks.Go(func() { d.nudging(ctx, topic) })
	tasks.Go(func() { d.greeting(ctx, topic) })
	tasks.Go(func() { d.redeeming(ctx) })
	tasks.Go(func() { d.probing(ctx, topic) })
	d.pulling(ctx, topic)
	tasks.Wait()
	if err := topic.Close(); err != nil {
		d.replica.log.Info("leave topic of document", "doc", d.id, "err", err)
	}
}

// nowhere is the topic of those who have none.
type nowhere struct{}

func (nowhere) Publish(context.Context, []byte) error { return nil }
func (nowhere) Next(ctx context.Context) (Message, error) {
	<-ctx.Done()
	return Message{}, ctx.Err()
}
func (nowhere) Arrival(ctx context.Context) (peer.ID, error) {
	<-ctx.Done()
	return "", ctx.Err()
}
func (nowhere) Peers() []peer.ID { return nil }
func (nowhere) Close() error     { return nil }

// greeting pulls from each peer that comes, and has the held ticket presented when its issuer does.
func (d *Doc) greeting(ctx context.Context, topic Topic) {
	for {
		p, err := topic.Arrival(ctx)
		if err != nil {
			return
		}
		d.call(call{from: p})
		d.noteArrival(p)
		if d.issuer.Load() == p {
			notify.Send(d.redeems)
		}
	}
}

// call has a peer pulled from.
func (d *Doc) call(c call) {
	if d.private {
		d.replica.queue(c.from, d, errand{heads: c.heads})
		return
	}
	select {
	case d.calls <- c:
	default:
	}
}

// pulling pulls from those who were called, and now and then from anybody.
func (d *Doc) pulling(ctx context.Context, topic Topic) {
	interval := d.replica.o.Interval
	timer := time.NewTimer(retry.Jitter(interval))
	defer timer.Stop()
	for {
		var c call
		select {
		case <-ctx.Done():
			return
		case c = <-d.calls:
		case <-timer.C:
			timer.Reset(retry.Jitter(interval))
			peers := topic.Peers()
			if len(peers) == 0 {
				continue
			}
			c.from = peers[rand.IntN(len(peers))]
		}
		d.answer(ctx, c)
	}
}

// answer pulls from a peer what is still missing.
func (d *Doc) answer(ctx context.Context, c call) {
	has, err := d.Has(ctx, c.heads...)
	if err != nil || len(c.heads) > 0 && has {
		return
	}
	if !c.deferred && d.awaitsProof(ctx, c.from) {
		c.deferred = true
		time.AfterFunc(limits.AgainDelay, func() { d.call(c) })
		return
	}
	applied, err := d.pull(ctx, c.from)
	if isBusy(err) && c.refusals < refusalsMax {
		pause := retry.Pause(c.refusals)
		c.refusals++
		time.AfterFunc(pause, func() { d.call(c) }) // other peers are pulled from meanwhile
		return
	}
	if err != nil && ctx.Err() == nil {
		d.replica.counts.Failed.Add(1)
		d.replica.log.Info("pull document", "doc", d.id, "peer", c.from, "err", err)
	}
	if applied > 0 && c.quiet {
		notify.Send(d.nudges)
	} else if applied > 0 {
		d.announceSoon()
	}
	if len(c.heads) == 0 || c.tries == triesMax {
		return
	}
	if has, err := d.Has(ctx, c.heads...); err == nil && !has {
		c.tries++
		time.AfterFunc(limits.AgainDelay, func() { d.call(c) })
	}
}

// SetOnline stops or resumes the sync of all documents. A replica begins online, and the setting is not stored.
//
// While it is offline no commit, attachment, presence or request is sent or accepted, and transfers are aborted. Edits
// work locally. Calls that need the network, such as Join and Sync, fail at once with [ErrOffline]; [Doc.WaitDelivered] waits.
// The host keeps its connections and other protocols, so the documents sync within about a second of going online.
func (r *Replica) SetOnline(online bool) {
	if r.alive() != nil || !r.online.Set(online) {
		return
	}
	r.partners.restart()
	r.sessions.Refresh()
	if f := r.onOnline.Load(); f != nil && *f != nil {
		(*f)()
	}
	if online {
		r.links.Wake()
		r.keepers.HurryAll()
	}
}

// OnOnline has f called after SetOnline has changed the state. It replaces an earlier function; nil removes that. A node
// uses it to stop and resume attachments.
func (r *Replica) OnOnline(f func()) { r.onOnline.Store(&f) }

// Online reports whether the replica has a host, and SetOnline has not stopped its sync.
func (r *Replica) Online() bool {
	online, _ := r.online.State()
	return online && r.o.Host != nil
}
