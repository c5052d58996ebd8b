package gossip

import (
	"context"
	"testing"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// inStar connects 24 members to the first one alone, so most of them have no mesh. Every other one runs the stock library.
func inStar(t *testing.T, try func(t *testing.T, members []subscriber)) {
	groupOf(t, 25, func(t *testing.T, all []*Gossip) {
		members := []subscriber{ownSubscriber(all[0])}
		for i, g := range all[1:] {
			if i%2 == 0 {
				members = append(members, ownSubscriber(g))
			} else {
				members = append(members, stockSubscriber(must.Get(pubsub.NewGossipSub(t.Context(), g.host))))
			}
			dial(t, g.host, all[0].host)
		}
		time.Sleep(5 * time.Second) // of virtual time
		try(t, members)
	})
}

func allReceive(t *testing.T, members []subscriber, messages int, limit time.Duration) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	for i, member := range members {
		for n := range messages {
			if err := member.next(ctx); err != nil {
				t.Fatalf("member %d has %d of %d messages: %v", i, n, messages, err)
			}
		}
	}
}

func TestMembersWithoutAMeshMissNothing(t *testing.T) {
	inStar(t, func(t *testing.T, members []subscriber) {
		const burst = 8
		for i, pause := range []time.Duration{0, time.Second, 40 * time.Second, needTime, 0, 90 * time.Second} {
			time.Sleep(pause)
			for range burst {
				must.Do(members[1+2*i].publish(t.Context(), []byte("hello")))
				time.Sleep(100 * time.Millisecond)
			}
			allReceive(t, members, burst, time.Second)
		}
	})
}

func TestMembersBeyondTheFloodAskTheAuthor(t *testing.T) {
	inStar(t, func(t *testing.T, members []subscriber) {
		must.Do(members[0].publish(t.Context(), make([]byte, 200_000)))
		allReceive(t, members, 1, cacheTime)
	})
}

func TestFloodFitsTheUplink(t *testing.T) {
	for name, c := range map[string]struct {
		uplink     int64
		size, want int
	}{
		"a small message":  {0, 1000, 60},
		"a medium one":     {0, 60_000, 20},
		"a large one":      {0, 500_000, meshSize},
		"a limited uplink": {62_500, 1000, 30},
	} {
		t.Run(name, func(t *testing.T) {
			pairOf(t, func(t *testing.T, g, _ *Gossip) {
				g.o.Uplink = func() int64 { return c.uplink }
				rpc := new(pubsub.RPC)
				rpc.Publish = []*pb.Message{{Topic: new("the news"), Data: make([]byte, c.size)}}
				proposed := make(rpcs)
				for i := range 60 {
					proposed[peer.ID(rune(i))] = rpc
				}
				meshed := peer.ID(rune(7))
				g.tracer.OnNewOutboundStream(meshed, pubsub.GossipSubID_v12)
				g.tracer.Graft(meshed, "the news")

				if chosen := g.flood(proposed); len(chosen) != c.want || chosen[meshed] == nil {
					t.Errorf("the flood has %d recipients, want %d with the mesh", len(chosen), c.want)
				}
			})
		})
	}
}

func TestOnlyMembersInNeedGetEveryAnnouncement(t *testing.T) {
	pairOf(t, func(t *testing.T, g, _ *Gossip) {
		must.Get(g.Filter("served", true, "news"))
		must.Get(g.Filter("needy", true, "news"))
		g.tracer.noteRequest("needy")

		const messages = 100
		got := make(map[peer.ID]int)
		for range messages {
			lastRound := time.Now()
			time.Sleep(time.Second)
			announcements := make(rpcs)
			g.announcer.announce(announcements, "news", []recent{{id: "id", due: lastRound}}, lastRound)
			for p := range announcements {
				got[p]++
			}
		}
		if got["needy"] != messages || got["served"] < 2 || got["served"] > messages/5 {
			t.Errorf("of %d messages, %d are announced to the needy member, and %d to the other", messages, got["needy"], got["served"])
		}
	})
}
