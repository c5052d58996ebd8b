package gossip_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/gossip"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// The publisher reuses its buffer, and every Validator and subscriber overwrites what it gets:
// all messages still arrive as they were signed.
func TestMessagesShareNoBytes(t *testing.T) {
	spoil := func(_ context.Context, m gossip.Message) gossip.Verdict { clear(m.Data); return gossip.Accept }
	a, hostA := start(t, gossip.Options{})
	b, hostB := start(t, gossip.Options{OnFault: func(peer.ID, gossip.FaultKind) { t.Error("an honest peer is blamed") }})
	topic, own := join(t, a, "readings", spoil)
	other, first := join(t, b, "readings", spoil)
	second, err := other.Subscribe()
	if err != nil {
		t.Fatal(err)
	}
	connect(t, hostA, hostB)
	testbed.Await(t, deadline, "peer in the topic", func() bool { return len(topic.Peers()) == 1 })
	const count = 20
	var buffer []byte
	for i := range count {
		buffer = fmt.Appendf(buffer[:0], "reading %02d", i)
		if err := topic.Publish(t.Context(), buffer); err != nil {
			t.Fatal(err)
		}
	}
	for _, sub := range []*gossip.Subscription{own, first, second} {
		got := make(map[string]bool)
		for range count {
			m := next(t, sub)
			got[string(m.Data)] = true
			clear(m.Data)
		}
		if len(got) != count {
			t.Errorf("got %v", got)
		}
	}
}

// The Validator of an own message runs under the context of Publish, and may close its topic.
func TestValidatorDuringPublish(t *testing.T) {
	g, _ := start(t, gossip.Options{})
	ctx, cancel := context.WithCancel(t.Context())
	waits, _ := join(t, g, "waits", func(ctx context.Context, _ gossip.Message) gossip.Verdict {
		cancel()
		<-ctx.Done()
		return gossip.Accept
	})
	if err := waits.Publish(ctx, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled: %v", err)
	}
	var closes *gossip.Topic
	closes, _ = join(t, g, "closes", func(context.Context, gossip.Message) gossip.Verdict {
		closes.Close()
		return gossip.Accept
	})
	if err := closes.Publish(t.Context(), nil); !errors.Is(err, gossip.ErrClosed) {
		t.Errorf("closed: %v", err)
	}
}
