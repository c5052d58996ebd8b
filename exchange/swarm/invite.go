package swarm

import (
	"cmp"
	"slices"
	"time"
)

// inviteTime is how long a peer's Idle is believed.
const inviteTime = 300 * time.Millisecond

// isIdle tells whether a peer has said so lately, and is asked for no more than what it may be about
// to send.
func (m *Machine) isIdle(r *remote) bool {
	return r.asked <= 1 && m.now.Before(r.idle.Add(inviteTime))
}

// finishIdle estimates when size bytes of the DAG would be there from a peer that does nothing else.
func (d *dag) finishIdle(r *remote, size int) time.Duration {
	pace := cmp.Or(r.pace, d.pace(), r.window.Rate)
	if pace == 0 {
		return r.finish(size)
	}
	return r.window.RTT + time.Duration(float64(size)/pace*float64(time.Second))
}

// pace is the median of those of the peers.
func (d *dag) pace() float64 {
	var all []float64
	for _, l := range d.links {
		if l.r.pace > 0 {
			all = append(all, l.r.pace)
		}
	}
	if len(all) == 0 {
		return 0
	}
	slices.Sort(all)
	return all[len(all)/2]
}
