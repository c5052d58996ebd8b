package gossip

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
)

// court is a judge who scores peers as this package does, and those whom it scores, in virtual time.
type court struct {
	t      *testing.T
	ctx    context.Context
	fabric *fabric.Fabric
	hosts  []host.Host // the judge's is the first

	mu     sync.Mutex // guards the following
	known  map[peer.ID]float64
	scores map[peer.ID]float64
}

// memoryHost opens a host in a network in memory.
func memoryHost(t *testing.T, f *fabric.Fabric, number int) host.Host {
	t.Helper()
	addr := netip.AddrFrom4([4]byte{20, 1, byte(number), 1})
	h, err := libp2p.New(f.NIC(addr, fabric.Line{}).Transport(), libp2p.ListenAddrStrings(fmt.Sprintf("/ip4/%s/tcp/4001", addr)),
		libp2p.DisableMetrics(), libp2p.DisableRelay(), libp2p.DisableIdentifyAddressDiscovery())
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func inCourt(t *testing.T, try func(*court)) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		c := &court{t: t, ctx: ctx, known: make(map[peer.ID]float64), fabric: fabric.New(fabric.Options{
			Latency: func(a, b netip.Addr) time.Duration { return 20 * time.Millisecond }, Seed: 1,
		})}
		defer c.fabric.Close()
		defer func() {
			cancel()
			for _, h := range c.hosts {
				h.Close()
			}
		}()
		known := func(p peer.ID) float64 {
			c.mu.Lock()
			defer c.mu.Unlock()
			return c.known[p]
		}
		see := func(scores map[peer.ID]float64) {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.scores = maps.Clone(scores)
		}
		judge := memoryHost(t, c.fabric, 0)
		topic := c.seat(judge, pubsub.WithGossipSubParams(meshParams()),
			pubsub.WithPeerScore(peerScore(known), scoreThresholds()), pubsub.WithPeerScoreInspect(see, time.Second))
		if err := topic.SetScoreParams(topicScore()); err != nil {
			t.Fatal(err)
		}
		try(c)
	})
}

// seat opens a peer that listens to the topic, where no lie is valid.
func (c *court) seat(h host.Host, options ...pubsub.Option) *pubsub.Topic {
	c.t.Helper()
	c.hosts = append(c.hosts, h)
	ps, err := pubsub.NewGossipSub(c.ctx, h, options...)
	if err != nil {
		c.t.Fatal(err)
	}
	topic, err := ps.Join("news")
	if err != nil {
		c.t.Fatal(err)
	}
	if _, err := topic.Subscribe(); err != nil {
		c.t.Fatal(err)
	}
	if len(c.hosts) == 1 {
		err = ps.RegisterTopicValidator("news", func(_ context.Context, _ peer.ID, m *pubsub.Message) bool {
			return !strings.HasPrefix(string(m.Data), "lie")
		})
		if err != nil {
			c.t.Fatal(err)
		}
	}
	return topic
}

// witness is a peer whom the judge scores.
type witness struct {
	c     *court
	id    peer.ID
	topic *pubsub.Topic
}

// witness has a peer come before the judge.
func (c *court) witness() *witness {
	c.t.Helper()
	h, judge := memoryHost(c.t, c.fabric, len(c.hosts)), c.hosts[0]
	w := &witness{c, h.ID(), c.seat(h)}
	if err := h.Connect(c.ctx, peer.AddrInfo{ID: judge.ID(), Addrs: judge.Addrs()}); err != nil {
		c.t.Fatal(err)
	}
	time.Sleep(5 * time.Second) // until both are in each other's mesh
	return w
}

func (w *witness) say(what string, times int) {
	w.c.t.Helper()
	for range times {
		if err := w.topic.Publish(w.c.ctx, []byte(what)); err != nil {
			w.c.t.Fatal(err)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// score is what the judge thinks after what was said.
func (w *witness) score() float64 {
	time.Sleep(2 * time.Second)
	w.c.mu.Lock()
	defer w.c.mu.Unlock()
	return w.c.scores[w.id]
}

func (w *witness) known(score float64) {
	w.c.mu.Lock()
	defer w.c.mu.Unlock()
	w.c.known[w.id] = score
}

// One invalid message keeps a peer that brings nothing else out of the mesh for an hour, and does
// not silence it. Two at once do.
func TestInvalidMessageCosts(t *testing.T) {
	inCourt(t, func(c *court) {
		w := c.witness()
		w.say("lie", 1)
		if s := w.score(); s >= 0 || s < scoreGraylist {
			t.Errorf("after an invalid message the score is %.1f", s)
		}
		began := time.Now()
		for w.score() < 0 {
		}
		if d := time.Since(began); d < 50*time.Minute || d > time.Hour {
			t.Errorf("it was forgiven after %v", d)
		}
		w.say("lie", 2)
		if s := w.score(); s >= scoreGraylist {
			t.Errorf("after two at once the score is %.1f", s)
		}
	})
}

// However much a peer brings, it cannot make up for a ban, and an invalid message takes all of it.
func TestMostThatIsEarned(t *testing.T) {
	inCourt(t, func(c *court) {
		w := c.witness()
		w.say("truth", 100)
		most := w.score()
		if most < scoreMax-1 || most > scoreMax {
			t.Errorf("after 100 messages the score is %.1f", most)
		}
		w.known(-6) // one small fault
		if s := w.score(); s < most-1 {
			t.Errorf("a small fault has taken %.1f", most-s)
		}
		w.known(-50)
		if s := w.score(); s >= scoreGraylist {
			t.Errorf("who is banned elsewhere has a score of %.1f", s)
		}
		w.known(0)
		w.say("lie", 1)
		if s := w.score(); s > 0.5 {
			t.Errorf("after an invalid message the score is %.1f", s)
		}
	})
}

// Who has sat in the mesh for hours and brought nothing makes no good mesh. Who has brought one
// message does.
func TestSilenceEarnsNothing(t *testing.T) {
	inCourt(t, func(c *court) {
		mute, speaker := c.witness(), c.witness()
		time.Sleep(3 * time.Hour)
		speaker.say("truth", 1)
		if m, s := mute.score(), speaker.score(); m >= scoreGraftBelow || s < scoreGraftBelow {
			t.Errorf("the score of the silent one is %.2f, of the speaker %.2f", m, s)
		}
	})
}
