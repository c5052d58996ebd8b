package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"
	"unicode/utf8"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"golang.org/x/time/rate"

	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// lingerTime is how long a plain topic stays joined after its last Close, so that a series of short uses finds its
// peers once.
const lingerTime = time.Minute

// TopicError explains why a topic cannot be used.
type TopicError struct {
	Name string
	What string
}

func (e *TopicError) Error() string { return fmt.Sprintf("topic %q: %s", e.Name, e.What) }

// Topic is a joined topic.
type Topic struct {
	*topic
	calls    lifetime.Lifetime // closed with ErrClosed
	arrivals watcher           // of Arrival

	// The following are guarded by gossip.life.
	watchers map[*watcher]struct{}
	closed   bool
}

// topic is this peer's membership in a topic. That of a plain topic is shared by all who have joined it.
type topic struct {
	gossip *Gossip
	name   string
	wire   string // the name that peers know

	validate    Validator
	validating  chan struct{}  // a semaphore of validationsRunning slots
	waitingSize atomic.Int64   // of the messages that wait for a slot, in bytes
	unvalidated atomic.Uint64  // counts those that got none
	panics      rate.Sometimes // limits their log, since any peer can cause them

	searched    chan struct{} // closed when messages no longer wait for a first peer
	backlogTurn chan struct{} // holds a token while the backlog is sent

	// attach sets the following, before begin admits a call.
	inner    *pubsub.Topic
	attached time.Time

	// The following are guarded by gossip.life.
	users       int         // open Topics
	linger      *time.Timer // runs while there are none
	subs        map[*Subscription]struct{}
	searching   bool // beginSearch was called
	backlogSize int  // of its messages in gossip.backlogs, in bytes
}

// Join joins a topic of this network, and fails if it is already joined. It reaches the peers that Join the same
// name, and no plain topic. A nil validator accepts every signed message within the size limit. Call Messages or
// Subscribe to receive.
func (g *Gossip) Join(name string, validate Validator) (*Topic, error) {
	if !g.usable() {
		return nil, fmt.Errorf("join topic %q: %w", name, errNoGossip)
	}
	if err := checkName(name); err != nil {
		return nil, err
	}
	return g.join(name, g.prefix+name, validate)
}

func (g *Gossip) join(name, wire string, validate Validator) (*Topic, error) {
	g.life.Lock()
	defer g.life.Unlock()
	t := g.topics[wire]
	switch {
	case g.stopped():
		return nil, fmt.Errorf("join topic %q: %w", name, ErrStopped)
	case t != nil && !isPlain(wire):
		return nil, &TopicError{name, "already joined"}
	case t == nil && !g.makeRoom(wire):
		return nil, &TopicError{name, fmt.Sprintf("the limit of %d topics is reached; close one first", TopicsMax)}
	}
	if t == nil {
		t = &topic{gossip: g, name: name, wire: wire, subs: make(map[*Subscription]struct{}),
			validate: validate, validating: make(chan struct{}, validationsRunning), panics: rate.Sometimes{Interval: time.Minute},
			searched: make(chan struct{}), backlogTurn: make(chan struct{}, 1)}
		if g.spawn != nil {
			if err := t.attach(); err != nil {
				return nil, fmt.Errorf("join topic %q: %w", name, stopped(err))
			}
		}
		g.topics[wire] = t
	}
	t.users++
	t.stopLinger()
	return &Topic{topic: t, watchers: make(map[*watcher]struct{})}, nil
}

// makeRoom reports whether one more topic can be joined, and leaves the lingering ones if necessary. life is held.
func (g *Gossip) makeRoom(wire string) bool {
	if countSameKind(g.topics, wire) < TopicsMax {
		return true
	}
	for _, t := range g.topics {
		if t.users == 0 && g.backlogs[t] == nil {
			_ = t.leave() // it fails only with open subscriptions
		}
	}
	return countSameKind(g.topics, wire) < TopicsMax
}

func checkName(name string) error {
	switch {
	case name == "" || len(name) > TopicSizeMax:
		return &TopicError{name, fmt.Sprintf("the name must have 1 to %d bytes", TopicSizeMax)}
	case !utf8.ValidString(name):
		return &TopicError{name, "the name is not valid UTF-8"}
	}
	return nil
}

func (t *Topic) usable() bool { return t != nil && t.topic != nil }

// begin waits until gossip runs, and returns a context that also ends when the topic is closed or
// gossip stops.
func (t *Topic) begin(ctx context.Context) (_ context.Context, end func(), _ error) {
	ctx, endGossip := t.gossip.calls.Bind(ctx)
	ctx, endTopic := t.calls.Bind(ctx)
	end = func() { endTopic(); endGossip() }
	notify.Wait(ctx, t.gossip.started)
	if ctx.Err() != nil {
		defer end()
		return nil, nil, t.ended(ctx)
	}
	return ctx, end, nil
}

// ended returns why a context from begin has ended, and nil if it has not.
func (t *Topic) ended(ctx context.Context) error {
	return cmp.Or(t.gossip.calls.Err(), t.calls.Err(), ctx.Err())
}

func (g *Gossip) stopped() bool {
	return notify.Closed(g.ended)
}

// stopped translates pubsub's context errors to ErrStopped.
func stopped(err error) error {
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return ErrStopped
	}
	return err
}

// attach joins the topic in pubsub. Run has started, and gossip.life is held.
func (t *topic) attach() error {
	g := t.gossip
	if err := g.startPubSub(); err != nil {
		return err
	}
	err := g.pubsub.RegisterTopicValidator(t.wire, t.validateMessage,
		pubsub.WithValidatorInline(t.validate == nil), // it is instant
		pubsub.WithValidatorConcurrency(validationsMax))
	if err != nil {
		return err
	}
	if t.inner, err = g.pubsub.Join(t.wire); err != nil {
		return err
	}
	if !isPlain(t.wire) {
		if err := t.inner.SetScoreParams(topicScore()); err != nil {
			return err
		}
	}
	for s := range t.subs {
		if err := s.attach(); err != nil {
			return err
		}
	}
	t.attached = time.Now()
	g.discoverer.enter(t.wire)
	return nil
}

// Close leaves the topic and closes its subscriptions. Running calls fail with ErrClosed; a second
// Close does nothing. The other Topics of the same plain topic are not affected.
func (t *Topic) Close() error {
	if !t.usable() {
		return nil
	}
	t.calls.Close(ErrClosed)
	g := t.gossip
	g.life.Lock()
	defer g.life.Unlock()
	if t.closed {
		return nil
	}
	t.closed = true
	for s := range t.subs {
		if s.topic == t {
			s.detach()
		}
	}
	for w := range t.watchers {
		w.inner.Cancel()
	}

	t.users--
	switch {
	case t.users > 0:
	case isPlain(t.wire) && g.spawn != nil:
		t.startLinger()
	default:
		return t.leave()
	}
	return nil
}

// startLinger leaves the topic after lingerTime, unless it is joined again. gossip.life is held.
func (t *topic) startLinger() {
	t.linger = time.AfterFunc(lingerTime, func() {
		t.gossip.life.Lock()
		defer t.gossip.life.Unlock()
		if t.users == 0 && t.gossip.topics[t.wire] == t {
			_ = t.leave() // it fails only with open subscriptions
		}
	})
}

func (t *topic) stopLinger() {
	if t.linger != nil {
		t.linger.Stop()
	}
}

// leave ends the membership in a topic without users. gossip.life is held.
func (t *topic) leave() error {
	g := t.gossip
	t.stopLinger()
	delete(g.topics, t.wire)
	if t.inner == nil || g.stopped() {
		return nil
	}
	g.discoverer.leave(t.wire)
	err := errors.Join(g.pubsub.UnregisterTopicValidator(t.wire), t.inner.Close())
	if err != nil && !g.stopped() {
		return fmt.Errorf("leave topic %q: %w", t.name, err)
	}
	return nil
}
