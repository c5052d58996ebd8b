// Package discovery schedules peer discovery for gossip topics, so that members reconnect quickly without flooding
// the network. [Dials] decides when to dial a lost or newly found peer, and [Searches] when to search the DHT for a
// topic's members. Read dials.go first.
//
// Both are pure state machines without a clock or connections. Package gossip feeds them events and
// executes their actions.
//
// Invariant: concurrent operations and remembered peers have fixed limits, whatever peers claim about a topic's members.
package discovery

import (
	"math/rand/v2"
	"time"
)

// Enough is the number of connected members at which a topic needs no more.
const Enough = 4

// jitter returns d ± 50 %, so that peers that have lost each other do not dial at the same moment.
func jitter(rng *rand.Rand, d time.Duration) time.Duration {
	return d/2 + time.Duration(rng.Int64N(int64(d)+1))
}
