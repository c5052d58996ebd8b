package gossip

import (
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/gossip/internal/discovery"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// presence is what has happened to the members of topics, and nobody has taken note of.
type presence struct {
	met     map[peer.ID]struct{}         // they came into a topic of this peer, or said where they listen
	lost    map[peer.ID]discovery.Reason // they were in one, and are not connected any more
	entered map[string]struct{}          // topics that this peer has come into
	emptied map[string]struct{}          // topics of which the last member was lost
}

func newPresence() presence {
	return presence{make(map[peer.ID]struct{}), make(map[peer.ID]discovery.Reason), make(map[string]struct{}), make(map[string]struct{})}
}

// takePresence returns what has happened since it was called last.
func (y *tracer) takePresence() presence {
	y.mu.Lock()
	defer y.mu.Unlock()
	p := y.presence
	y.presence = newPresence()
	return p
}

// meet has a peer noted as a member of the topics that it shares with this one.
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

// enter notes that this peer is in a topic, and has those dialled who were in it before. It may be called
// again: there may be more of them.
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

// leave notes that this peer is not in a topic any more.
func (y *tracer) leave(topic string) {
	y.mu.Lock()
	defer y.mu.Unlock()
	delete(y.own, topic)
	delete(y.presence.entered, topic)
}

// joined tells whether this peer is in a topic.
func (y *tracer) joined(topic string) bool {
	y.mu.Lock()
	defer y.mu.Unlock()
	_, in := y.own[topic]
	return in
}

// keys are those of the topics that this peer is in.
func (y *tracer) keys() map[topicKey]struct{} {
	y.mu.Lock()
	defer y.mu.Unlock()
	keys := make(map[topicKey]struct{}, len(y.own))
	for topic := range y.own {
		keys[keyOf(topic)] = struct{}{}
	}
	return keys
}

// memberCount is how many connected peers are in a topic.
func (y *tracer) memberCount(topic string) int {
	y.mu.Lock()
	defer y.mu.Unlock()
	return y.memberCountLocked(topic)
}

// peerLeft notes that a peer has left a topic. mu is held.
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

// goodbyeTime is how soon after it has left a topic a peer is gone that ends: most programs say so first.
const goodbyeTime = 5 * time.Second

// peerLost has a peer dialled again that is gone, if it was in a topic with this one. mu is held.
func (y *tracer) peerLost(p peer.ID) {
	a := y.peers[p]
	delete(y.peers, p)
	for topic, at := range a.left {
		if time.Since(at) < goodbyeTime {
			a.topics[topic] = struct{}{}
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

// memberCountLocked is how many connected peers are in a topic. mu is held.
func (y *tracer) memberCountLocked(topic string) (n int) {
	for _, a := range y.peers {
		if _, in := a.topics[topic]; in {
			n++
		}
	}
	return n
}

// sharedTopics are the topics that a peer is in with this one.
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

// sorted are the keys of a set, in an order that does not depend on the set.
func sorted[K ~string, V any](set map[K]V) []K { return slices.Sorted(maps.Keys(set)) }
