package gossip

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func TestStopReleasesConcurrentPublishers(t *testing.T) {
	groupOf(t, 1, func(t *testing.T, all []*Gossip) {
		g := must.Get(New(all[0].host, Options{}))
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		var tasks sync.WaitGroup
		tasks.Go(func() { must.Do(g.Run(ctx)) })
		topic := enter(t, g)

		var sent atomic.Int64
		for range 50 {
			tasks.Go(func() {
				defer stop()
				for topic.Publish(t.Context(), []byte("hello")) == nil {
					if sent.Add(1) == 200 {
						stop()
					}
				}
				if ctx.Err() == nil {
					t.Error("Publish has failed before the stop")
				}
			})
		}
		tasks.Wait()
	})
}

// Such an author has no mesh.
func TestAuthorWithoutASubscriptionReachesBeyondTheFlood(t *testing.T) {
	groupOf(t, meshSize+3, func(t *testing.T, all []*Gossip) {
		topic := must.Get(all[0].JoinPlain("news"))
		var members []subscriber
		for _, g := range all[1:] {
			members = append(members, ownSubscriber(g))
			dial(t, g.host, all[0].host)
		}
		time.Sleep(5 * time.Second)

		must.Do(topic.Publish(t.Context(), make([]byte, 500_000)))
		allReceive(t, members, 1, cacheTime)
	})
}

func TestAuthorSendsIDontWantOnlyForLargeMessages(t *testing.T) {
	pairOf(t, func(t *testing.T, a, b *Gossip) {
		var got atomic.Int64
		count := pubsub.WithAppSpecificRpcInspector(func(_ peer.ID, rpc *pubsub.RPC) error {
			got.Add(int64(len(rpc.GetControl().GetIdontwant())))
			return nil
		})
		member := stockSubscriber(must.Get(pubsub.NewGossipSub(t.Context(), b.host, count)))
		author := ownSubscriber(a)
		dial(t, a.host, b.host)
		time.Sleep(5 * time.Second)

		for want, size := range []int{200, 60_000} {
			must.Do(author.publish(t.Context(), make([]byte, size)))
			allReceive(t, []subscriber{member}, 1, time.Second)
			if got.Load() != int64(want) {
				t.Errorf("got %d IDONTWANT with %d bytes, want %d", got.Load(), size, want)
			}
		}
	})
}

// pubsub drops what exceeds its queues, and tells neither the author nor the member.
func TestBurstArrivesWhole(t *testing.T) {
	const burst = 100
	groupOf(t, 3, func(t *testing.T, all []*Gossip) {
		var members []subscriber
		for i, g := range all {
			members = append(members, ownSubscriber(g))
			if i > 0 {
				dial(t, g.host, all[i-1].host)
			}
		}
		time.Sleep(5 * time.Second)

		for range burst {
			must.Do(members[0].publish(t.Context(), make([]byte, 1000)))
		}
		allReceive(t, members, burst, cacheTime)
	})
}
