package gossip

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// An announcement (IHAVE) lets a member outside the mesh ask for a message (IWANT) that its own mesh has not brought.
// Stock gossipsub announces everything to a share of all members, most of which never ask. Here announcements follow the
// need: a member that has asked gets all of them for a while, and each other member gets an occasional probe. No
// member's probes depend on the number of others, so Sybils cannot crowd it out.

const (
	// probeGapMax is the longest time between two probes of a member. A quieter topic announces every message to all.
	probeGapMax = time.Minute
	// needTime is how long a request counts. It exceeds probeGapMax, so that a member without a mesh misses nothing.
	needTime = 2 * probeGapMax

	// An announcement waits until the mesh has had its chance, or members would ask for messages that are on their way.
	// That takes up to a round for a small message, and the time of a large one at spreadRate.
	announceRound = 250 * time.Millisecond
	spreadRate    = 100_000 // bytes per second
	spreadTimeMax = offerTime - 2*announceRound
	// offerTime is the age up to which a message is announced. pubsub must still have it when the request comes.
	offerTime = cacheTime / 2

	// recentMax limits the messages that await an announcement or a request. pubsub's own gossip covers any others.
	recentMax = 4096
	// idSizeMax limits their IDs in bytes, since an author chooses the length of its sequence numbers.
	idSizeMax = 128
)

// recent is a message that pubsub still has in its cache.
type recent struct {
	topic, id   string
	author, via peer.ID
	arrived     time.Time
	due         time.Time // for its announcement
}

// announcer holds the recent messages, and announces each when it is due.
type announcer struct {
	host   host.Host
	tracer *tracer
	wake   chan struct{} // holds a token when recent has gained a message
	large  chan recent   // see shortcut.go

	mu     sync.Mutex // guards recent
	recent []recent
}

// add schedules the announcement of a valid message.
func (a *announcer) add(m *pb.Message, via peer.ID) {
	id := pubsub.DefaultMsgIdFn(m)
	if len(id) > idSizeMax {
		return
	}
	spreadTime := min(time.Duration(len(m.Data))*time.Second/spreadRate, spreadTimeMax)
	now := time.Now()
	message := recent{topic: m.GetTopic(), id: id, author: peer.ID(m.From), via: via, arrived: now, due: now.Add(spreadTime)}
	if len(m.Data) >= largeSize {
		a.addLarge(message)
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.recent) < recentMax {
		a.recent = append(a.recent, message)
		notify.Send(a.wake)
	}
}

// run announces in rounds while there are recent messages.
func (a *announcer) run(ctx context.Context, out *batcher) {
	var lastRound time.Time
	for notify.Wait(ctx, a.wake) && backoff.Sleep(ctx, announceRound) {
		byTopic, now := a.takeStock()
		announcements := make(rpcs)
		for _, topic := range sorted(byTopic) {
			a.announce(announcements, topic, byTopic[topic], lastRound)
		}
		lastRound = now
		out.sendControl(ctx, announcements)
	}
}

// takeStock drops the expired messages, and returns those that are due by now, or were before.
func (a *announcer) takeStock() (byTopic map[string][]recent, now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now = time.Now()
	a.recent = slices.DeleteFunc(a.recent, func(m recent) bool { return now.Sub(m.arrived) > offerTime })
	if len(a.recent) > 0 {
		notify.Send(a.wake)
	}

	byTopic = make(map[string][]recent)
	for _, m := range a.recent {
		if m.due.Before(now) {
			byTopic[m.topic] = append(byTopic[m.topic], m)
		}
	}
	return byTopic, now
}

// announce adds one topic's announcements to those of a round.
func (a *announcer) announce(announcements rpcs, topic string, all []recent, lastRound time.Time) {
	fresh := slices.DeleteFunc(slices.Clone(all), func(m recent) bool { return m.due.Before(lastRound) })
	own := slices.DeleteFunc(slices.Clone(fresh), func(m recent) bool { return m.author != a.host.ID() })

	a.tracer.eachLazy(topic, func(p peer.ID, member *membership, asked time.Time) {
		now := time.Now()
		wasNeedy := member.isNeedy
		member.isNeedy = now.Sub(asked) < needTime

		var ids []string
		switch {
		case member.isNeedy && !wasNeedy: // it may have missed others before it asked for one
			ids = idsFor(p, all)
		case member.isNeedy:
			ids = idsFor(p, fresh)
		case now.After(member.nextProbe):
			ids = idsFor(p, fresh)
			if len(ids) > len(own) { // the flood may have brought it those
				member.nextProbe = now.Add(rand.N(probeGapMax))
			}
		default: // no other member may have these
			ids = idsFor(p, own)
		}
		announcements.addIHave(p, topic, ids)
	})
}

// idsFor returns the IDs of the messages that a member may lack.
func idsFor(p peer.ID, messages []recent) (ids []string) {
	for _, m := range messages {
		if m.author != p && m.via != p {
			ids = append(ids, m.id)
		}
	}
	return ids
}

func (r rpcs) addIHave(to peer.ID, topic string, ids []string) {
	if len(ids) == 0 {
		return
	}
	if r[to] == nil {
		r[to] = new(pubsub.RPC)
		r[to].Control = new(pb.ControlMessage)
	}
	control := r[to].Control
	control.Ihave = append(control.Ihave, &pb.ControlIHave{TopicID: &topic, MessageIDs: ids})
}

// membership is the announcer's record of one peer in one topic.
type membership struct {
	nextProbe time.Time
	isNeedy   bool // in the last round
}

// eachLazy visits the members of a topic that are outside the mesh, with the time of their last request. It resets the
// records of the others, so that a pruned member is probed at once.
func (y *tracer) eachLazy(topic string, visit func(p peer.ID, member *membership, asked time.Time)) {
	y.mu.Lock()
	defer y.mu.Unlock()
	for p, a := range y.peers {
		member, in := a.topics[topic]
		if !in {
			continue
		}
		if a.isEager(topic) {
			member = membership{}
		} else {
			visit(p, &member, a.asked)
		}
		a.topics[topic] = member
	}
}

// noteRequest records that a peer has asked for a message.
func (y *tracer) noteRequest(from peer.ID) {
	y.mu.Lock()
	defer y.mu.Unlock()
	if a, known := y.peers[from]; known {
		a.asked = time.Now()
		y.peers[from] = a
	}
}
