package gossip

import (
	"math"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"
)

// A peer score is one point per recent first delivery, minus penalties, plus the application's
// score. Below 0 a peer is pruned from every mesh but still exchanges gossip. Below scoreGraylist it
// is graylisted.
//
// The terms are gossipsub's. The one-hour decay and the tiny weight of time in the mesh come from
// Filecoin (Lotus), whose network is large and attacked. Unlike there, too few deliveries cost
// nothing: these topics have no known message rate, and most are quiet.
const (
	// scoreMemory is for how long anything counts, good or bad. It is as long for those who have
	// left, so that coming back mends nothing; longer would cost memory for every name that a
	// stranger makes up.
	scoreMemory = time.Hour
	// scoreMax is the most that a peer can earn, in all topics. An invalid message costs as much.
	scoreMax = 10
	// scoreGraylist is what two invalid messages at once come to, and one does not: it takes scoreMax,
	// even from a peer that is known for worse elsewhere (a node says −20 at most until it bans).
	// Who is banned elsewhere, at −50, is below it whatever it has earned.
	scoreGraylist = -35
	// scoreIgnored is what may be known against a peer and costs it nothing here: standings mend
	// by halves and never quite, and below 0 there is no mesh.
	scoreIgnored = -10
	// scoreGraftBelow is what half of a mesh must have earned for the mesh to be good: a message in nine
	// minutes. Otherwise peers are taken in who have earned more, though they were not in it.
	scoreGraftBelow = 0.5
)

// peerScore is the score of a peer over all topics.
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

		// An address says nothing of a peer: an office has one for all. How many connections
		// there may be with one address is the host's to say.
		IPColocationFactorWeight: 0,

		// Coming back into a mesh too early, and promising messages that do not come. Slow peers do
		// that too: six are free, as everywhere, and it takes 25 to be silenced.
		BehaviourPenaltyThreshold: 6,
		BehaviourPenaltyWeight:    -0.1,
		BehaviourPenaltyDecay:     pubsub.ScoreParameterDecay(scoreMemory),

		// ScoreParameterDecay reckons with these.
		DecayInterval: pubsub.DefaultDecayInterval,
		DecayToZero:   pubsub.DefaultDecayToZero,
		RetainScore:   scoreMemory,
	}
}

// scoreThresholds say what a score costs.
func scoreThresholds() *pubsub.PeerScoreThresholds {
	return &pubsub.PeerScoreThresholds{
		GossipThreshold:             scoreGraylist,
		PublishThreshold:            scoreGraylist,
		GraylistThreshold:           scoreGraylist,
		AcceptPXThreshold:           math.MaxFloat64, // whom to meet, no stranger says: see Finder
		OpportunisticGraftThreshold: scoreGraftBelow,
	}
}

// topicScore is what a peer earns in one topic.
func topicScore() *pubsub.TopicScoreParams {
	return &pubsub.TopicScoreParams{
		TopicWeight: 1,

		// Time in the mesh decides only between those who are the same in all else: an hour is worth
		// a hundredth of a message, so that silence in many topics does not come to scoreGraftBelow.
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
