package gossip

import (
	"context"
	"hash/maphash"
	"sync"

	lru "github.com/hashicorp/golang-lru/v2"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// pubsub lowers the score of a peer that announces an ID, and then sends no message with that ID. But in a plain topic
// each program chooses how it names messages, and js-libp2p's default differs from ours. So pubsub does not see the
// announcements of plain topics, and the requests for them (IWANT) are made here.

// seenMax is how many messages of plain topics are remembered. An older one may be requested needlessly.
const seenMax = 4 * recentMax

// hashSet is a set that forgets its oldest members.
type hashSet interface {
	Add(uint64, struct{}) (evicted bool)
	Contains(uint64) bool
}

// requester asks for the unknown messages that are announced in plain topics.
type requester struct {
	seed maphash.Seed
	seen hashSet       // of IDs, whose length their authors choose
	wake chan struct{} // holds a token while requests wait

	mu      sync.Mutex           // guards waiting
	waiting map[peer.ID][]string // at most recentMax IDs for a peer
}

func newRequester() *requester {
	seen, _ := lru.New[uint64, struct{}](seenMax) // it fails only without a size
	return &requester{seed: maphash.MakeSeed(), seen: seen, wake: make(chan struct{}, 1), waiting: make(map[peer.ID][]string)}
}

// addSeen notes a message whose signature is valid.
func (r *requester) addSeen(m *pb.Message) {
	if isPlain(m.GetTopic()) {
		r.seen.Add(maphash.String(r.seed, pubsub.DefaultMsgIdFn(m)), struct{}{})
	}
}

// add schedules a request for the unknown ones among the IDs that a peer has announced.
func (r *requester) add(from peer.ID, ids []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range ids {
		fits := len(id) <= idSizeMax && len(r.waiting[from]) < recentMax
		if fits && !r.seen.Contains(maphash.String(r.seed, id)) {
			r.waiting[from] = append(r.waiting[from], id)
			notify.Send(r.wake)
		}
	}
}

func (r *requester) run(ctx context.Context, out *batcher) {
	for notify.Wait(ctx, r.wake) {
		out.sendControl(ctx, r.take())
	}
}

func (r *requester) take() rpcs {
	r.mu.Lock()
	defer r.mu.Unlock()
	requests := make(rpcs)
	for p, ids := range r.waiting {
		requests[p] = new(pubsub.RPC)
		requests[p].Control = &pb.ControlMessage{Iwant: []*pb.ControlIWant{{MessageIDs: ids}}}
	}
	clear(r.waiting)
	return requests
}

// takePlainAnnouncements moves the announcements of plain topics from an incoming RPC to the requester.
func (g *Gossip) takePlainAnnouncements(from peer.ID, control *pb.ControlMessage) {
	var others []*pb.ControlIHave
	for _, announcement := range control.Ihave {
		switch topic := announcement.GetTopicID(); {
		case !isPlain(topic):
			others = append(others, announcement)
		case g.tracer.joined(topic):
			g.tracer.requester.add(from, announcement.GetMessageIDs())
		}
	}
	control.Ihave = others
}
