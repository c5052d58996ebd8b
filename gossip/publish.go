package gossip

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"

	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// backlogsMax is how many topics hold messages of Post. Each stays joined, and must leave room for other topics.
const backlogsMax = TopicsMax / 8

// SizeError means that a message exceeds DataSizeMax. A plain topic returns a TopicError instead.
type SizeError struct {
	Size int // bytes
}

func (e *SizeError) Error() string {
	return fmt.Sprintf("message of %d bytes exceeds the limit of %d", e.Size, DataSizeMax)
}

// Publish signs a copy of data and sends it to the topic, including local subscriptions. Success does not mean that
// any peer received it: Peers tells whether there is one.
//
// Publish waits for Run. In a topic that was just joined and has no known peer, it also waits while the Finder
// searches for one: until five seconds after the join, or ten if the search is slow. A burst slows down to the rate of
// the topic's fastest peer.
func (t *Topic) Publish(ctx context.Context, data []byte) error {
	return t.publish(ctx, data, func(ctx context.Context, data []byte) error {
		notify.Wait(ctx, t.searchOnce())
		t.await(ctx, time.Now().Add(writeTime), t.hasRoom)
		return t.send(ctx, data)
	})
}

// Post is Publish for callers that cannot wait for the search or a slow peer. If the topic has no subscriber, not even
// a local one, up to BufferSize of its messages are held, and sent in order when the search ends. They are lost if
// gossip stops, or a topic of Join is closed, before that.
func (t *Topic) Post(ctx context.Context, data []byte) error {
	return t.publish(ctx, data, func(ctx context.Context, data []byte) error {
		held, full := t.hold(data)
		if held {
			return nil
		}
		if full {
			notify.Wait(ctx, t.searchOnce())
		}
		t.sendBacklog(ctx)
		return t.send(ctx, data)
	})
}

// publish checks a message, and passes a copy to send.
func (t *Topic) publish(ctx context.Context, data []byte, send func(context.Context, []byte) error) (err error) {
	switch plain := t.usable() && isPlain(t.wire); {
	case plain && len(data) > PlainSizeMax:
		return &TopicError{t.name, fmt.Sprintf("a message has at most %d bytes", PlainSizeMax)}
	case !plain && len(data) > DataSizeMax:
		return &SizeError{len(data)}
	case !t.usable():
		return fmt.Errorf("publish: %w", lifetime.ErrZero)
	}
	defer func() {
		if err != nil {
			err = fmt.Errorf("publish to topic %q: %w", t.name, err)
		}
	}()
	data = bytes.Clone(data) // pubsub sends later, and peers ban the author of bytes that changed after they were signed
	ctx, end, err := t.begin(ctx)
	if err != nil {
		return err
	}
	defer end()

	// The Validator runs here and not inside pubsub, where it would ignore ctx and hold a lock that Close needs.
	self := t.gossip.host.ID()
	verdict, panicked := t.verdict(ctx, self, self, data)
	if err := t.ended(ctx); err != nil {
		return err
	}
	if verdict != Accept {
		t.gossip.tracer.rejected.Add(1)
		return cmp.Or(panicked, ErrRejected)
	}
	if err := send(ctx, data); err != nil {
		return cmp.Or(t.ended(ctx), stopped(err))
	}
	return nil
}

// send signs a message that the Validator has accepted, and hands it to pubsub.
func (t *topic) send(ctx context.Context, data []byte) error {
	g := t.gossip
	if !t.hasPeer() {
		t.await(ctx, g.helloDeadline(g.pubsubStarted), t.hasPeer)
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	var batch pubsub.MessageBatch
	if err := t.inner.AddToBatch(ctx, &batch, data); err != nil {
		return err
	}
	return g.batcher.send(ctx, &batch, g.flood)
}

// hold adds a message to the backlog if it would reach no subscriber before the search has ended.
func (t *topic) hold(data []byte) (held, full bool) {
	g := t.gossip
	g.life.Lock()
	defer g.life.Unlock()
	tooMany := g.backlogs[t] == nil && len(g.backlogs) == backlogsMax
	if tooMany || len(t.subs) > 0 || notify.Closed(t.searched) || !t.needsSearch() {
		return false, false
	}
	if t.backlogSize+len(data)+messageCost > BufferSize {
		return false, true
	}
	g.backlogs[t] = append(g.backlogs[t], data)
	t.backlogSize += len(data) + messageCost
	t.beginSearch()
	return true, false
}

// sendBacklog sends the held messages, or waits for the goroutine that is sending them. Their authors have returned,
// so only the end of gossip may interrupt it.
func (t *topic) sendBacklog(ctx context.Context) {
	select {
	case t.backlogTurn <- struct{}{}:
		defer func() { <-t.backlogTurn }()
	case <-ctx.Done():
		return
	}
	ctx, cancel := t.gossip.calls.Bind(context.WithoutCancel(ctx))
	defer cancel()

	t.gossip.life.Lock()
	backlog := t.gossip.backlogs[t]
	delete(t.gossip.backlogs, t)
	t.backlogSize = 0
	t.gossip.life.Unlock()
	for _, data := range backlog {
		if t.send(ctx, data) != nil {
			t.gossip.tracer.unsent.Add(1)
		}
	}
}
