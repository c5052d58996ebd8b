package crdt

import (
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// Room tells how many commits wait, and for how many there is room.
func (d *Doc) Room() (waits, room int) { return d.core.Waiting().Room() }

// Probes returns the number of slots that finding each key of the root once visits.
func (d *Doc) Probes() int { return d.core.State.Root.Content.(*state.Map).Probes() }

// LeaveShortTrail is LeaveTrail with another number of latest commits.
func (d *Doc) LeaveShortTrail(horizon commit.ID, latest int) error {
	return d.leaveTrail(horizon, latest)
}
