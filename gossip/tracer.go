package gossip

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// peersMax bounds how many peers are tracked. It is far more than a host keeps connections to; beyond it,
// subscriptions are refused.
const peersMax = 8192

// tracer is pubsub's RawTracer and SubscriptionFilter. It counts for Stats, tracks topic membership for the
// discoverer (presence.go), and bounds how many topics each peer can make this one remember. pubsub's own filter
// bounds only how many one RPC can name.
type tracer struct {
	prefix    string // of this network's topics; those of other networks are ignored
	onFault   fault.Func
	announcer *announcer
	requester *requester
	streams   *streams

	delivered, duplicate, rejected, undelivered, unsent atomic.Uint64

	news chan struct{} // holds a token while presence has events

	mu       sync.Mutex // guards the following
	peers    map[peer.ID]peerState
	own      map[string]struct{} // topics of this peer
	changed  chan struct{}       // closed and replaced by signalChange
	presence presence
	backoffs map[peer.ID]map[string]pruneBackoff // by topic; they outlast a connection
}

// peerState is the tracer's record of one peer.
type peerState struct {
	protocol protocol.ID
	queued   int                   // RPCs that pubsub has yet to write to it
	asked    need                  // by its requests for messages
	topics   map[string]membership // its subscriptions
	meshes   map[string]time.Time  // when it entered the mesh, by topic
	left     map[string]time.Time  // when it unsubscribed from topics of this peer
}

func newPeerState() peerState {
	return peerState{topics: make(map[string]membership), meshes: make(map[string]time.Time), left: make(map[string]time.Time)}
}

var (
	_ pubsub.RawTracer          = (*tracer)(nil)
	_ pubsub.SubscriptionFilter = (*tracer)(nil)
)

func newTracer(prefix string, onFault fault.Func) *tracer {
	return &tracer{
		prefix: prefix, onFault: onFault, requester: newRequester(), news: make(chan struct{}, 1), backoffs: make(map[peer.ID]map[string]pruneBackoff),
		peers: make(map[peer.ID]peerState), own: make(map[string]struct{}), changed: make(chan struct{}), presence: newPresence(),
	}
}

// CanSubscribe applies to this peer's subscriptions and to those of others.
func (y *tracer) CanSubscribe(topic string) bool {
	if isPlain(topic) {
		return checkName(topic) == nil
	}
	return strings.HasPrefix(topic, y.prefix) && len(topic) <= len(y.prefix)+TopicSizeMax
}

// FilterIncomingSubscriptions drops a peer's subscriptions beyond TopicsMax.
func (y *tracer) FilterIncomingSubscriptions(from peer.ID, subs []*pb.RPC_SubOpts) ([]*pb.RPC_SubOpts, error) {
	// A peer may have TopicsMax plain topics, and as many of p2pnode's own. An RPC with more of the latter, or with
	// more than both limits together, is refused whole.
	own := 0
	for _, s := range subs {
		if !isPlain(s.GetTopicid()) {
			own++
		}
	}
	if own > TopicsMax || len(subs) > 2*TopicsMax {
		return nil, fmt.Errorf("%w: %d at once", pubsub.ErrTooManySubscriptions, len(subs))
	}

	y.mu.Lock()
	defer y.mu.Unlock()
	a, known := y.peers[from]
	kept := pubsub.FilterSubscriptions(subs, y.CanSubscribe)
	if !known {
		if len(y.peers) >= peersMax {
			return nil, nil
		}
		a = newPeerState()
		y.peers[from] = a
	}

	// Record each change, and filter kept in place, so that pubsub never learns of a subscription beyond the limit.
	n := 0
	for _, s := range kept {
		topic := s.GetTopicid()
		if !s.GetSubscribe() {
			y.peerLeft(a, topic)
		} else if _, in := a.topics[topic]; !in {
			if len(a.topics) >= TopicsMax && countSameKind(a.topics, topic) >= TopicsMax {
				continue
			}
			a.topics[topic] = membership{}
		}
		kept[n] = s
		n++
	}

	y.meetLocked(from)
	y.signalChange()
	return kept[:n], nil
}

func (y *tracer) stats() Stats {
	y.mu.Lock()
	peers, links := len(y.peers), 0
	for _, a := range y.peers {
		links += len(a.meshes)
	}
	y.mu.Unlock()
	return Stats{
		Peers:       peers,
		Links:       links,
		Delivered:   y.delivered.Load(),
		Duplicate:   y.duplicate.Load(),
		Rejected:    y.rejected.Load(),
		Undelivered: y.undelivered.Load(),
		Unsent:      y.unsent.Load(),
	}
}

// OnNewOutboundStream starts tracking a peer.
func (y *tracer) OnNewOutboundStream(p peer.ID, id protocol.ID) {
	y.mu.Lock()
	defer y.mu.Unlock()
	a, known := y.peers[p]
	if !known {
		a = newPeerState()
	}
	a.protocol = id
	y.peers[p] = a
	y.signalChange()
}

// OnClosedOutboundStream stops tracking a peer, which pubsub has forgotten.
func (y *tracer) OnClosedOutboundStream(p peer.ID) {
	y.mu.Lock()
	defer y.mu.Unlock()
	y.peerLost(p)
	y.signalChange()
}

// Graft records that a peer has entered a topic's mesh.
func (y *tracer) Graft(p peer.ID, topic string) {
	y.mu.Lock()
	defer y.mu.Unlock()
	if a, known := y.peers[p]; known {
		a.meshes[topic] = time.Now()
	}
}

// Prune records that a peer has left a topic's mesh.
func (y *tracer) Prune(p peer.ID, topic string) {
	y.mu.Lock()
	defer y.mu.Unlock()
	delete(y.peers[p].meshes, topic)
}

// ValidateMessage notes a message that pubsub has seen, and will not take again.
func (y *tracer) ValidateMessage(m *pubsub.Message) { y.requester.addSeen(m.Message) }

// DeliverMessage counts another peer's message, and passes it on.
func (y *tracer) DeliverMessage(m *pubsub.Message) {
	y.delivered.Add(1)
	y.announcer.add(m.Message, m.ReceivedFrom, rare)
}

// RejectMessage counts, and reports the sender if it is certainly at fault: see Options.OnFault.
func (y *tracer) RejectMessage(m *pubsub.Message, reason string) {
	if reason == pubsub.RejectValidationQueueFull {
		if !y.streams.addOverflow(m) {
			y.undelivered.Add(1)
		}
		return
	}
	y.rejected.Add(1)
	if m.Local {
		return
	}
	switch reason {
	case pubsub.RejectMissingSignature, pubsub.RejectInvalidSignature:
		y.onFault(m.ReceivedFrom, fault.GossipInvalid)
	case pubsub.RejectValidationFailed: // it is too large
		if m.GetFrom() == m.ReceivedFrom {
			y.onFault(m.ReceivedFrom, fault.GossipInvalid)
		}
	}
}

// DuplicateMessage counts a further copy, and passes it on.
func (y *tracer) DuplicateMessage(m *pubsub.Message) {
	y.duplicate.Add(1)
	y.announcer.addCopy(m.Message, m.ReceivedFrom)
}

// SendRPC notes a queued RPC, and this peer's PRUNEs.
func (y *tracer) SendRPC(rpc *pubsub.RPC, to peer.ID) {
	y.addQueued(to, 1)
	if prunes := rpc.GetControl().GetPrune(); len(prunes) > 0 {
		y.noteBackoffs(to, prunes)
		y.noteDenials(to, prunes)
	}
}

// SendRPCCompleted notes that an RPC has left its queue.
func (y *tracer) SendRPCCompleted(_ *pubsub.RPC, to peer.ID, _ time.Duration) { y.addQueued(to, -1) }

// DropRPC counts.
func (y *tracer) DropRPC(*pubsub.RPC, peer.ID) { y.unsent.Add(1) }

// The rest of pubsub.RawTracer is not counted.

func (y *tracer) Join(string)                          {}
func (y *tracer) Leave(string)                         {}
func (y *tracer) ThrottlePeer(peer.ID)                 {}
func (y *tracer) UndeliverableMessage(*pubsub.Message) {}
func (y *tracer) RecvRPC(*pubsub.RPC)                  {}
