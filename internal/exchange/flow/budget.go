package flow

import "time"

// Slices of leaves take no turns: each is over before its connection has gained speed, and none waits for another to be
// passed on. Instead each reply in flight claims the rate that it would have without a queue, and the next begins while
// the claims are within a budget.
const (
	// budgetGain is the budget as a multiple of the measured rate, which can therefore triple in a round trip. With two,
	// connections in slow start leave the link idle.
	budgetGain = 3
	// SliceDelayMin is the time that even an idle peer takes for a slice, beyond its round trip: for its work, and in
	// the queue of its answer.
	SliceDelayMin = 50 * time.Millisecond
)

// BeginSlice is Begin for a slice of a leaf. The budget decides on the next reply.
func (u *Uplink) BeginSlice(now time.Time, size int, rtt time.Duration) *Reply {
	r := u.Begin(now, size)
	r.rtt = rtt
	u.slicing = true
	return r
}

// withinBudget reports whether the replies in flight leave room for another.
func (u *Uplink) withinBudget() bool {
	claimed := 0.0
	for _, r := range u.inFlight {
		if !r.detached { // on average, half of a reply has left
			claimed += float64(r.size) / (r.rtt + SliceDelayMin + u.sendTime(r.size)/2).Seconds()
		}
	}

	rate := u.Rate()
	if u.arrived < overlapMax { // the first samples measure slow start
		rate = max(rate, RateUnknown/2)
	}
	return claimed < budgetGain*rate
}
