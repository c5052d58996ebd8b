package gossip

import (
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
)

const (
	// meshSize is gossipsub's usual number of peers in a topic's mesh.
	meshSize = 6
	// cacheTime is how long pubsub keeps a message for requests.
	cacheTime = 8 * time.Second
)

// meshParams returns gossipsub's default parameters with a few changes.
//
// Each peer in a mesh costs a copy of every message. By default a mesh grows to twice its size before it is pruned,
// and here hardly at all. The heartbeat sends no gossip, because announce.go does.
//
// Opportunistic grafting (see scoreGraftBelow) runs each second instead of each minute. Until there are messages,
// scores cannot show which peers forward them, and then a better mesh is urgent.
func meshParams() pubsub.GossipSubParams {
	p := pubsub.DefaultGossipSubParams()
	p.D = meshSize
	p.Dlo = meshSize - 2
	p.Dhi = meshSize + 1
	p.Dlazy = 0
	p.GossipFactor = 0

	p.HeartbeatInterval /= 2
	p.OpportunisticGraftTicks = 2
	p.HistoryLength = int(cacheTime / p.HeartbeatInterval)
	p.IDontWantMessageTTL *= 2 // it counts heartbeats, and must last as long as by default
	return p
}
