package gossip

import (
	"context"
	"fmt"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
)

// pairOf runs gossip on two hosts, 20 ms apart.
func pairOf(t *testing.T, try func(t *testing.T, a, b *Gossip)) {
	groupOf(t, 2, func(t *testing.T, all []*Gossip) { try(t, all[0], all[1]) })
}

// nodeProtocol stands for the protocols that a node speaks besides gossipsub.
const nodeProtocol = ownPrefix + "test"

// groupOf is pairOf for any number of peers.
func groupOf(t *testing.T, size int, try func(t *testing.T, all []*Gossip)) {
	synctest.Test(t, func(t *testing.T) {
		f := fabric.New(fabric.Options{Latency: func(a, b netip.Addr) time.Duration { return 20 * time.Millisecond }, Seed: 1})
		defer f.Close()
		var all []*Gossip
		for i := range size {
			h := memoryHost(t, f, i)
			defer h.Close()
			h.SetStreamHandler(nodeProtocol, func(s network.Stream) { s.Reset() })
			g, err := New(h, Options{})
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithCancel(t.Context())
			ended := make(chan error)
			go func() { ended <- g.Run(ctx) }()
			defer func() {
				cancel()
				if err := <-ended; err != nil {
					t.Error(err)
				}
			}()
			all = append(all, g)
		}
		try(t, all)
	})
}

func dial(t *testing.T, from, to host.Host) {
	t.Helper()
	if err := from.Connect(t.Context(), peer.AddrInfo{ID: to.ID(), Addrs: to.Addrs()}); err != nil {
		t.Fatal(err)
	}
}

func enter(t *testing.T, g *Gossip) *Topic {
	t.Helper()
	topic, err := g.Join("news", nil)
	if err != nil {
		t.Fatal(err)
	}
	return topic
}

func listen(t *testing.T, topic *Topic) *Subscription {
	t.Helper()
	s, err := topic.Subscribe()
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// What is published as soon as two are connected is heard, whether or not the speaker listens too,
// and also if they were connected before the speaker had any topic.
func TestFirstWords(t *testing.T) {
	for _, listens := range []bool{false, true} {
		for _, connected := range []bool{false, true} {
			t.Run(fmt.Sprintf("listens=%t,connected=%t", listens, connected), func(t *testing.T) {
				pairOf(t, func(t *testing.T, speaker, listener *Gossip) {
					heard := listen(t, enter(t, listener))
					if connected {
						dial(t, speaker.host, listener.host)
						time.Sleep(time.Minute)
					}
					topic := enter(t, speaker)
					if listens {
						listen(t, topic)
					}
					if !connected {
						time.Sleep(time.Minute)
						dial(t, speaker.host, listener.host)
					}
					if err := topic.Publish(t.Context(), []byte("first")); err != nil {
						t.Fatal(err)
					}
					ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
					defer cancel()
					if m, err := heard.Next(ctx); err != nil || string(m.Data) != "first" {
						t.Errorf("heard %q, %v", m.Data, err)
					}
				})
			})
		}
	}
}

// Who speaks to nobody does not wait for long, and once all have said that they do not listen, not
// at all.
func TestWordsToNobody(t *testing.T) {
	pairOf(t, func(t *testing.T, speaker, other *Gossip) {
		enter(t, other) // without listening
		topic := enter(t, speaker)
		publish := func() time.Duration {
			began := time.Now()
			if err := topic.Publish(t.Context(), []byte("hello")); err != nil {
				t.Fatal(err)
			}
			return time.Since(began)
		}
		if d := publish(); d != 0 {
			t.Errorf("alone: after %v", d)
		}
		dial(t, speaker.host, other.host)
		if d := publish(); d > helloTime {
			t.Errorf("with somebody who has just come: after %v", d)
		}
		if d := publish(); d != 0 {
			t.Errorf("with somebody who does not listen: after %v", d)
		}
	})
}
