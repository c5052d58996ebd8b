package gossip

import (
	"bytes"
	"context"
	"fmt"
	"runtime/debug"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"
)

const (
	// validationTimeout is how long a Validator may take, and how long a message may wait for its turn.
	validationTimeout = 5 * time.Second
	// validationsRunning is how many messages of one topic are validated at once. Up to BufferSize of them wait.
	validationsRunning = 64
	// validationCost is the size charged for a waiting message besides its data, in bytes: about its goroutine.
	validationCost = 4 << 10
	// validationsMax is pubsub's limit for a topic. It is out of reach, since pubsub tells no subscriber what it drops.
	validationsMax = 8 * BufferSize / validationCost
)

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
// forwarded. It is called concurrently. A panic is logged, and counts as Ignore.
type Validator func(ctx context.Context, m Message) Verdict

// validateMessage is pubsub's validator. It checks the size first, which is cheap, and then asks the application.
// pubsub has already verified the signature. Its ValidationReject penalises the sender in all topics, which is fair
// only for a limit that all peers share.
func (t *topic) validateMessage(ctx context.Context, _ peer.ID, m *pubsub.Message) pubsub.ValidationResult {
	if len(m.Data) > DataSizeMax && !isPlain(t.wire) {
		return pubsub.ValidationReject
	}
	if t.validate == nil || m.ReceivedFrom == t.gossip.host.ID() { // Publish has asked already
		return pubsub.ValidationAccept
	}
	if !t.awaitValidator(ctx, len(m.Data)) {
		t.unvalidated.Add(1)
		t.gossip.tracer.undelivered.Add(1)
		return pubsub.ValidationIgnore
	}
	defer func() { <-t.validating }()

	switch verdict, _ := t.verdict(ctx, m.GetFrom(), m.ReceivedFrom, m.Data); verdict {
	case Accept:
		return pubsub.ValidationAccept
	case Reject:
		t.gossip.shutouts.add(sender{t.wire, m.ReceivedFrom})
	}
	return pubsub.ValidationIgnore
}

// awaitValidator takes a slot of t.validating for a message, unless the Validator is too far behind.
func (t *topic) awaitValidator(ctx context.Context, size int) bool {
	cost := int64(size + validationCost)
	defer t.waitingSize.Add(-cost)
	if t.waitingSize.Add(cost) > BufferSize {
		return false
	}
	select {
	case t.validating <- struct{}{}:
		return true
	case <-time.After(validationTimeout):
	case <-ctx.Done():
	}
	return false
}

// verdict asks the topic's Validator. The error describes its panic.
func (t *topic) verdict(ctx context.Context, from, via peer.ID, data []byte) (verdict Verdict, err error) {
	if t.validate == nil {
		return Accept, nil
	}
	ctx, cancel := context.WithTimeout(ctx, validationTimeout)
	defer cancel()
	defer func() {
		if cause := recover(); cause != nil {
			verdict, err = Ignore, fmt.Errorf("%w: it panicked: %v", ErrRejected, cause)
			t.panics.Do(func() {
				t.gossip.o.Logger.Error("a topic's validator panicked", "topic", t.name, "from", from, "panic", cause, "stack", string(debug.Stack()))
			})
		}
	}()
	return t.validate(ctx, Message{From: from, Via: via, Data: bytes.Clone(data)}), nil
}
