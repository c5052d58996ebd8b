package gossip

import (
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/gossip/internal/discovery"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// presence collects the membership events that the discoverer has not handled yet.
type presence struct {
	met     map[peer.ID]struct{}         // peers that joined a shared topic, or whose addresses became known
	lost    map[peer.ID]discovery.Reason // members that have disconnected, with the reason to redial them
	entered map[string]struct{}          // topics that this peer has joined
	emptied map[string]struct{}          // topics that have lost their last connected member
}

func newPresence() presence {
	return presence{make(map[peer.ID]struct{}), make(map[peer.ID]discovery.Reason), make(map[string]struct{}), make(map[string]struct{})}
}

// takePresence returns the events since the last call.
func (y *tracer) takePresence() presence {
	y.mu.Lock()
	defer y.mu.Unlock()
	p := y.presence
	y.presence = newPresence()
	return p
}

// meet queues a peer to be recorded as a member, if it shares a topic with this one.
func (y *tracer) meet(p peer.ID) {
	y.mu.Lock()
	defer y.mu.Unlock()
	y.meetLocked(p)
}

// meetLocked is meet with mu held.
func (y *tracer) meetLocked(p peer.ID) {
	for topic := range y.peers[p].topics {
		if _, shared := y.own[topic]; shared {
			y.presence.met[p] = struct{}{}
			delete(y.presence.lost, p)
			notify.Send(y.news)
			return
		}
	}
}

// enter records that this peer has joined a topic, and queues dials to its remembered members. It may be called
// again when the book has gained members.
func (y *tracer) enter(topic string) {
	y.mu.Lock()
	defer y.mu.Unlock()
	defer notify.Send(y.news)
	y.presence.entered[topic] = struct{}{}
	if _, again := y.own[topic]; again {
		return // its connected members are noted already
	}
	y.own[topic] = struct{}{}
	for p, a := range y.peers {
		if _, in := a.topics[topic]; in {
			y.presence.met[p] = struct{}{}
		}
	}
}

// leave records that this peer has left a topic.
func (y *tracer) leave(topic string) {
	y.mu.Lock()
	defer y.mu.Unlock()
	delete(y.own, topic)
	delete(y.presence.entered, topic)
}

// joined reports whether this peer is in a topic.
func (y *tracer) joined(topic string) bool {
	y.mu.Lock()
	defer y.mu.Unlock()
	_, in := y.own[topic]
	return in
}

// keys returns the keys of this peer's topics.
func (y *tracer) keys() map[topicKey]struct{} {
	y.mu.Lock()
	defer y.mu.Unlock()
	keys := make(map[topicKey]struct{}, len(y.own))
	for topic := range y.own {
		keys[keyOf(topic)] = struct{}{}
	}
	return keys
}

// memberCount returns how many connected peers are in a topic.
func (y *tracer) memberCount(topic string) int {
	y.mu.Lock()
	defer y.mu.Unlock()
	return y.memberCountLocked(topic)
}

// peerLeft records that a peer has unsubscribed from a topic. mu is held.
func (y *tracer) peerLeft(a peerState, topic string) {
	_, was := a.topics[topic]
	_, shared := y.own[topic]
	delete(a.topics, topic)
	if !was || !shared {
		return
	}
	a.left[topic] = time.Now()
	if y.memberCountLocked(topic) == 0 {
		y.presence.emptied[topic] = struct{}{}
		notify.Send(y.news)
	}
}

// goodbyeTime is how long before a disconnection an unsubscription counts as part of a shutdown. Most programs
// unsubscribe first, and such a peer is still redialled.
const goodbyeTime = 5 * time.Second

// peerLost forgets a disconnected peer, and queues a redial if it shared a topic with this one. mu is held.
func (y *tracer) peerLost(p peer.ID) {
	a := y.peers[p]
	delete(y.peers, p)
	for topic, at := range a.left {
		if time.Since(at) < goodbyeTime {
			a.topics[topic] = membership{}
		}
	}
	why := discovery.Heard
	for topic := range a.topics {
		if _, shared := y.own[topic]; !shared {
			continue
		}
		why = min(why, discovery.Spare)
		switch left := y.memberCountLocked(topic); {
		case left == 0:
			y.presence.emptied[topic] = struct{}{}
			fallthrough
		case left < discovery.Enough:
			why = discovery.Missed
		}
	}
	if why != discovery.Heard {
		y.presence.lost[p] = why
		notify.Send(y.news)
	}
}

// memberCountLocked is memberCount with mu held.
func (y *tracer) memberCountLocked(topic string) (n int) {
	for _, a := range y.peers {
		if _, in := a.topics[topic]; in {
			n++
		}
	}
	return n
}

// sharedTopics returns the topics that both p and this peer are in.
func (y *tracer) sharedTopics(p peer.ID) (topics []string) {
	y.mu.Lock()
	defer y.mu.Unlock()
	for topic := range y.peers[p].topics {
		if _, shared := y.own[topic]; shared {
			topics = append(topics, topic)
		}
	}
	slices.Sort(topics)
	return topics
}

// sorted returns a map's keys in a deterministic order.
func sorted[K ~string, V any](set map[K]V) []K { return slices.Sorted(maps.Keys(set)) }
