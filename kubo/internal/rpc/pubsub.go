package rpc

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"

	"github.com/multiformats/go-multibase"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/node"
)

func (s *server) pubsubCommands() map[string]command {
	return map[string]command{
		"pubsub/pub":   {run: s.pubsubPub, arg: "topic", argsMin: 1, argsMax: 1, body: bodyFiles},
		"pubsub/sub":   {run: s.pubsubSub, arg: "topic", argsMin: 1, argsMax: 1, endless: true},
		"pubsub/ls":    {run: s.pubsubLs},
		"pubsub/peers": {run: s.pubsubPeers, arg: "topic", argsMax: 1},
	}
}

// toMultibase encodes bytes as multibase base64url, the spelling of topics, messages and signatures.
func toMultibase(data []byte) string { return "u" + base64.RawURLEncoding.EncodeToString(data) }

// topic returns the topic in the argument, or "" if there is none.
func (c *call) topic() (string, error) {
	if len(c.args) == 0 {
		return "", nil
	}
	// Other bases are refused, or a client that does not encode would use a garbled topic.
	base, name, err := multibase.Decode(c.args[0])
	if err != nil || base != multibase.Base64url {
		return "", errors.New("URL arg must be base64url encoded as multibase, with the prefix u")
	}
	return string(name), nil
}

func (s *server) pubsubPub(ctx context.Context, c *call) error {
	topic, err := c.topic()
	if err != nil {
		return err
	}
	data, err := c.smallFile(node.MessageSizeMax)
	if err == nil {
		err = adapter.Of(s.node).PostMessage(ctx, topic, data)
	}
	return err
}

type pubsubMessage struct {
	From     string   `json:"from"`
	Data     string   `json:"data"`
	Seqno    string   `json:"seqno"`
	TopicIDs []string `json:"topicIDs"`
}

func (s *server) pubsubSub(ctx context.Context, c *call) error {
	topic, err := c.topic()
	if err != nil {
		return err
	}
	ready := func() { _ = c.flush() } // clients take the headers for the subscription's start; one that is gone has cancelled ctx
	for m, err := range s.node.Subscribe(ctx, topic, ready) {
		if err == nil {
			seqno := binary.BigEndian.AppendUint64(nil, m.Seqno)
			err = c.emitNow(pubsubMessage{m.From.String(), toMultibase(m.Data), toMultibase(seqno), []string{toMultibase([]byte(topic))}})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *server) pubsubLs(ctx context.Context, c *call) error {
	topics, err := s.node.Topics(ctx)
	if err != nil {
		return err
	}
	list := []string{}
	for _, topic := range topics {
		list = append(list, toMultibase([]byte(topic)))
	}
	return c.reply(stringList{list})
}

func (s *server) pubsubPeers(ctx context.Context, c *call) error {
	topic, err := c.topic()
	if err != nil {
		return err
	}
	peers, err := s.node.TopicPeers(ctx, topic)
	if err != nil {
		return err
	}
	list := []string{}
	for _, id := range peers {
		list = append(list, id.String())
	}
	return c.reply(stringList{list})
}
