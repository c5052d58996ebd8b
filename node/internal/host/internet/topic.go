package internet

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/gossip"
)

// topic is a document's topic in both gossips. It implements replica.Topic.
type topic struct {
	docs     *Documents
	name     string
	judge    func(context.Context, replica.Message) replica.Verdict
	messages chan replica.Message
	arrivals chan peer.ID
	own      *joinedTopic
	public   atomic.Pointer[joinedTopic] // nil unless it is an internet document
}

// joinedTopic is the topic in one gossip.
type joinedTopic struct {
	topic   *gossip.Topic // not embedded, or each user of a node would compile all its methods again
	ended   chan struct{} // closed when no more messages come
	err     error         // the reason; set before ended is closed
	stop    context.CancelFunc
	reading sync.WaitGroup
}

// join joins the topic in a gossip, and passes on its messages and arrivals.
func (t *topic) join(g *gossip.Gossip) (*joinedTopic, error) {
	joined, err := g.Join(t.name, func(ctx context.Context, m gossip.Message) gossip.Verdict {
		verdict := t.judge(ctx, messageOf(m))
		if verdict == replica.Reject {
			return gossip.Ignore // it goes no further, and the document has reported the fault
		}
		return gossip.Verdict(verdict)
	})
	if err != nil {
		return nil, err
	}
	sub, err := joined.Subscribe()
	if err != nil {
		return nil, errors.Join(err, joined.Close())
	}
	next := func(ctx context.Context) (replica.Message, error) {
		m, err := sub.Next(ctx)
		return messageOf(m), err
	}
	ctx, stop := context.WithCancel(context.Background())
	h := &joinedTopic{topic: joined, ended: make(chan struct{}), stop: stop}
	h.reading.Go(func() { h.err = pump(ctx, next, t.messages); close(h.ended) })
	h.reading.Go(func() { _ = pump(ctx, joined.Arrival, t.arrivals) }) // it ends with the messages
	return h, nil
}

func messageOf(m gossip.Message) replica.Message {
	return replica.Message{From: m.From, Via: m.Via, Data: m.Data}
}

func pump[T any](ctx context.Context, next func(context.Context) (T, error), to chan<- T) error {
	for {
		v, err := next(ctx)
		if err != nil {
			return err
		}
		select {
		case to <- v:
		case <-ctx.Done():
			return gossip.ErrClosed
		}
	}
}

func (h *joinedTopic) close() error {
	h.stop()
	h.reading.Wait()
	return h.topic.Close()
}

func receive[T any](ctx context.Context, from <-chan T, own *joinedTopic) (v T, err error) {
	select {
	case v = <-from:
	case <-own.ended:
		err = own.err
	case <-ctx.Done():
		err = ctx.Err()
	}
	return v, err
}

// Next implements replica.Topic.
func (t *topic) Next(ctx context.Context) (replica.Message, error) {
	return receive(ctx, t.messages, t.own)
}

// Arrival implements replica.Topic.
func (t *topic) Arrival(ctx context.Context) (peer.ID, error) { return receive(ctx, t.arrivals, t.own) }

// Publish implements replica.Topic. It waits for no search, since a member that is found later pulls what it lacks.
// But each gossip may wait for a peer that has just connected, so the two publish concurrently.
func (t *topic) Publish(ctx context.Context, data []byte) error {
	public := t.public.Load()
	if public == nil {
		return t.own.topic.Post(ctx, data)
	}
	published := make(chan error, 1)
	go func() { published <- public.topic.Post(ctx, data) }()
	return errors.Join(t.own.topic.Post(ctx, data), <-published)
}

// Peers implements replica.Topic.
func (t *topic) Peers() []peer.ID {
	peers := t.own.topic.Peers()
	if public := t.public.Load(); public != nil {
		peers = slices.Concat(peers, public.topic.Peers())
		slices.Sort(peers)
	}
	return slices.Compact(peers)
}

// Close implements replica.Topic.
func (t *topic) Close() error { return t.docs.leave(t) }
