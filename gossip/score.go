package gossip

import (
	"math"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"
)

// A peer score is one point per recent first delivery, minus penalties, plus the application's score. Below 0 a
// peer is pruned from every mesh but still exchanges gossip. Below scoreGraylist it is graylisted.
//
// The terms are gossipsub's. The one-hour decay and the tiny weight of time in the mesh come from Filecoin (Lotus),
// whose network is large and attacked. Unlike there, too few deliveries cost nothing: these topics have no known
// message rate, and most are quiet.
const (
	// scoreMemory is how long rewards and penalties count. A disconnected peer's score is kept as long, so
	// reconnecting does not clear it. A longer time would cost memory for every identity that an attacker creates.
	scoreMemory = time.Hour
	// scoreMax is the most that a peer can earn, in all topics. An invalid message costs as much.
	scoreMax = 10
	// scoreGraylist is reached by two invalid messages at once, but not by one. One costs scoreMax, which is too
	// little even with a bad application score: a node's is −20 at worst until it bans. A banned peer, at −50, is
	// below scoreGraylist however much it has earned.
	scoreGraylist = -35
	// scoreIgnored is the lowest application score that counts as 0. Those scores decay by halves and never quite
	// reach 0, and any negative score would exclude a peer from all meshes.
	scoreIgnored = -10
	// scoreGraftBelow is the median score below which a mesh grafts better peers opportunistically. It equals one
	// first delivery in nine minutes.
	scoreGraftBelow = 0.5
)

// peerScore returns the score parameters that apply across topics.
func peerScore(appScore func(peer.ID) float64) *pubsub.PeerScoreParams {
	return &pubsub.PeerScoreParams{
		Topics:        make(map[string]*pubsub.TopicScoreParams), // pubsub adds to it
		TopicScoreCap: scoreMax,

		AppSpecificScore: func(p peer.ID) float64 {
			if appScore == nil {
				return 0
			}
			if s := appScore(p); s < scoreIgnored || s > 0 {
				return s
			}
			return 0
		},
		AppSpecificWeight: 1,

		// An IP address says nothing about a peer: a whole office may share one. The host limits the
		// connections per address.
		IPColocationFactorWeight: 0,

		// The penalty for grafting during a backoff, and for IHAVEs whose messages never come. Slow peers do that
		// too: six are free, as in other networks, and graylisting takes 25.
		BehaviourPenaltyThreshold: 6,
		BehaviourPenaltyWeight:    -0.1,
		BehaviourPenaltyDecay:     pubsub.ScoreParameterDecay(scoreMemory),

		// ScoreParameterDecay assumes these.
		DecayInterval: pubsub.DefaultDecayInterval,
		DecayToZero:   pubsub.DefaultDecayToZero,
		RetainScore:   scoreMemory,
	}
}

// scoreThresholds returns the scores at which gossipsub changes its treatment of a peer.
func scoreThresholds() *pubsub.PeerScoreThresholds {
	return &pubsub.PeerScoreThresholds{
		GossipThreshold:             scoreGraylist,
		PublishThreshold:            scoreGraylist,
		GraylistThreshold:           scoreGraylist,
		AcceptPXThreshold:           math.MaxFloat64, // no peer exchange: new peers come from the Finder
		OpportunisticGraftThreshold: scoreGraftBelow,
	}
}

// topicScore returns the score parameters of one topic.
func topicScore() *pubsub.TopicScoreParams {
	return &pubsub.TopicScoreParams{
		TopicWeight: 1,

		// Time in the mesh only breaks ties. An hour is worth a hundredth of a message, so that a silent peer in
		// many topics does not reach scoreGraftBelow.
		TimeInMeshQuantum: time.Minute,
		TimeInMeshCap:     60,
		TimeInMeshWeight:  0.01 / 60,

		FirstMessageDeliveriesWeight: 1,
		FirstMessageDeliveriesCap:    scoreMax,
		FirstMessageDeliveriesDecay:  pubsub.ScoreParameterDecay(scoreMemory),

		InvalidMessageDeliveriesWeight: -scoreMax,
		InvalidMessageDeliveriesDecay:  pubsub.ScoreParameterDecay(scoreMemory),
	}
}
