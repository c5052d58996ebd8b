package gossip

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// A plain topic has its bare name on the wire, as in Kubo and other libp2p programs. Any peer may publish anything
// there, so it is kept apart from the topics of Join: it has its own TopicsMax, and does not affect peer scores.

const (
	// PlainSizeMax is the largest message in bytes that Publish sends to a plain topic. With its envelope it fits the
	// largest frame that Kubo reads.
	PlainSizeMax = pubsub.DefaultMaxMessageSize - envelopeSizeMax

	// ownPrefix begins the wire name of every topic that is not plain, in all networks.
	ownPrefix = "/p2pnode/"
)

func isPlain(wire string) bool { return !strings.HasPrefix(wire, ownPrefix) }

// countSameKind returns how many of the topics are plain if wire is, or not plain if wire is not.
func countSameKind[V any](topics map[string]V, wire string) (n int) {
	for other := range topics {
		if isPlain(other) == isPlain(wire) {
			n++
		}
	}
	return n
}

func checkPlainName(name string) error {
	if !isPlain(name) {
		return &TopicError{name, "names that begin with " + ownPrefix + " are reserved"}
	}
	return checkName(name)
}

// seqnoOf reads a message's number, which most programs write as eight bytes. It is 0 for any other length.
func seqnoOf(m *pubsub.Message) uint64 {
	if len(m.Seqno) != 8 {
		return 0
	}
	return binary.BigEndian.Uint64(m.Seqno)
}

// JoinPlain joins the topic that Kubo's pubsub knows by this name, in whatever network. It is never a topic of Join.
// Every signed message is accepted. Any number of callers may join it, and each closes its own Topic.
func (g *Gossip) JoinPlain(name string) (*Topic, error) {
	if !g.usable() {
		return nil, fmt.Errorf("join topic %q: %w", name, errNoGossip)
	}
	if err := checkPlainName(name); err != nil {
		return nil, err
	}
	g.streams.large.Store(true)
	return g.join(name, name, nil)
}

// PlainPeers returns the connected peers that are in a plain topic, or with "" in any. This peer need not be. A
// host that did not speak gossipsub until now waits two seconds for its peers to name their topics.
func (g *Gossip) PlainPeers(ctx context.Context, name string) (_ []peer.ID, err error) {
	if name != "" {
		if err := checkPlainName(name); err != nil {
			return nil, err
		}
	}
	ctx, call, err := g.admit(ctx)
	if err != nil {
		return nil, fmt.Errorf("list peers of a topic: %w", err)
	}
	defer call.End(&err)
	started, err := g.awaitPubSub(ctx)
	if err != nil {
		return nil, fmt.Errorf("list peers of a topic: %w", err)
	}
	if time.Since(started) < helloTime && !backoff.Sleep(ctx, min(time.Until(g.helloDeadline(started)), helloTime)) {
		return nil, ctx.Err()
	}
	return g.tracer.plainPeers(name), nil
}

// awaitPubSub waits for Run, starts gossipsub if necessary, and returns when it was started.
func (g *Gossip) awaitPubSub(ctx context.Context) (time.Time, error) {
	if !notify.Wait(ctx, g.started) {
		return time.Time{}, ctx.Err()
	}
	g.life.Lock()
	defer g.life.Unlock()
	err := g.startPubSub()
	return g.pubsubStarted, err
}

func (y *tracer) plainPeers(name string) (peers []peer.ID) {
	y.mu.Lock()
	defer y.mu.Unlock()
	for _, p := range slices.Sorted(maps.Keys(y.peers)) {
		topics := y.peers[p].topics
		_, in := topics[name]
		inAny := name == "" && countSameKind(topics, "") > 0
		if in || inAny {
			peers = append(peers, p)
		}
	}
	return peers
}
