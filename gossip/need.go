package gossip

import (
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"
)

// A member is needy for a while after it has asked for a message. One that is denied a place in the mesh may have no
// other source, so it is probed: it hears of the next message, and can ask for that. A need ends with such a probe too, so
// that it outlasts a silence in the topic.

// needTime is how long a request counts. A member without a mesh grafts again after a minute, and is then probed anew.
const needTime = 2 * time.Minute

// need is a period in which a member is needy.
type need struct{ since, until time.Time }

func (n need) extended(now time.Time) need {
	if now.After(n.until) {
		n.since = now
	}
	n.until = now.Add(needTime)
	return n
}

// noteRequest records that a peer has asked for a message. A request names no topic, so it counts in all.
func (y *tracer) noteRequest(from peer.ID) {
	y.mu.Lock()
	defer y.mu.Unlock()
	if a, known := y.peers[from]; known {
		a.asked = a.asked.extended(time.Now())
		y.peers[from] = a
	}
}

// noteDenials records the topics in which this peer has pruned another.
func (y *tracer) noteDenials(to peer.ID, prunes []*pb.ControlPrune) {
	y.mu.Lock()
	defer y.mu.Unlock()
	topics := y.peers[to].topics
	for _, prune := range prunes {
		if _, in := topics[prune.GetTopicID()]; in {
			topics[prune.GetTopicID()] = membership{denied: true}
		}
	}
}

// noteProbe records that a member hears of a message which it may lack.
func (y *tracer) noteProbe(p peer.ID, m recent) {
	y.mu.Lock()
	defer y.mu.Unlock()
	if _, in := y.peers[p].topics[m.topic]; in {
		y.peers[p].topics[m.topic] = membership{probed: m.arrived}
	}
}

// membership is the record of one peer in one topic.
type membership struct {
	denied bool      // it has been pruned since its last probe
	probed time.Time // the arrival of the message of that probe
}

// listener is a member as the announcer sees it at one moment.
type listener struct {
	id      peer.ID
	grafted time.Time // zero outside the mesh
	asked   need
	isDrawn bool // see draw
	membership
}

// audience returns the members of a topic that understand announcements.
func (y *tracer) audience(topic string) (members []listener) {
	y.mu.Lock()
	defer y.mu.Unlock()
	for p, a := range y.peers {
		membership, in := a.topics[topic]
		if in && a.protocol != pubsub.FloodSubID {
			members = append(members, listener{id: p, grafted: a.meshes[topic], asked: a.asked, membership: membership})
		}
	}
	return members
}

// needs reports whether a member should hear of a message.
func (l listener) needs(m recent) bool {
	switch {
	case m.isHeldBy(l.id):
		return false
	case !l.grafted.IsZero(): // the mesh has brought it only the later messages
		return !m.arrived.After(l.grafted)
	default:
		return m.spread == rare || l.isNeedy() || l.isDrawn
	}
}

func (l listener) isNeedy() bool { return l.denied || l.probed.Before(l.asked.until) }
