package crdt

import "github.com/p2pnode/p2pnode/crdt/commit"

// Room tells how many commits wait, and for how many there is room.
func (d *Doc) Room() (waits, room int) {
	return len(d.waiting.commits), max(d.waiting.peak, cap(d.waiting.order))
}

// Probes returns the number of slots that finding each key of the root once visits.
func (d *Doc) Probes() (n int) {
	x := d.root.content.(*mapping).index
	if x == nil {
		return 0
	}
	for i, s := range x.slots {
		if s.at != 0 {
			n += int((uint32(i)-s.hash)&x.mask()) + 1
		}
	}
	return n
}

// LeaveShortTrail is LeaveTrail with another number of latest commits.
func (d *Doc) LeaveShortTrail(horizon commit.ID, latest int) error {
	return d.leaveTrail(horizon, latest)
}
