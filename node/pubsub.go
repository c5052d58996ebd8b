package node

import (
	"context"
	"fmt"
	"iter"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/gossip"
	"github.com/p2pnode/p2pnode/node/internal/routing/pubsub"
)

// The topics of these calls are those of Kubo's pubsub: see [gossip.Gossip.JoinPlain]. They never include a document's.

// MessageSizeMax is the most bytes that PublishMessage takes.
const MessageSizeMax = gossip.PlainSizeMax

// ErrSubscribers means that the node has 256 subscriptions already.
var ErrSubscribers = pubsub.ErrSubscribers

// TopicMessage is a message that its author has signed. Any peer can be an author.
type TopicMessage struct {
	From  peer.ID `json:"from"`
	Seqno uint64  `json:"seqno,string"` // with From, it identifies the message
	Data  []byte  `json:"data"`
	// Dropped counts the messages before this one that were lost because the subscriber was 4 MiB behind.
	Dropped uint64 `json:"dropped,omitempty"`
}

func (n *Node) openTopics() {
	n.pubsub = pubsub.New(n.gossip, func() bool { return len(n.host.Network().Peers()) > 0 })
	n.closers = append(n.closers, n.pubsub.Close)
}

// topicsCall is admitCall for a call that needs the network.
func topicsCall[T any](ctx context.Context, n *Node, what string, f func(context.Context) (T, error)) (T, error) {
	return admitCall(ctx, n, what, func(ctx context.Context) (none T, _ error) {
		if n.pubsub == nil {
			return none, ErrOffline
		}
		return f(ctx)
	})
}

// PublishMessage sends data to the subscribers of a topic, also this node's, and returns how many connected peers
// are in it. Delivery is best effort, and nothing is stored. The first message to a topic without known subscribers
// waits up to five seconds for one to be found.
func (n *Node) PublishMessage(ctx context.Context, topic string, data []byte) (peers int, err error) {
	return topicsCall(ctx, n, "publish message", func(ctx context.Context) (int, error) { return n.pubsub.Publish(ctx, topic, data) })
}

// PostMessage is PublishMessage without the wait: the search for a subscriber continues in the background, and up to
// 4 MiB of the topic's messages are sent in order when it ends. Close drops them.
func (n adapterAPI) PostMessage(ctx context.Context, topic string, data []byte) error {
	_, err := topicsCall(ctx, n.Node, "publish message", func(ctx context.Context) (any, error) { return nil, n.pubsub.Post(ctx, topic, data) })
	return err
}

// Subscribe yields a topic's messages while the loop runs, and an error last. ready, if not nil, is called once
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
	if n.pubsub == nil {
		return ErrOffline
	}
	subscribed := func() {
		if ready != nil {
			call.Aside(ready)
		}
	}
	return n.pubsub.Subscribe(ctx, topic, subscribed, func(m pubsub.Message) (more bool) {
		call.Aside(func() { more = f(TopicMessage(m)) })
		return more
	})
}

// Topics lists the topics that have a running Subscribe.
func (n *Node) Topics(ctx context.Context) ([]string, error) {
	return topicsCall(ctx, n, "list topics", func(context.Context) ([]string, error) { return n.pubsub.Subscribed(), nil })
}

// TopicPeers lists the connected peers that subscribe to a topic, or with "" to any.
func (n *Node) TopicPeers(ctx context.Context, topic string) ([]peer.ID, error) {
	return topicsCall(ctx, n, "list subscribers", func(ctx context.Context) ([]peer.ID, error) { return n.gossip.PlainPeers(ctx, topic) })
}
