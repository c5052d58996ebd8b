// Package discovery schedules peer discovery for a gossip topic: when to search the DHT for members, and which side
// dials.
//
// It is a pure state machine without a clock or connections. Package gossip feeds it events and executes its actions.
//
// Invariant: concurrent operations and remembered peers have fixed limits, whatever peers claim about a topic's
// members.
package discovery

import (
	"math/rand/v2"
	"time"
)

// Enough is how many members of a topic a peer is connected with when it looks for no more of them.
const Enough = 4

// jitter is between half of d and one and a half, so that those who have lost each other at the same
// moment do not dial at the same moment.
func jitter(rng *rand.Rand, d time.Duration) time.Duration {
	return d/2 + time.Duration(rng.Int64N(int64(d)+1))
}
