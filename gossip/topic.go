package gossip

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

const (
	// validationTimeout is how long a Validator may take.
	validationTimeout = 5 * time.Second
	// validationsRunning is how many messages of one topic are validated at once;
	// further ones are dropped.
	validationsRunning = 64
)

// Message is one message of a topic. Each Validator and Subscription gets its own copy of Data.
type Message struct {
	From peer.ID // the author and signer
	Via  peer.ID // the forwarding peer, possibly From
	Data []byte
}

// Verdict is a Validator's result.
type Verdict int

const (
	// Accept delivers and forwards the message.
	Accept Verdict = iota
	// Reject drops it. After three within an hour, the forwarding peer is ignored in this topic for an hour. Its other
	// topics and protocols are not affected.
	Reject
	// Ignore drops it without penalty: it may be valid but is stale or cannot be checked.
	Ignore
)

// Validator checks a topic's messages, including this peer's own, before they are delivered or
// forwarded. It is called concurrently.
type Validator func(ctx context.Context, m Message) Verdict

// TopicError explains why a topic cannot be used.
type TopicError struct {
	Name string
	What string
}

func (e *TopicError) Error() string { return fmt.Sprintf("topic %q: %s", e.Name, e.What) }

// SizeError means that a message exceeds DataSizeMax. A plain topic returns a TopicError instead.
type SizeError struct {
	Size int // bytes
}

func (e *SizeError) Error() string {
	return fmt.Sprintf("message of %d bytes exceeds the limit of %d", e.Size, DataSizeMax)
}

// Topic is a joined topic.
type Topic struct {
	gossip   *Gossip
	name     string
	wire     string // the name that peers know
	validate Validator
	calls    lifetime.Lifetime // closed with ErrClosed

	// The following are guarded by gossip.life.
	subs   map[*Subscription]struct{}
	closed bool
	inner  *pubsub.Topic             // nil until gossip runs
	events *pubsub.TopicEventHandler // nil until the first call of Arrival
}

// Join joins a topic, and fails if it is already joined. A nil validator accepts every signed
// message within the size limit. Call Subscribe to receive.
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
	switch {
	case g.stopped():
		return nil, fmt.Errorf("join topic %q: %w", name, ErrStopped)
	case g.topics[wire] != nil:
		return nil, &TopicError{name, "already joined"}
	case countSameKind(g.topics, wire) == TopicsMax:
		return nil, &TopicError{name, fmt.Sprintf("the limit of %d topics is reached; close one first", TopicsMax)}
	}
	t := &Topic{gossip: g, name: name, wire: wire, validate: validate, subs: make(map[*Subscription]struct{})}
	if g.spawn != nil {
		if err := t.attach(); err != nil {
			return nil, fmt.Errorf("join topic %q: %w", name, stopped(err))
		}
	}
	g.topics[wire] = t
	return t, nil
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

func (t *Topic) usable() bool { return t != nil && t.gossip != nil }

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
func (t *Topic) attach() error {
	g := t.gossip
	if err := g.startPubSub(); err != nil {
		return err
	}
	err := g.pubsub.RegisterTopicValidator(t.wire, t.validateMessage,
		pubsub.WithValidatorTimeout(validationTimeout),
		pubsub.WithValidatorInline(isPlain(t.wire)), // it is instant, and must not take the others' slots
		pubsub.WithValidatorConcurrency(validationsRunning))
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
	g.discoverer.enter(t.wire)
	return nil
}

// validateMessage is pubsub's validator. It checks the size first, which is cheap, and then asks the application.
// pubsub has already verified the signature. Its ValidationReject penalises the sender in all topics, which is fair
// only for a limit that all peers share.
func (t *Topic) validateMessage(ctx context.Context, _ peer.ID, m *pubsub.Message) pubsub.ValidationResult {
	if len(m.Data) > DataSizeMax && !isPlain(t.wire) {
		return pubsub.ValidationReject
	}
	if own, ok := m.ValidatorData.(pubsub.ValidationResult); ok {
		return own // see Publish
	}

	verdict := t.verdict(ctx, m.GetFrom(), m.ReceivedFrom, m.Data)
	if verdict == pubsub.ValidationReject {
		t.gossip.shutouts.add(sender{t.wire, m.ReceivedFrom})
		return pubsub.ValidationIgnore
	}
	return verdict
}

// verdict asks the topic's Validator.
func (t *Topic) verdict(ctx context.Context, from, via peer.ID, data []byte) pubsub.ValidationResult {
	if t.validate == nil {
		return pubsub.ValidationAccept
	}
	switch t.validate(ctx, Message{From: from, Via: via, Data: bytes.Clone(data)}) {
	case Accept:
		return pubsub.ValidationAccept
	case Reject:
		return pubsub.ValidationReject
	default:
		return pubsub.ValidationIgnore
	}
}

// Publish signs a copy of data and sends it to the topic, including local subscriptions.
// Success does not mean that any peer received it. Publish waits for Run, and for up to two
// seconds if the topic has no known peers while peers are connecting.
func (t *Topic) Publish(ctx context.Context, data []byte) error {
	switch plain := t.usable() && isPlain(t.wire); {
	case plain && len(data) > PlainSizeMax:
		return &TopicError{t.name, fmt.Sprintf("a message has at most %d bytes", PlainSizeMax)}
	case !plain && len(data) > DataSizeMax:
		return &SizeError{len(data)}
	}
	if !t.usable() {
		return fmt.Errorf("publish: %w", lifetime.ErrZero)
	}
	// pubsub sends later, and peers ban the author of bytes that changed after they were signed.
	if err := t.publish(ctx, bytes.Clone(data)); err != nil {
		return fmt.Errorf("publish to topic %q: %w", t.name, err)
	}
	return nil
}

func (t *Topic) publish(ctx context.Context, data []byte) error {
	ctx, end, err := t.begin(ctx)
	if err != nil {
		return err
	}
	defer end()

	t.gossip.life.Lock()
	inner, started, out := t.inner, t.gossip.pubsubStarted, t.gossip.batcher
	t.gossip.life.Unlock()
	if inner == nil {
		return ErrClosed // before gossip ran
	}
	t.awaitMember(ctx, inner, started)

	// The Validator runs here and not inside pubsub, where it would ignore ctx and hold a lock
	// that Close needs.
	limited, cancel := context.WithTimeout(ctx, validationTimeout)
	defer cancel()
	self := t.gossip.host.ID()
	verdict := t.verdict(limited, self, self, data)
	if err := t.ended(ctx); err != nil {
		return err
	}

	var batch pubsub.MessageBatch
	err = inner.AddToBatch(ctx, &batch, data, pubsub.WithValidatorData(verdict))
	if err == nil {
		err = out.send(ctx, &batch, t.gossip.flood)
	}
	switch {
	case err == nil:
		return nil
	case errors.As(err, new(pubsub.ValidationError)):
		return ErrRejected
	}
	return cmp.Or(t.ended(ctx), stopped(err))
}

// Peers returns the connected peers known to be in the topic.
func (t *Topic) Peers() []peer.ID {
	if !t.usable() {
		return nil
	}
	t.gossip.life.Lock()
	defer t.gossip.life.Unlock()
	if t.inner == nil || t.closed || t.gossip.stopped() {
		return nil
	}
	return t.inner.ListPeers()
}

// Arrival waits for a connected peer to join the topic; current members come first. Only one
// goroutine may call it at a time. Its errors are ErrClosed, ErrStopped and the context's.
func (t *Topic) Arrival(ctx context.Context) (peer.ID, error) {
	if !t.usable() {
		return "", fmt.Errorf("watch topic: %w", lifetime.ErrZero)
	}
	ctx, end, err := t.begin(ctx)
	if err != nil {
		return "", fmt.Errorf("watch topic %q: %w", t.name, err)
	}
	defer end()
	events, err := t.watch()
	if err != nil {
		return "", fmt.Errorf("watch topic %q: %w", t.name, stopped(err))
	}
	for {
		e, err := events.NextPeerEvent(ctx)
		if err != nil {
			return "", cmp.Or(t.ended(ctx), err)
		}
		if e.Type == pubsub.PeerJoin {
			return e.Peer, nil
		}
	}
}

func (t *Topic) watch() (*pubsub.TopicEventHandler, error) {
	t.gossip.life.Lock()
	defer t.gossip.life.Unlock()
	if t.closed {
		return nil, ErrClosed
	}
	if t.events == nil {
		var err error
		if t.events, err = t.inner.EventHandler(); err != nil {
			return nil, err
		}
	}
	return t.events, nil
}

// Close leaves the topic and closes its subscriptions. Running calls fail with ErrClosed; a second
// Close does nothing.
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
	delete(g.topics, t.wire)
	for s := range t.subs {
		s.detach()
	}
	if t.events != nil {
		t.events.Cancel()
	}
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
