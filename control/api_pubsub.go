package control

import (
	"bytes"
	"context"
	"io"
	"iter"
	"net/http"
	"net/url"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/node"
)

// Topic is a pubsub topic.
type Topic struct {
	Topic string `json:"topic"`
}

// TopicPeer is a connected peer that subscribes to a topic.
type TopicPeer struct {
	Peer string `json:"peer"`
}

// Published is the result of publishing a message.
type Published struct {
	Peers int `json:"peers"` // connected peers in the topic
}

// PublishMessage sends data to the subscribers of a topic.
func (c *Client) PublishMessage(ctx context.Context, topic string, data []byte) (Published, error) {
	return postBody[Published](ctx, c, "pubsub/pub", url.Values{"topic": {topic}}, bytes.NewReader(data), "application/octet-stream")
}

// Subscribe calls f with each message of a topic, until ctx ends or f fails. ready, if not nil, is called once the
// subscription is in place.
func (c *Client) Subscribe(ctx context.Context, topic string, ready func(), f func(node.TopicMessage) error) error {
	var failed error
	deliver := on(kindItem, func(m node.TopicMessage) { failed = f(m) })
	return c.call(ctx, http.MethodPost, "pubsub/sub", url.Values{"topic": {topic}}, func(kind string, line []byte) error {
		if kind == kindProgress && ready != nil {
			ready()
		}
		if err := deliver(kind, line); err != nil {
			return err
		}
		return failed
	}, nil)
}

// Topics lists the topics that the node subscribes to.
func (c *Client) Topics(ctx context.Context) iter.Seq2[Topic, error] {
	return items[Topic](ctx, c, "pubsub/ls", nil)
}

// TopicPeers lists the connected peers that subscribe to a topic, or with "" to any.
func (c *Client) TopicPeers(ctx context.Context, topic string) iter.Seq2[TopicPeer, error] {
	return items[TopicPeer](ctx, c, "pubsub/peers", url.Values{"topic": {topic}})
}

func (s *server) publishMessage(ctx context.Context, r *request) (any, error) {
	data, err := io.ReadAll(io.LimitReader(r.http.Body, node.MessageSizeMax+1))
	if err != nil {
		return nil, err
	}
	peers, err := s.node.PublishMessage(ctx, r.text("topic"), data)
	return Published{peers}, err
}

// subscribe sends one progress event when the subscription is in place, then the messages as items.
func (s *server) subscribe(ctx context.Context, r *request) (any, error) {
	topic := Topic{r.text("topic")}
	ready := func() { _ = r.out.progress(topic) } // a client that is gone has cancelled ctx
	return nil, sendEach(r.out, s.node.Subscribe(ctx, topic.Topic, ready), func(m node.TopicMessage) any { return m })
}

func (s *server) topics(ctx context.Context, _ *request) ([]Topic, error) {
	names, err := s.node.Topics(ctx)
	return convert(names, func(name string) Topic { return Topic{name} }), err
}

func (s *server) topicPeers(ctx context.Context, r *request) ([]TopicPeer, error) {
	peers, err := s.node.TopicPeers(ctx, r.text("topic"))
	return convert(peers, func(id peer.ID) TopicPeer { return TopicPeer{id.String()} }), err
}
