package swarm

import "time"

// A sender of corrupt leaves is banned, and can return under a new ID at once. Each ID takes a share of the
// downlink until its first leaf is whole, so many of them starve a fetch. But they lack a record of service: after
// a ban, peers that have delivered nothing are tried one at a time, as long as a proven peer can serve. The oldest
// goes first, so a new ID joins the end of the queue. An honest newcomer is proven by its first leaf, regardless of
// its address and its neighbours.

const (
	// trialsTime is how long after a ban newcomers take turns.
	trialsTime = 10 * time.Minute
	// trialGap separates a ban from the next trial. Meanwhile a proven peer takes over the corrupt leaf, which a
	// reader may be waiting for, and which would otherwise go from one new ID to the next.
	trialGap = 2 * time.Second
)

// awaitsTrial reports whether the peer is a newcomer that has to wait for its turn.
func (m *Machine) awaitsTrial(l *link) bool {
	if m.bannedAt.IsZero() || m.now.Sub(m.bannedAt) >= trialsTime || l.r.src.Blocks() > 0 {
		return false
	}
	proven, taken, older := false, m.now.Sub(m.bannedAt) < trialGap, true
	for _, o := range l.d.links {
		older = older && o != l
		useful := o.serves() && o.has.overlaps(l.d.fetch.need)
		if o.r.src.Blocks() > 0 {
			proven = proven || useful
		} else {
			active := len(o.asks)+o.steals > 0
			goesFirst := older && useful
			taken = taken || active || goesFirst
		}
	}
	return proven && taken
}
