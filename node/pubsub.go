package node

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/gossip"
)

// These calls use a plain topic, one of Kubo's pubsub, for as long as they run: see [gossip.Gossip.JoinPlain]. They
// never reach a topic of [gossip.Gossip.Join], such as a document's.

// subscribersMax limits the running calls of Subscribe, each of which may hold gossip.BufferSize.
const subscribersMax = 256

// MessageSizeMax is the most bytes that PublishMessage takes.
const MessageSizeMax = gossip.PlainSizeMax

// ErrSubscribers means that the node has 256 subscriptions already.
var ErrSubscribers = errors.New("too many subscribers")

// TopicMessage is a message that its author has signed. Any peer can be an author.
type TopicMessage struct {
	From  peer.ID `json:"from"`
	Seqno uint64  `json:"seqno,string"` // with From, it identifies the message
	Data  []byte  `json:"data"`
	// Dropped counts the messages before this one that were lost because the subscriber was 4 MiB behind.
	Dropped uint64 `json:"dropped,omitempty"`
}

// subscribers lists the topic of each running call of Subscribe.
type subscribers struct {
	mu     sync.Mutex // guards topics
	topics []string
}

func (s *subscribers) add(topic string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.topics) == subscribersMax {
		return fmt.Errorf("%w: the limit is %d", ErrSubscribers, subscribersMax)
	}
	s.topics = append(s.topics, topic)
	return nil
}

func (s *subscribers) remove(topic string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.Index(s.topics, topic)
	s.topics = slices.Delete(s.topics, i, i+1)
}

func (s *subscribers) distinctTopics() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Compact(slices.Sorted(slices.Values(s.topics)))
}

// topicsCall is admitCall for a call that needs the network.
func topicsCall[T any](ctx context.Context, n *Node, what string, f func(context.Context) (T, error)) (T, error) {
	return admitCall(ctx, n, what, func(ctx context.Context) (none T, _ error) {
		if n.gossip == nil {
			return none, ErrOffline
		}
		return f(ctx)
	})
}

// withPlainTopic is topicsCall for a call that joins a plain topic while f runs.
func (n *Node) withPlainTopic(ctx context.Context, what, name string, f func(context.Context, *gossip.Topic) error) error {
	_, err := topicsCall(ctx, n, what, func(ctx context.Context) (any, error) {
		topic, err := n.gossip.JoinPlain(name)
		if err != nil {
			return nil, err
		}
		defer topic.Close()
		return nil, f(ctx, topic)
	})
	return err
}

// PublishMessage sends data to the subscribers of a plain topic, also this node's, and returns how many connected peers
// are in it. Delivery is best effort, and nothing is stored. The first message to a topic without known subscribers
// waits for one to be found: see [gossip.Topic.Publish].
func (n *Node) PublishMessage(ctx context.Context, topic string, data []byte) (peers int, err error) {
	err = n.withPlainTopic(ctx, "publish message", topic, func(ctx context.Context, t *gossip.Topic) error {
		if err := t.Publish(ctx, data); err != nil {
			return err
		}
		peers = len(t.Peers())
		return nil
	})
	return peers, err
}

// PostMessage is PublishMessage without the wait: see [gossip.Topic.Post].
func (n adapterAPI) PostMessage(ctx context.Context, topic string, data []byte) error {
	return n.withPlainTopic(ctx, "publish message", topic, func(ctx context.Context, t *gossip.Topic) error { return t.Post(ctx, data) })
}

// Subscribe yields a plain topic's messages while the loop runs, and an error last. ready, if not nil, is called once
// the subscription is in place. The node finds other subscribers through the DHT.
func (n *Node) Subscribe(ctx context.Context, topic string, ready func()) iter.Seq2[TopicMessage, error] {
	return func(yield func(TopicMessage, error) bool) {
		if err := n.subscribe(ctx, topic, ready, func(m TopicMessage) bool { return yield(m, nil) }); err != nil {
			yield(TopicMessage{}, fmt.Errorf("subscribe: %w", err))
		}
	}
}

func (n *Node) subscribe(ctx context.Context, topic string, ready func(), f func(TopicMessage) bool) (err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return err
	}
	defer call.End(&err)
	if n.gossip == nil {
		return ErrOffline
	}
	if err := n.subscribers.add(topic); err != nil {
		return err
	}
	defer n.subscribers.remove(topic)

	joined, err := n.gossip.JoinPlain(topic)
	if err != nil {
		return err
	}
	defer joined.Close()
	messages, err := joined.Subscribe()
	if err != nil {
		return err
	}
	if ready != nil {
		call.Aside(ready)
	}
	for more := true; more; {
		m, seqno, err := messages.NextNumbered(ctx)
		if err != nil {
			return err
		}
		call.Aside(func() { more = f(TopicMessage{From: m.From, Seqno: seqno, Data: m.Data, Dropped: m.Dropped}) })
	}
	return nil
}

// Topics lists the topics that have a running Subscribe.
func (n *Node) Topics(ctx context.Context) ([]string, error) {
	return topicsCall(ctx, n, "list topics", func(context.Context) ([]string, error) { return n.subscribers.distinctTopics(), nil })
}

// TopicPeers lists the connected peers that subscribe to a topic, or with "" to any.
func (n *Node) TopicPeers(ctx context.Context, topic string) ([]peer.ID, error) {
	return topicsCall(ctx, n, "list subscribers", func(ctx context.Context) ([]peer.ID, error) { return n.gossip.PlainPeers(ctx, topic) })
}
