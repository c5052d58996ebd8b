package gossip

import (
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
)

// meshParams returns gossipsub's default parameters with a few changes.
//
// The heartbeat runs twice a second instead of once. When a mesh forwards nothing, messages get through by the
// heartbeat's IHAVE gossip, and then arrive within a second. That costs no more bytes, since each message is
// advertised as often as before.
//
// Opportunistic grafting (see scoreGraftBelow) runs each second instead of each minute. Until there are messages,
// scores cannot show which peers forward them, and then a better mesh is urgent.
func meshParams() pubsub.GossipSubParams {
	p := pubsub.DefaultGossipSubParams()
	p.HeartbeatInterval /= 2
	p.OpportunisticGraftTicks = 2
	// These count heartbeats, and must last as long as by default.
	p.HistoryLength *= 2
	p.IDontWantMessageTTL *= 2
	// The backoff from a shutdown ends before the next process grafts, because earlier releases penalise a restart.
	p.UnsubscribeBackoff, p.HeartbeatInitialDelay = time.Second, time.Second
	return p
}
