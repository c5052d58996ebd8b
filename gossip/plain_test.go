package gossip_test

import (
	"bytes"
	"context"
	"slices"
	"strconv"
	"testing"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/gossip"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

func joinPlain(t *testing.T, g *gossip.Gossip, name string) (*gossip.Topic, *gossip.Subscription) {
	t.Helper()
	topic, err := g.JoinPlain(name)
	if err != nil {
		t.Fatal(err)
	}
	sub, err := topic.Subscribe()
	if err != nil {
		t.Fatal(err)
	}
	return topic, sub
}

// The other side is libp2p's gossipsub with its defaults, as in Kubo.
func TestAPlainTopicCarriesAMegabyteBothWays(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), deadline)
	defer cancel()
	g, h := start(t, gossip.Options{Network: "ours"})
	other := newHost(t)
	ps, err := pubsub.NewGossipSub(ctx, other, pubsub.WithFloodPublish(true))
	if err != nil {
		t.Fatal(err)
	}
	theirs, _ := ps.Join("news")
	theirSub, _ := theirs.Subscribe()
	connect(t, h, other)
	testbed.Await(t, deadline, "subscriber", func() bool {
		peers, _ := g.PlainPeers(ctx, "news")
		return slices.Equal(peers, []peer.ID{other.ID()})
	})
	ours, ourSub := joinPlain(t, g, "news")
	testbed.Await(t, deadline, "greeting", func() bool { return len(theirs.ListPeers()) == 1 && len(ours.Peers()) == 1 })

	large := bytes.Repeat([]byte("x"), gossip.PlainSizeMax)
	if err := ours.Publish(ctx, large); err != nil {
		t.Fatal(err)
	}
	if m, err := theirSub.Next(ctx); err != nil || !bytes.Equal(m.Data, large) {
		t.Fatalf("they did not get the message: %v", err)
	}
	next(t, ourSub) // its own
	if err := theirs.Publish(ctx, large); err != nil {
		t.Fatal(err)
	}
	if m, seqno, err := ourSub.NextNumbered(ctx); err != nil || m.From != other.ID() || seqno == 0 || !bytes.Equal(m.Data, large) {
		t.Errorf("got %d bytes from %s with number %d: %v", len(m.Data), m.From, seqno, err)
	}
	if err := ours.Publish(ctx, append(large, 'x')); !isTopicError(err) {
		t.Errorf("one byte more: %v", err)
	}
}

func TestPlainTopicsAreApartFromTheOthers(t *testing.T) {
	a, aHost := start(t, gossip.Options{})
	b, bHost := start(t, gossip.Options{})
	connect(t, aHost, bHost)
	inner, _ := join(t, a, "doc", nil)
	_, innerSub := join(t, b, "doc", nil)
	testbed.Await(t, deadline, "member", func() bool { return len(inner.Peers()) == 1 })
	if peers, err := a.PlainPeers(t.Context(), ""); len(peers) > 0 || err != nil {
		t.Errorf("a member of another topic is listed: %v, %v", peers, err)
	}
	const wire = "/p2pnode/p2pnode/doc"
	if _, err := a.JoinPlain(wire); !isTopicError(err) {
		t.Errorf("join by the wire name: %v", err)
	}
	if _, err := a.PlainPeers(t.Context(), wire); !isTopicError(err) {
		t.Errorf("peers by the wire name: %v", err)
	}

	plain, _ := joinPlain(t, a, "doc")
	_, plainSub := joinPlain(t, b, "doc")
	testbed.Await(t, deadline, "subscriber", func() bool { return len(plain.Peers()) == 1 })
	for topic, text := range map[*gossip.Topic]string{plain: "plain", inner: "inner"} {
		if err := topic.Publish(t.Context(), []byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	if p, i := next(t, plainSub), next(t, innerSub); string(p.Data) != "plain" || string(i.Data) != "inner" {
		t.Errorf("got %q in the plain topic and %q in the other", p.Data, i.Data)
	}

	for i := 1; i < gossip.TopicsMax; i++ {
		if _, err := a.JoinPlain(strconv.Itoa(i)); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := a.JoinPlain("more"); !isTopicError(err) {
		t.Errorf("past the limit: %v", err)
	}
	if _, err := a.Join("more", nil); err != nil {
		t.Errorf("plain topics have used up the others: %v", err)
	}
}
