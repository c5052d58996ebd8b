package gossip

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// subscriber is in the plain topic "news".
type subscriber struct {
	publish func(context.Context, []byte) error
	next    func(context.Context) error
}

func ownSubscriber(g *Gossip) subscriber {
	topic := must.Get(g.JoinPlain("news"))
	s := must.Get(topic.Subscribe())
	return subscriber{topic.Publish, func(ctx context.Context) error { _, err := s.Next(ctx); return err }}
}

// stockSubscriber runs the library without repairs, as Kubo does.
func stockSubscriber(ps *pubsub.PubSub) subscriber {
	topic := must.Get(ps.Join("news"))
	s := must.Get(topic.Subscribe())
	return subscriber{
		func(ctx context.Context, data []byte) error { return topic.Publish(ctx, data) },
		func(ctx context.Context) error { _, err := s.Next(ctx); return err },
	}
}

func resetStreams(g *Gossip, directions ...network.Direction) {
	for _, c := range g.host.Network().Conns() {
		for _, s := range c.GetStreams() {
			if slices.Contains(g.protocols(), s.Protocol()) && slices.Contains(directions, s.Stat().Direction) {
				s.Reset()
			}
		}
	}
}

func allHear(ctx context.Context, all ...subscriber) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for i, from := range all {
		if err := from.publish(ctx, []byte("hello")); err != nil {
			return err
		}
		for j, to := range all {
			if err := to.next(ctx); err != nil {
				return fmt.Errorf("%d does not hear %d: %w", j, i, err)
			}
		}
	}
	return nil
}

func TestBrokenStreamsAreRepaired(t *testing.T) {
	for _, stock := range []bool{false, true} {
		for _, broken := range [][]network.Direction{{network.DirInbound}, {network.DirOutbound}, {network.DirInbound, network.DirOutbound}} {
			t.Run(fmt.Sprintf("stock=%t,%v", stock, broken), func(t *testing.T) {
				pairOf(t, func(t *testing.T, a, b *Gossip) {
					both := []subscriber{ownSubscriber(a), {}}
					if stock {
						both[1] = stockSubscriber(must.Get(pubsub.NewGossipSub(t.Context(), b.host)))
					} else {
						both[1] = ownSubscriber(b)
					}
					dial(t, a.host, b.host)
					for n := range 3 * pubsub.MaxBackoffAttempts {
						time.Sleep(8 * time.Second)
						if err := allHear(t.Context(), both...); err != nil {
							t.Fatalf("after %d resets: %v", n, err)
						}
						if peers := must.Get(a.PlainPeers(t.Context(), "news")); len(peers) != 1 {
							t.Fatalf("after %d resets: subscribers %v", n, peers)
						}
						resetStreams(a, broken...)
					}
				})
			})
		}
	}
}

// A repair revives no subscription, whether the news of its end arrived or was lost with the stream.
func TestALeftTopicStaysLeft(t *testing.T) {
	for _, broken := range []network.Direction{network.DirInbound, network.DirOutbound} {
		pairOf(t, func(t *testing.T, a, b *Gossip) {
			here, there := must.Get(a.JoinPlain("news")), must.Get(b.JoinPlain("news"))
			listen(t, there)
			dial(t, a.host, b.host)
			time.Sleep(time.Second)
			there.Close()
			for range 2 {
				resetStreams(a, broken)
				time.Sleep(8 * time.Second)
				if peers := append(here.Peers(), must.Get(a.PlainPeers(t.Context(), "news"))...); len(peers) > 0 {
					t.Errorf("%v: subscribers %v", broken, peers)
				}
			}
		})
	}
}

func TestRepairsOfARefusingPeerSlowDown(t *testing.T) {
	pairOf(t, func(t *testing.T, a, b *Gossip) {
		tries := make(chan struct{}, 1000)
		b.host.SetStreamHandler(pubsub.GossipSubID_v12, func(s network.Stream) { notify.Send(tries); s.Reset() })
		ownSubscriber(a)
		dial(t, a.host, b.host)
		time.Sleep(9 * time.Minute)
		if n := len(tries); n < 10 || n > 50 {
			t.Errorf("%d streams", n)
		}
	})
}

// A restarted peer is offered its last messages, which it does not remember.
func TestOwnMessagesFromBeforeARestartCostNobody(t *testing.T) {
	pairOf(t, func(t *testing.T, a, b *Gossip) {
		there := enter(t, b)
		listen(t, there)
		dial(t, a.host, b.host)
		for run := range 3 {
			g := must.Get(New(a.host, Options{}))
			ctx, stop := context.WithCancel(t.Context())
			go g.Run(ctx)
			here := enter(t, g)
			listen(t, here)
			time.Sleep(5 * time.Second)
			if n := g.Stats().Rejected; n > 0 {
				t.Errorf("run %d rejected %d messages", run, n)
			}
			here.Publish(ctx, []byte("goodbye"))
			time.Sleep(50 * time.Millisecond)
			here.Close()
			time.Sleep(50 * time.Millisecond)
			stop()
			time.Sleep(50 * time.Millisecond)
		}
	})
}

// A peer that stops prunes its meshes. Its next process knows of no backoff, and grafts in every topic.
func TestARestartInManyTopicsCostsNoScore(t *testing.T) {
	pairOf(t, func(t *testing.T, a, b *Gossip) {
		const topics = 30
		for i := range topics {
			listen(t, must.Get(a.JoinPlain(fmt.Sprint(i))))
		}
		here := ownSubscriber(a)
		dial(t, a.host, b.host)
		for run := range 3 {
			ctx, stop := context.WithCancel(t.Context())
			ps := must.Get(pubsub.NewGossipSub(ctx, b.host))
			for i := range topics {
				time.AfterFunc(7*time.Second, must.Get(must.Get(ps.Join(fmt.Sprint(i))).Subscribe()).Cancel)
			}
			there := stockSubscriber(ps)
			time.Sleep(6 * time.Second)
			if err := allHear(ctx, here, there); err != nil {
				t.Errorf("run %d: %v", run, err)
			}
			time.Sleep(2 * time.Second)
			stop()
			b.resetStreams()
		}
	})
}
