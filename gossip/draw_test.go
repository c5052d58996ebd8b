package gossip

import (
	"fmt"
	"sync"
	"testing"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// victim is a member whose mesh is full of Sybils, as an honest neighbour sees it: it refuses every graft. It counts
// the messages that it hears of, but stays before its first request.
type victim struct {
	mu    sync.Mutex // guards heard
	heard map[string]bool
}

func newVictim(t *testing.T, h host.Host) *victim {
	v := &victim{heard: make(map[string]bool)}
	noMesh := pubsub.DefaultGossipSubParams()
	noMesh.D, noMesh.Dlo, noMesh.Dhi, noMesh.Dout, noMesh.Dscore = 0, 0, 0, 0, 0
	options := []pubsub.Option{pubsub.WithGossipSubParams(noMesh), pubsub.WithAppSpecificRpcInspector(v.takeAnnouncements)}
	stockSubscriber(must.Get(pubsub.NewGossipSub(t.Context(), h, options...)))
	return v
}

func (v *victim) takeAnnouncements(_ peer.ID, rpc *pubsub.RPC) error {
	if rpc.Control == nil {
		return nil
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, announcement := range rpc.Control.Ihave {
		for _, id := range announcement.MessageIDs {
			v.heard[id] = true
		}
	}
	rpc.Control.Ihave = nil
	return nil
}

func (v *victim) count() int {
	v.mu.Lock()
	defer v.mu.Unlock()
	return len(v.heard)
}

// The neighbour's own mesh is healthy, so nothing shows it a need. The shares are those of stock gossipsub,
// which tells a quarter of the members outside the mesh, and at least six, three times.
func TestMemberAmongSybilsHearsAsMuchAsWithStockGossip(t *testing.T) {
	const messages = 100
	for outsiders, want := range map[int]float64{6: 1, 12: 0.875, 20: 0.657, 40: 0.578} {
		t.Run(fmt.Sprint(outsiders), func(t *testing.T) {
			groupOf(t, 4+outsiders, func(t *testing.T, all []*Gossip) {
				author, neighbour := ownSubscriber(all[0]), all[1]
				ownSubscriber(neighbour)
				for _, forwarder := range all[2:4] {
					ownSubscriber(forwarder)
					dial(t, forwarder.host, all[0].host)
					dial(t, neighbour.host, forwarder.host)
				}
				var victims []*victim
				for _, g := range all[4:] {
					victims = append(victims, newVictim(t, g.host))
					dial(t, g.host, neighbour.host)
				}
				time.Sleep(15 * time.Second) // of virtual time, until all have refused a graft

				for range messages {
					must.Do(author.publish(t.Context(), []byte("hello")))
					time.Sleep(announceGap)
				}
				time.Sleep(2 * time.Second)

				total, least := 0, messages
				for _, v := range victims {
					total += v.count()
					least = min(least, v.count())
				}
				share := float64(total) / float64(messages*outsiders)
				t.Logf("the members hear of %.1f %% of the messages, and each of at least %d", 100*share, least)
				if share < want || float64(least) < want*messages/2 {
					t.Errorf("want %.1f %%, and half of that for each", 100*want)
				}
			})
		})
	}
}

// Sybils could otherwise stop all announcements of a topic with a thousand messages a second.
func TestBusyTopicMakesRoomForNewMessages(t *testing.T) {
	pairOf(t, func(t *testing.T, g, _ *Gossip) {
		for second := range 10 {
			for i := range recentMax / 2 {
				g.announcer.add(&pb.Message{Topic: new("busy"), Seqno: fmt.Append(nil, second, i)}, "", common)
			}
			time.Sleep(time.Second)
			g.announcer.takeDue(time.Now())
		}
		if n := g.Stats().Unsent; n > 0 {
			t.Errorf("%d messages are not announced", n)
		}
	})
}
