package gossip

import (
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
)

// meshParams are gossipsub's own but for a few.
//
// Peers tell each other twice a second what has come, instead of once: where a mesh passes nothing
// on, that is how messages get through, and they are there within a second. It costs no more bytes,
// for each message is told of as often.
//
// And each second a mesh that brings little takes in better peers (see scoreGraftBelow), instead of each
// minute: until there are messages nobody can tell who passes them on, and then it is urgent.
func meshParams() pubsub.GossipSubParams {
	p := pubsub.DefaultGossipSubParams()
	p.HeartbeatInterval /= 2
	p.OpportunisticGraftTicks = 2
	// These are counted in heartbeats, and are to last as long as before.
	p.HistoryLength *= 2
	p.IDontWantMessageTTL *= 2
	// The backoff from a stop is over before the next process grafts: earlier releases excuse no restart.
	p.UnsubscribeBackoff, p.HeartbeatInitialDelay = time.Second, time.Second
	return p
}
