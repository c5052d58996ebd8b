package gossip

import (
	"context"
	"fmt"
	"slices"
	"sync"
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
					must.Do(g.host.Peerstore().AddProtocols(peer.ID(rune(i)), nodeProtocol))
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

func TestAnnouncementsFollowTheNeed(t *testing.T) {
	const author, dialled, inbound, otherInbound = 1, 2, 3, 4
	needy, everyone := []peer.ID{"asked", "denied", "grafted"}, []peer.ID{"asked", "denied", "grafted", "served"}
	for name, c := range map[string]struct {
		senders []int
		want    []peer.ID
	}{
		"one copy":                     {[]int{dialled}, everyone},
		"two from one peer":            {[]int{dialled, dialled}, everyone},
		"echoes of strangers":          {[]int{author, inbound, otherInbound}, everyone},
		"a second from a dialled peer": {[]int{author, dialled}, needy},
		"the first from one":           {[]int{dialled, inbound}, needy},
	} {
		t.Run(name, func(t *testing.T) {
			groupOf(t, 5, func(t *testing.T, all []*Gossip) {
				g := all[0]
				dial(t, all[inbound].host, g.host)
				dial(t, all[otherInbound].host, g.host)
				dial(t, g.host, all[author].host)
				dial(t, g.host, all[dialled].host)
				for _, p := range append(everyone, "meshed") {
					must.Get(g.Filter(p, true, "news"))
				}
				g.tracer.Graft("meshed", "news")
				g.tracer.noteRequest("served")
				time.Sleep(needTime)
				g.tracer.noteProbe("served", recent{topic: "news", arrived: time.Now()})
				g.tracer.noteRequest("asked")
				g.tracer.noteDenials("denied", []*pb.ControlPrune{{TopicID: new("news")}})

				for i := range recentMax + 1 { // a busy topic takes nothing from the others
					g.announcer.add(&pb.Message{Topic: new("busy"), Seqno: fmt.Append(nil, i)}, "", rare)
				}
				m := &pb.Message{Topic: new("news"), From: []byte(all[author].host.ID())}
				g.announcer.add(m, all[c.senders[0]].host.ID(), rare)
				for _, sender := range c.senders[1:] {
					g.announcer.addCopy(m, all[sender].host.ID())
				}
				g.tracer.Graft("grafted", "news")
				time.Sleep(announceRound)

				due := g.announcer.takeDue(time.Now())["news"]
				announcements := make(rpcs)
				for _, member := range g.tracer.audience("news") { // none is drawn
					announcements.addIHave(member.id, "news", g.announcer.choose(member, due))
				}
				if got := sorted(announcements); !slices.Equal(got, c.want) {
					t.Errorf("%#v hear of the message, want %#v", got, c.want)
				}
				if slices.ContainsFunc(g.tracer.audience("news"), func(l listener) bool { return l.denied }) {
					t.Error("a member awaits a second probe")
				}
			})
		})
	}
}

// However many members claim a message, and however often, the others still hear of it.
func TestAnnouncementSparesOnlyItsSender(t *testing.T) {
	pairOf(t, func(t *testing.T, g, _ *Gossip) {
		m := &pb.Message{Topic: new("news"), Seqno: []byte("1")}
		id := pubsub.DefaultMsgIdFn(m)
		g.announcer.add(m, "", rare)
		announce := func(from peer.ID, topic string, ids ...string) {
			must.Get(g.Filter(from, true, "news"))
			sent := make(rpcs)
			sent.addIHave(g.host.ID(), topic, ids)
			must.Do(g.inspect(from, sent[g.host.ID()]))
		}

		announce("other message", "news", "2")
		announce("other topic", "sport", id)
		for i := range holdersMax {
			announce(peer.ID(fmt.Sprint("holder ", i)), "news", id, id)
		}
		announce("beyond the limit", "news", id)
		time.Sleep(announceRound)

		due := g.announcer.takeDue(time.Now())["news"]
		announcements := make(rpcs)
		for _, member := range g.tracer.audience("news") { // none is drawn
			announcements.addIHave(member.id, "news", g.announcer.choose(member, due))
		}
		want := []peer.ID{"beyond the limit", "other message", "other topic"}
		if got := sorted(announcements); !slices.Equal(got, want) {
			t.Errorf("%#v hear of the message, want %#v", got, want)
		}
	})
}

// A member with a mute mesh must not depend on luck again after each silence of its topic.
func TestNeedOutlastsASilence(t *testing.T) {
	pairOf(t, func(t *testing.T, g, _ *Gossip) {
		must.Get(g.Filter("victim", true, "news"))
		hearsAfterASilence := func() bool {
			time.Sleep(2 * needTime)
			message := recent{topic: "news", id: "1", arrived: time.Now(), spread: common}
			return len(g.announcer.choose(g.tracer.audience("news")[0], []recent{message})) == 1
		}

		for range 2 {
			g.tracer.noteRequest("victim")
			if !hearsAfterASilence() {
				t.Fatal("a member that asked for the last message does not hear of the next")
			}
		}
		if hearsAfterASilence() {
			t.Error("a member that has stopped asking still hears of common messages")
		}
	})
}

func TestLargeMessageBeforeTheFirstMesh(t *testing.T) {
	groupOf(t, 11, func(t *testing.T, all []*Gossip) {
		members := attachStock(t, all)
		time.Sleep(300 * time.Millisecond)
		must.Do(members[0].publish(t.Context(), make([]byte, 500_000)))
		allReceive(t, members, 1, cacheTime)
	})
}

// attachStock returns the first peer's subscriber, and a stock one for each other peer, connected to the first.
func attachStock(t *testing.T, all []*Gossip) []subscriber {
	hub := all[0]
	members := []subscriber{ownSubscriber(hub)}
	var dials sync.WaitGroup
	for _, g := range all[1:] {
		members = append(members, stockSubscriber(must.Get(pubsub.NewGossipSub(t.Context(), g.host, pubsub.WithFloodPublish(true)))))
		hub.host.Peerstore().RecordLatency(g.host.ID(), 40*time.Millisecond)
		dials.Go(func() { dial(t, g.host, hub.host) })
	}
	dials.Wait()
	return members
}

// The first author reaches every member itself, so none has asked for anything when the second needs the hub.
func TestMemberThatWasServedHearsOfTheNextMessage(t *testing.T) {
	groupOf(t, 17, func(t *testing.T, all []*Gossip) {
		members := attachStock(t, all)
		for _, g := range all[3:] {
			dial(t, g.host, all[1].host)
		}
		time.Sleep(5 * time.Second)
		must.Do(members[1].publish(t.Context(), []byte("first")))
		allReceive(t, members, 1, time.Second)

		all[1].host.Close()
		time.Sleep(2 * time.Second)
		must.Do(members[2].publish(t.Context(), []byte("second")))
		allReceive(t, members[2:], 1, time.Second)
	})
}

func TestShortcutsLeaveRoomForTheRounds(t *testing.T) {
	groupOf(t, 11, func(t *testing.T, all []*Gossip) {
		members := attachStock(t, all)
		time.Sleep(5 * time.Second)
		const messages = 30
		for range messages {
			must.Do(members[1].publish(t.Context(), make([]byte, largeSize)))
			time.Sleep(50 * time.Millisecond)
		}
		allReceive(t, members, messages, cacheTime)
	})
}

func TestShortcutsGoToTheNearestMembersThatLackAMessage(t *testing.T) {
	groupOf(t, 7, func(t *testing.T, all []*Gossip) {
		g := all[0]
		var members []peer.ID
		for _, other := range all[1:] {
			dial(t, g.host, other.host)
			must.Get(g.Filter(other.host.ID(), true, "news"))
			members = append(members, other.host.ID())
		}
		must.Get(g.Filter("unmeasured", true, "news"))
		for i, p := range members {
			g.host.Peerstore().RecordLatency(p, time.Duration(1+i)*time.Millisecond)
		}
		g.tracer.Graft(members[2], "news")
		time.Sleep(time.Second)

		got := g.announcer.nearest(recent{topic: "news", author: members[0], via: members[1], arrived: time.Now()})
		if want := members[3:5]; !slices.Equal(got, want) {
			t.Errorf("the shortcuts go to %v, want %v", got, want)
		}
	})
}
