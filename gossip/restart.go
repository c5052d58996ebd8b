package gossip

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"google.golang.org/protobuf/proto"
)

// A restarted peer has forgotten two things, and pubsub's score takes both for attacks, up to graylisting. It asks for
// its own last messages, and counts each as a forgery by the neighbour that answers. And it grafts during backoffs.

// pruneBackoff is the time after a PRUNE in which a peer must not graft in a topic.
type pruneBackoff struct {
	end       time.Time
	forgotten bool // possibly: the peer has opened a new stream since
}

// dropRestartEffects removes the parts of an incoming RPC that a restart of either side explains,
// before pubsub can penalise them.
func (g *Gossip) dropRestartEffects(from peer.ID, rpc *pubsub.RPC) {
	self := string(g.host.ID())
	rpc.Publish = slices.DeleteFunc(rpc.Publish, func(m *pb.Message) bool { return string(m.GetFrom()) == self })
	c := rpc.Control
	if c == nil {
		return
	}
	for _, offer := range c.Ihave { // a message's ID begins with its author
		offer.MessageIDs = slices.DeleteFunc(offer.MessageIDs, func(id string) bool { return strings.HasPrefix(id, self) })
	}
	grafts := len(c.Graft)
	c.Graft = slices.DeleteFunc(c.Graft, func(graft *pb.ControlGraft) bool { return g.tracer.mayHaveForgotten(from, graft.GetTopicID()) })
	if len(c.Graft) < grafts {
		g.streams.repeatSoon(from)
	}
	g.tracer.noteBackoffs(from, c.Prune)
}

func (y *tracer) noteBackoffs(p peer.ID, prunes []*pb.ControlPrune) {
	longest := uint64(pubsub.GossipSubPruneBackoff / time.Second)
	y.mu.Lock()
	defer y.mu.Unlock()
	for _, prune := range prunes {
		if y.backoffs[p] == nil && len(y.backoffs) < peersMax {
			y.backoffs[p] = make(map[string]pruneBackoff)
		}
		topic, all := prune.GetTopicID(), y.backoffs[p]
		end := time.Now().Add(time.Duration(min(cmp.Or(prune.GetBackoff(), longest), longest)) * time.Second)
		if _, own := y.own[topic]; own && all != nil && end.After(all[topic].end) {
			all[topic] = pruneBackoff{end: end}
		}
	}
}

// beginStream is called for a peer's new inbound stream. It forgets the peer's topics, as pubsub does, and marks
// its backoffs as possibly forgotten.
func (y *tracer) beginStream(p peer.ID) {
	y.mu.Lock()
	defer y.mu.Unlock()
	clear(y.peers[p].topics)
	for topic, b := range y.backoffs[p] {
		y.backoffs[p][topic] = pruneBackoff{b.end, true}
	}
}

func (y *tracer) mayHaveForgotten(p peer.ID, topic string) bool {
	y.mu.Lock()
	defer y.mu.Unlock()
	b := y.backoffs[p][topic]
	return b.forgotten && time.Now().Before(b.end)
}

// pruneFrames returns the frames of a PRUNE for each backoff that a peer may have forgotten.
func (y *tracer) pruneFrames(p peer.ID) (frames []byte) {
	y.mu.Lock()
	defer y.mu.Unlock()
	for topic, b := range y.backoffs[p] {
		if left := time.Until(b.end); b.forgotten && left > 0 {
			prune := &pb.ControlPrune{TopicID: &topic, Backoff: new(uint64(left/time.Second) + 1)}
			body, _ := proto.Marshal(&pb.RPC{Control: &pb.ControlMessage{Prune: []*pb.ControlPrune{prune}}}) // no field is required
			frames = append(frames, frameOf(body)...)
		}
	}
	return frames
}

func (y *tracer) expireBackoffs() {
	y.mu.Lock()
	defer y.mu.Unlock()
	maps.DeleteFunc(y.backoffs, func(_ peer.ID, all map[string]pruneBackoff) bool {
		maps.DeleteFunc(all, func(_ string, b pruneBackoff) bool { return time.Now().After(b.end) })
		return len(all) == 0
	})
}
