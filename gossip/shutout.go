package gossip

import (
	"slices"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"
)

// A Validator may reject what an honest peer sends, such as a message of the application's next release. pubsub has one
// score for all topics, so it does not learn of these verdicts. They shut the peer out of their own topic instead.

// rejectionsMax is how many rejected messages within scoreMemory shut their sender out for as long again. It lets a
// Validator that reports forgeries itself see enough of them for a ban.
const rejectionsMax = 3

// sender is a peer in one topic.
type sender struct {
	topic string
	peer  peer.ID
}

type rejections struct {
	count int
	until time.Time // when they are forgotten
}

// rejectionCache forgets the senders that have been quiet for longest.
type rejectionCache interface {
	Add(sender, rejections) (evicted bool)
	Get(sender) (rejections, bool)
}

// shutouts counts the rejected messages of each sender.
type shutouts struct {
	mu       sync.Mutex // makes add one step
	bySender rejectionCache
}

func newShutouts() *shutouts {
	cache, _ := lru.New[sender, rejections](peersMax) // it fails only without a size
	return &shutouts{bySender: cache}
}

func (s *shutouts) add(from sender) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.of(from)
	r.count++
	if r.count == 1 || r.count == rejectionsMax {
		r.until = time.Now().Add(scoreMemory)
	}
	s.bySender.Add(from, r)
}

func (s *shutouts) of(from sender) rejections {
	if r, _ := s.bySender.Get(from); time.Now().Before(r.until) {
		return r
	}
	return rejections{}
}

// filter removes what a peer sends in the topics that it is shut out of. That must precede pubsub, which would take
// the messages for seen, and so drop the copies that other peers bring.
func (s *shutouts) filter(from peer.ID, rpc *pubsub.RPC) {
	isOut := func(topic string) bool { return s.of(sender{topic, from}).count >= rejectionsMax }
	rpc.Publish = slices.DeleteFunc(rpc.Publish, func(m *pb.Message) bool { return isOut(m.GetTopic()) })
	if c := rpc.Control; c != nil {
		c.Ihave = slices.DeleteFunc(c.Ihave, func(a *pb.ControlIHave) bool { return isOut(a.GetTopicID()) })
		c.Graft = slices.DeleteFunc(c.Graft, func(g *pb.ControlGraft) bool { return isOut(g.GetTopicID()) })
	}
}
