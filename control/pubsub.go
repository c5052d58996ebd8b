package control

import (
	"bytes"
	"context"
	"io"
	"iter"
	"net/http"
	"net/url"

	"github.com/p2pnode/p2pnode/gossip"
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

// routePubsub adds the routes for pubsub.
func (s *server) routePubsub(mux *http.ServeMux) {
	mux.HandleFunc("POST /api/v1/pubsub/pub", s.upload(s.publishMessage))
	mux.HandleFunc("POST /api/v1/pubsub/sub", s.events(endless(s.subscribe)))
	mux.HandleFunc("GET /api/v1/pubsub/ls", s.events(s.topics))
	mux.HandleFunc("GET /api/v1/pubsub/peers", s.events(s.topicPeers))
}

// pubsubClasses returns the rows of classes for pubsub.
func pubsubClasses() []class {
	return []class{
		{CodeUsage, "", false, as[*gossip.TopicError]},
		{CodeGeneral, "end a subscription first; to list their topics: p2pnode pubsub ls", true, is(node.ErrSubscribers)},
	}
}

func (s *server) publishMessage(ctx context.Context, p *params, r *http.Request, _ *stream) (any, error) {
	data, err := io.ReadAll(io.LimitReader(r.Body, node.MessageSizeMax+1))
	if err != nil {
		return nil, err
	}
	peers, err := s.node.PublishMessage(ctx, p.text("topic"), data)
	return result(Published{peers}, err)
}

// subscribe sends one progress event when the subscription is in place, then the messages as items.
func (s *server) subscribe(ctx context.Context, p *params, out *stream) (any, error) {
	if p.err != nil {
		return nil, p.err
	}
	topic := Topic{p.text("topic")}
	ready := func() { _ = out.progress(topic) } // a client that is gone has cancelled ctx
	for m, err := range s.node.Subscribe(ctx, topic.Topic, ready) {
		if err == nil {
			err = out.item(m)
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, nil
}

func (s *server) topics(ctx context.Context, _ *params, out *stream) (any, error) {
	names, err := s.node.Topics(ctx)
	list := make([]Topic, len(names))
	for i, name := range names {
		list[i] = Topic{name}
	}
	return sendAll(out, list, err)
}

func (s *server) topicPeers(ctx context.Context, p *params, out *stream) (any, error) {
	peers, err := s.node.TopicPeers(ctx, p.text("topic"))
	list := make([]TopicPeer, len(peers))
	for i, id := range peers {
		list[i] = TopicPeer{id.String()}
	}
	return sendAll(out, list, err)
}

// PublishMessage sends data to the subscribers of a topic.
func (c *Client) PublishMessage(ctx context.Context, topic string, data []byte) (p Published, err error) {
	err = c.upload(ctx, "pubsub/pub", url.Values{"topic": {topic}}, readerBody(bytes.NewReader(data)), "application/octet-stream", nil, &p)
	return p, err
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
