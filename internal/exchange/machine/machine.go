// Package machine holds what the parts of the exchange's state machine share: the time, the alarms, the random numbers,
// and the actions of the current step. It knows no protocol.
//
// Invariant: a peer has at most one Send under way in each protocol, and none begins after it has disconnected.
package machine

import (
	"math/rand/v2"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/alarm"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// BanTime is how long a peer that sends wrong bytes is banned.
const BanTime = time.Hour

// Action is something that the driver is to do: a Report, a Ban, or one of the actions that the parts declare.
type Action = any

type (
	// Report reports a peer's misbehaviour.
	Report struct {
		Peer  peer.ID
		Fault fault.Kind
	}
	// Ban disconnects a peer, and refuses it for BanTime. The machine has forgotten it by the end of the step.
	Ban struct{ Peer peer.ID }
)

// Sized is a block's CID and size.
type Sized struct {
	Cid  cid.Cid
	Size int // bytes; -1 if the store lacks the block
}

// Core is the state that belongs to no one part. Package engine begins and ends its steps.
type Core struct {
	Now      time.Time
	Rand     *rand.Rand
	Alarms   alarm.Alarms
	Outboxes Outboxes
	Actions  []Action // of the current step
}

// Do adds an action to the current step.
func (c *Core) Do(a Action) { c.Actions = append(c.Actions, a) }

// Jitter returns d give or take a quarter.
func (c *Core) Jitter(d time.Duration) time.Duration {
	return d*3/4 + time.Duration(c.Rand.Int64N(int64(d/2)+1))
}

// From handles an event about a peer, unless that has disconnected meanwhile and is nil.
func From[P, E any](peer *P, event E, handle func(*P, E)) {
	if peer != nil {
		handle(peer, event)
	}
}
