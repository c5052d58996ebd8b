package gossip

import (
	"cmp"
	"math"
	"math/rand/v2"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/time/rate"
	"google.golang.org/protobuf/proto"
)

// An author sends its message to all connected members, which saves hops and passes a mesh of attackers. But the copies
// share one uplink, and many large ones would all arrive late. So the flood has a budget.

const (
	// floodTime is how long a flood may occupy the uplink. By then the mesh has spread a small message.
	floodTime = 500 * time.Millisecond
	// uplinkDefault is the assumed uplink in bytes per second, that of an ordinary home.
	uplinkDefault = 20_000_000 / 8
)

// flood chooses the recipients of an own message among the members that pubsub proposes. The others get an announcement.
func (g *Gossip) flood(proposed rpcs) rpcs {
	members := sorted(proposed)
	if len(members) == 0 {
		return nil
	}
	rpc := proposed[members[0]]
	message := rpc.Publish[0]
	size := proto.Size(message)
	g.updateFloodBudget()

	// The mesh gets the message at any price, and so do other programs (foreign.go). Other members stand in while it is incomplete.
	rand.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	eager, lazy := g.tracer.splitEager(message.GetTopic(), members)
	required := max(len(eager), meshSize)
	chosen := make(rpcs)
	for i, p := range append(eager, lazy...) {
		isAffordable := g.floodBudget.AllowN(time.Now(), size)
		if isAffordable || i < required || isForeign(g.host, p, message.GetTopic()) {
			chosen[p] = rpc
		}
	}

	spread := common // it is announced too: pubsub may yet drop the copy of a slow member
	if len(chosen) < len(members) {
		spread = rare
	}
	g.announcer.add(message, g.host.ID(), spread)
	return chosen
}

func (g *Gossip) updateFloodBudget() {
	var uplink int64
	if g.o.Uplink != nil {
		uplink = max(g.o.Uplink(), 0)
	}
	bytesPerSecond := float64(cmp.Or(uplink, uplinkDefault))
	if g.floodBudget == nil || g.floodBudget.Limit() != rate.Limit(bytesPerSecond) {
		burst := min(bytesPerSecond*floodTime.Seconds(), math.MaxInt32)
		g.floodBudget = rate.NewLimiter(rate.Limit(bytesPerSecond), int(burst))
	}
}

// splitEager divides members into those to which pubsub forwards whole messages, and those that must ask for them.
func (y *tracer) splitEager(topic string, members []peer.ID) (eager, lazy []peer.ID) {
	y.mu.Lock()
	defer y.mu.Unlock()
	for _, p := range members {
		if y.peers[p].isEager(topic) {
			eager = append(eager, p)
		} else {
			lazy = append(lazy, p)
		}
	}
	return eager, lazy
}

func (a peerState) isEager(topic string) bool {
	_, inMesh := a.meshes[topic]
	return inMesh || a.protocol == pubsub.FloodSubID
}
