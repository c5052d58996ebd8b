package gossip_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"go.uber.org/goleak"

	"github.com/p2pnode/p2pnode/gossip"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// deadline bounds every wait of these tests.
const deadline = 30 * time.Second

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func newHost(t testing.TB) host.Host {
	t.Helper()
	h, err := libp2p.New(libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"), libp2p.DisableRelay())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { h.Close() })
	return h
}

// run runs g until the test ends or what it returns is called.
func run(t testing.TB, g *gossip.Gossip) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- g.Run(ctx) }()
	stopped := false
	stop = func() {
		if stopped {
			return
		}
		stopped = true
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("run: %v", err)
		}
	}
	t.Cleanup(stop)
	return stop
}

func start(t testing.TB, o gossip.Options) (*gossip.Gossip, host.Host) {
	t.Helper()
	h := newHost(t)
	g, err := gossip.New(h, o)
	if err != nil {
		t.Fatal(err)
	}
	run(t, g)
	return g, h
}

func connect(t testing.TB, a, b host.Host) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), deadline)
	defer cancel()
	if err := a.Connect(ctx, peer.AddrInfo{ID: b.ID(), Addrs: b.Addrs()}); err != nil {
		t.Fatal(err)
	}
}

func join(t testing.TB, g *gossip.Gossip, name string, v gossip.Validator) (*gossip.Topic, *gossip.Subscription) {
	t.Helper()
	topic, err := g.Join(name, v)
	if err != nil {
		t.Fatal(err)
	}
	sub, err := topic.Subscribe()
	if err != nil {
		t.Fatal(err)
	}
	return topic, sub
}

func next(t testing.TB, s *gossip.Subscription) gossip.Message {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), deadline)
	defer cancel()
	m, err := s.Next(ctx)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestEveryoneHearsEveryone(t *testing.T) {
	const peers = 10
	var all []*gossip.Gossip
	var hosts []host.Host
	var topics []*gossip.Topic
	var subs []*gossip.Subscription
	for i := range peers {
		g, h := start(t, gossip.Options{})
		topic, sub := join(t, g, "news", nil)
		all, hosts, topics, subs = append(all, g), append(hosts, h), append(topics, topic), append(subs, sub)
		for _, j := range []int{i - 1, i / 2} { // nobody knows everybody
			if j >= 0 && j < i {
				connect(t, h, hosts[j])
			}
		}
	}
	for i, g := range all {
		testbed.Await(t, deadline, "mesh", func() bool { return g.Stats().Links == len(hosts[i].Network().Peers()) })
	}
	for i, topic := range topics {
		if err := topic.Publish(t.Context(), fmt.Appendf(nil, "from %d", i)); err != nil {
			t.Fatal(err)
		}
	}
	for i, sub := range subs {
		heard := map[peer.ID]string{}
		for len(heard) < peers {
			m := next(t, sub)
			heard[m.From] = string(m.Data)
		}
		for j, h := range hosts {
			if want := fmt.Sprintf("from %d", j); heard[h.ID()] != want {
				t.Errorf("peer %d heard %q from peer %d", i, heard[h.ID()], j)
			}
		}
	}
}

func TestJoinBeforeRun(t *testing.T) {
	h := newHost(t)
	g, err := gossip.New(h, gossip.Options{})
	if err != nil {
		t.Fatal(err)
	}
	topic, sub := join(t, g, "early", nil)
	published := make(chan error, 1)
	go func() { published <- topic.Publish(t.Context(), []byte("bird")) }()
	run(t, g)
	if m := next(t, sub); string(m.Data) != "bird" {
		t.Errorf("got %q", m.Data)
	}
	if err := <-published; err != nil {
		t.Error(err)
	}
}

// TestFirstTopic: a host speaks gossipsub from its first topic on, also to peers that
// it was connected to before.
func TestFirstTopic(t *testing.T) {
	a, hostA := start(t, gossip.Options{})
	b, hostB := start(t, gossip.Options{})
	connect(t, hostA, hostB)
	speaks := func(h host.Host) bool {
		return slices.ContainsFunc(h.Mux().Protocols(), func(id protocol.ID) bool {
			return slices.Contains(pubsub.GossipSubDefaultProtocols, id)
		})
	}
	if speaks(hostA) || a.Stats().Peers != 0 {
		t.Error("speaks gossipsub without a topic")
	}
	var topics []*gossip.Topic
	for _, g := range []*gossip.Gossip{a, b} {
		topic, err := g.Join("first", nil)
		if err != nil {
			t.Fatal(err)
		}
		topics = append(topics, topic)
	}
	if !speaks(hostA) {
		t.Error("does not speak gossipsub with a topic")
	}
	s, err := topics[1].Subscribe()
	if err != nil {
		t.Fatal(err)
	}
	testbed.Await(t, deadline, "peer in the topic", func() bool { return len(topics[0].Peers()) == 1 })
	if err := topics[0].Publish(t.Context(), []byte("hello")); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), deadline)
	defer cancel()
	if m, err := s.Next(ctx); err != nil || string(m.Data) != "hello" {
		t.Errorf("got %q, %v", m.Data, err)
	}
}

func TestNothingOutlivesRun(t *testing.T) {
	h := newHost(t)
	g, err := gossip.New(h, gossip.Options{})
	if err != nil {
		t.Fatal(err)
	}
	stop := run(t, g)
	topic, sub := join(t, g, "late", nil)
	waiting := make(chan error, 1)
	go func() { _, err := sub.Next(t.Context()); waiting <- err }()
	stop()
	if err := <-waiting; !errors.Is(err, gossip.ErrStopped) {
		t.Errorf("next: %v", err)
	}
	if err := topic.Publish(t.Context(), nil); !errors.Is(err, gossip.ErrStopped) {
		t.Errorf("publish: %v", err)
	}
	if _, err := g.Join("later", nil); !errors.Is(err, gossip.ErrStopped) {
		t.Errorf("join: %v", err)
	}
	if err := topic.Close(); err != nil {
		t.Errorf("close: %v", err)
	}
	for _, id := range h.Mux().Protocols() {
		for _, g := range pubsub.GossipSubDefaultProtocols {
			if id == g {
				t.Errorf("still answers %s", id)
			}
		}
	}
	if err := g.Run(t.Context()); err == nil {
		t.Error("ran twice")
	}
}

func TestClosesMayRaceWithEachOtherAndTheEnd(t *testing.T) {
	g, err := gossip.New(newHost(t), gossip.Options{})
	if err != nil {
		t.Fatal(err)
	}
	stop := run(t, g)
	var calls sync.WaitGroup
	for i := range 20 {
		topic, sub := joinPlain(t, g, fmt.Sprint(i%2))
		calls.Go(func() {
			for _, err := range topic.PeerEvents(t.Context()) {
				if !errors.Is(err, gossip.ErrClosed) && !errors.Is(err, gossip.ErrStopped) {
					t.Errorf("events: %v", err)
				}
			}
		})
		calls.Go(sub.Close)
		calls.Go(sub.Close)
		calls.Go(func() {
			if err := topic.Close(); err != nil {
				t.Errorf("close: %v", err)
			}
		})
	}
	_, late := join(t, g, "late", nil)
	stop()
	late.Close()
	calls.Wait()
}

func TestCloseAndJoinAgain(t *testing.T) {
	g, _ := start(t, gossip.Options{})
	topic, sub := join(t, g, "door", nil)
	if _, err := g.Join("door", nil); !isTopicError(err) {
		t.Errorf("join twice: %v", err)
	}
	if err := topic.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := sub.Next(t.Context()); !errors.Is(err, gossip.ErrClosed) {
		t.Errorf("next: %v", err)
	}
	sub.Close()
	if err := topic.Publish(t.Context(), nil); !errors.Is(err, gossip.ErrClosed) {
		t.Errorf("publish: %v", err)
	}
	again, sub := join(t, g, "door", nil)
	if err := again.Publish(t.Context(), []byte("knock")); err != nil {
		t.Fatal(err)
	}
	if m := next(t, sub); string(m.Data) != "knock" {
		t.Errorf("got %q", m.Data)
	}
	if n := g.Stats().Topics; n != 1 {
		t.Errorf("%d topics", n)
	}
}

func TestNetworksDoNotMix(t *testing.T) {
	a, ha := start(t, gossip.Options{Network: "red"})
	b, hb := start(t, gossip.Options{Network: "blue"})
	c, hc := start(t, gossip.Options{Network: "red"})
	ta, _ := join(t, a, "news", nil)
	tb, _ := join(t, b, "news", nil)
	tc, _ := join(t, c, "news", nil)
	connect(t, ha, hb)
	connect(t, ha, hc)
	connect(t, hb, hc)
	testbed.Await(t, deadline, "peers", func() bool { return len(ta.Peers()) == 1 && len(tc.Peers()) == 1 })
	if p := tb.Peers(); len(p) != 0 {
		t.Errorf("blue sees %v", p)
	}
}

func TestLargestMessageCrossesTheWire(t *testing.T) {
	a, ha := start(t, gossip.Options{})
	b, hb := start(t, gossip.Options{})
	ta, _ := join(t, a, "big", nil)
	_, sub := join(t, b, "big", nil)
	connect(t, ha, hb)
	testbed.Await(t, deadline, "peer", func() bool { return len(ta.Peers()) == 1 })
	data := bytes.Repeat([]byte("x"), gossip.DataSizeMax)
	if err := ta.Publish(t.Context(), data); err != nil {
		t.Fatal(err)
	}
	if m := next(t, sub); !bytes.Equal(m.Data, data) {
		t.Errorf("%d bytes arrived", len(m.Data))
	}
}

// Who waits for arrivals hears of those who are there, and of those who come.
func TestArrival(t *testing.T) {
	first, firstHost := start(t, gossip.Options{})
	topic, _ := join(t, first, "news", nil)
	var hosts []host.Host
	for range 2 {
		g, h := start(t, gossip.Options{})
		join(t, g, "news", nil)
		hosts = append(hosts, h)
	}
	stranger, strangerHost := start(t, gossip.Options{})
	join(t, stranger, "other", nil)
	connect(t, strangerHost, firstHost)
	connect(t, hosts[0], firstHost)
	testbed.Await(t, deadline, "peer in the topic", func() bool { return len(topic.Peers()) == 1 })
	ctx, cancel := context.WithTimeout(t.Context(), deadline)
	defer cancel()
	for i, h := range hosts {
		if i == 1 {
			connect(t, h, firstHost)
		}
		if p, err := topic.Arrival(ctx); err != nil || p != h.ID() {
			t.Errorf("got %s, %v; want %s", p, err, h.ID())
		}
	}
	soon, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if p, err := topic.Arrival(soon); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("nobody else has come: got %s, %v", p, err)
	}
	if err := topic.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := topic.Arrival(ctx); !errors.Is(err, gossip.ErrClosed) {
		t.Errorf("closed topic: got %v", err)
	}
}

// TestReunion: who was in a topic with this peer is dialled again when the connection is lost.
func TestReunion(t *testing.T) {
	a, ha := start(t, gossip.Options{})
	b, hb := start(t, gossip.Options{})
	here, _ := join(t, a, "t", nil)
	there, _ := join(t, b, "t", nil)
	connect(t, ha, hb)
	met := func() bool { return len(here.Peers()) == 1 && len(there.Peers()) == 1 }
	testbed.Await(t, deadline, "meeting", met)
	if err := ha.Network().ClosePeer(hb.ID()); err != nil {
		t.Fatal(err)
	}
	testbed.Await(t, deadline, "parting", func() bool { return !met() })
	testbed.Await(t, deadline, "reunion", met)
}
