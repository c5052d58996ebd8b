package topicsync

import (
	"context"
	"encoding/hex"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// Verdict is the result of validating a message.
type Verdict int

// The verdicts.
const (
	Accept Verdict = iota // forward it
	Reject                // drop it and penalize the forwarding peer
	Ignore                // drop it
)

// Message is a message received on a topic.
type Message struct {
	From peer.ID // the publisher
	Via  peer.ID // the forwarding peer
	Data []byte
}

// Topic carries one document's announcements: see replica.Topic.
type Topic interface {
	Publish(ctx context.Context, data []byte) error
	Next(ctx context.Context) (Message, error)
	Arrival(ctx context.Context) (peer.ID, error)
	Peers() []peer.ID
	Close() error
}

// Introducer remembers a topic's peers across restarts, and dials them: see replica.Introducer.
type Introducer interface {
	Introduce(ctx context.Context, topic string, p peer.AddrInfo) error
}

// Name returns the name of a document's topic. It does not reveal the document's ID.
func Name(doc commit.ID) string {
	tag := wire.Topic(doc)
	return "crdt/" + hex.EncodeToString(tag[:])
}

// Remember durably records a peer that has the document.
func (d *Doc) Remember(ctx context.Context, p peer.AddrInfo) error {
	if d.o.Introducer == nil {
		return nil
	}
	return d.o.Introducer.Introduce(ctx, Name(d.id), p)
}

// noTopic stands in for the topic if there is no pubsub, or joining has failed. It has no peers and no messages.
type noTopic struct{}

func (noTopic) Publish(context.Context, []byte) error { return nil }
func (noTopic) Next(ctx context.Context) (Message, error) {
	<-ctx.Done()
	return Message{}, ctx.Err()
}
func (noTopic) Arrival(ctx context.Context) (peer.ID, error) {
	<-ctx.Done()
	return "", ctx.Err()
}
func (noTopic) Peers() []peer.ID { return nil }
func (noTopic) Close() error     { return nil }
