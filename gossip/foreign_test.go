package gossip

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// attachForeign is attachStock for programs that speak no protocol of ours.
func attachForeign(t *testing.T, all []*Gossip, options func() []pubsub.Option) []subscriber {
	members := []subscriber{ownSubscriber(all[0])}
	for _, g := range all[1:] {
		g.host.RemoveStreamHandler(nodeProtocol)
		members = append(members, stockSubscriber(must.Get(pubsub.NewGossipSub(t.Context(), g.host, options()...))))
		dial(t, g.host, all[0].host)
	}
	time.Sleep(5 * time.Second)
	return members
}

// inOrder is Kubo's validator, for one author.
func inOrder() []pubsub.Option {
	var highest uint64
	check := func(_ context.Context, _ peer.ID, m *pubsub.Message) pubsub.ValidationResult {
		if seqnoOf(m) <= highest {
			return pubsub.ValidationIgnore
		}
		highest = seqnoOf(m)
		return pubsub.ValidationAccept
	}
	return []pubsub.Option{pubsub.WithValidateWorkers(1), pubsub.WithDefaultValidator(check, pubsub.WithValidatorInline(true))}
}

// withOtherIDs names messages as no Go program does, and so does js-libp2p.
func withOtherIDs() []pubsub.Option {
	id := func(m *pb.Message) string { return pubsub.DefaultMsgIdFn(m)[2:] }
	return []pubsub.Option{pubsub.WithMessageIdFn(id), pubsub.WithFloodPublish(true)}
}

func TestKuboGetsALargeMessageBeforeTheNextOne(t *testing.T) {
	groupOf(t, 13, func(t *testing.T, all []*Gossip) {
		members := attachForeign(t, all, inOrder)
		must.Do(members[0].publish(t.Context(), make([]byte, 500_000)))
		time.Sleep(500 * time.Millisecond)
		must.Do(members[0].publish(t.Context(), []byte("caption")))
		allReceive(t, members, 2, cacheTime)
	})
}

func TestProgramsWithOtherMessageIDsStayHeard(t *testing.T) {
	groupOf(t, 11, func(t *testing.T, all []*Gossip) {
		members := attachForeign(t, all, withOtherIDs)
		for round := range 60 {
			for _, m := range members[1:] {
				must.Do(m.publish(t.Context(), fmt.Append(nil, round)))
			}
			allReceive(t, members[:1], len(members)-1, time.Second)
			time.Sleep(time.Second)
		}
	})
}

func TestOtherProgramsGetOneAnnouncementASecond(t *testing.T) {
	groupOf(t, 11, func(t *testing.T, all []*Gossip) {
		var mu sync.Mutex
		shortest := time.Hour
		members := attachForeign(t, all, func() []pubsub.Option {
			var last time.Time
			return []pubsub.Option{pubsub.WithFloodPublish(true), pubsub.WithAppSpecificRpcInspector(func(_ peer.ID, rpc *pubsub.RPC) error {
				if len(rpc.GetControl().GetIhave()) > 0 {
					mu.Lock()
					defer mu.Unlock()
					shortest, last = min(shortest, time.Since(last)), time.Now()
				}
				return nil
			})}
		})
		for _, g := range all[1:] {
			all[0].host.Peerstore().RecordLatency(g.host.ID(), 40*time.Millisecond) // so that shortcuts are possible
		}

		const messages = 25
		for range messages {
			must.Do(members[1].publish(t.Context(), make([]byte, largeSize)))
			time.Sleep(200 * time.Millisecond)
		}
		allReceive(t, members, messages, cacheTime)
		mu.Lock()
		defer mu.Unlock()
		if shortest < time.Second || shortest == time.Hour {
			t.Errorf("the shortest time between two announcements is %v", shortest)
		}
	})
}
