package flow

import "time"

const (
	// queueTarget is the queueing delay to aim for: enough to keep the link busy, too little to notice.
	queueTarget = 20 * time.Millisecond
	// drainTime is the time in which a longer queue is to drain. It must exceed the age of a
	// measurement, or the rate swings.
	drainTime = 500 * time.Millisecond
	// The estimate of the link's capacity stays between brakeLow and brakeHigh times the delivered rate. It rises
	// by at most brakeSlope of itself in a second, and falls half as fast.
	brakeLow, brakeHigh = 0.7, 1.3
	brakeSlope          = 0.3
	// brakeDrained replaces brakeLow when the queue is seen short. Delays that come and go are
	// mostly jitter, and must not wear the estimate down.
	brakeDrained = 0.85
	// standingTime is how long a queue must outlast braking to be attributed to other traffic.
	standingTime = 4 * time.Second
	// brakeRest is how long a Brake stays Engaged at most without seeing a queue, and how long Competing.
	brakeRest = 30 * time.Second
	// staleTime is how long a rate holds without a new measurement.
	staleTime = 2 * time.Second
)

// BrakeState is a Brake's assessment of the router's queue.
type BrakeState uint8

// The states of a brake.
const (
	Released  BrakeState = iota // there is no queue to speak of
	Engaged                     // writes are paced
	Competing                   // other traffic causes the queue, and yielding would only starve us
)

// Brake keeps the queue before the uplink short. Most home routers have one queue for all packets,
// and TCP and QUIC fill it, which delays our own requests and all other traffic in the house. So
// writes are paced by the queueing delay, as in LEDBAT (RFC 6817). The zero value is Released.
//
//	          a queue builds up           slowing down does not drain it
//	Released ──────────────────→ Engaged ───────────────────────────────→ Competing
//	    ↑                           │                                        │
//	    └─── the queue has gone ────┴────────────── brakeRest ───────────────┘
type Brake struct {
	state BrakeState
	at    time.Time // of the last measurement
	short time.Time // when the queue was last below its target

	engagedAt time.Time
	queuedAt  time.Time // when the queue was last above half of its target

	// In bytes/s.
	peak     float64 // the most that was delivered while Engaged
	capacity float64 // the rate that would keep the queue at its length
	rate     float64
}

// State returns the brake's state as of the last measurement.
func (b *Brake) State() BrakeState { return b.state }

// Rate returns how many bytes/s may be written, or 0 for no limit.
func (b *Brake) Rate(now time.Time) float64 {
	if b.state != Engaged || now.Sub(b.at) > staleTime {
		return 0
	}
	return b.rate
}

// Observe takes a measurement of the queue. delivered is the uplink's rate in bytes/s, and busy
// says whether writes are waiting: an empty queue means nothing otherwise.
func (b *Brake) Observe(now time.Time, queue time.Duration, delivered float64, busy bool) {
	if now.Sub(b.queuedAt) > brakeRest {
		b.state = Released
	}
	if b.state == Released && queue > 2*queueTarget && delivered > 0 {
		// The delivered rate lags behind the capacity, most of all at the start.
		*b = Brake{state: Engaged, at: now, short: now, engagedAt: now, capacity: brakeHigh * delivered}
	}
	if b.state != Engaged {
		return
	}

	if now.Sub(b.at) > staleTime { // nothing was braked meanwhile
		b.short = now
	}

	// slack is negative while the queue exceeds its target. Any queue above half of the target keeps the brake on.
	slack := queueTarget - queue
	if slack < queueTarget/2 {
		b.queuedAt = now
	}

	// A burst of slow start engages the brake while the delivered rate is still a fraction of the capacity, and the
	// estimate would need many seconds to catch up. So the brake outlasts a queue only by as long as that has lasted.
	if now.Sub(b.queuedAt) > max(drainTime, b.queuedAt.Sub(b.engagedAt)) {
		b.state = Released
		return
	}

	// Move the estimate of the capacity in proportion to the slack, within bounds around the peak of the delivered
	// rate.
	if slack < 0 || busy {
		b.capacity *= 1 + brakeSlope*min(now.Sub(b.at), drainTime).Seconds()*max(-0.5, slack.Seconds()/queueTarget.Seconds())
	}
	b.at = now
	b.peak = max(b.peak, delivered)
	b.capacity = min(max(b.capacity, brakeLow*b.peak), brakeHigh*b.peak)
	if slack >= 0 {
		b.short = now
		b.capacity = max(b.capacity, brakeDrained*b.peak)
	}

	// Write slower or faster than the capacity, so that the queue reaches its target in drainTime, but at no less than
	// half of it. A queue that stays long even so is caused by other traffic.
	b.rate = b.capacity * max(0.5, 1+slack.Seconds()/drainTime.Seconds())
	if now.Sub(b.short) > standingTime {
		b.state = Competing
	}
}

// OnLAN reports whether a peer is reached without the uplink. A private address alone does not say
// so: it may be a tunnel's.
func OnLAN(private bool, rtt time.Duration) bool { return private && rtt < queueTarget/2 }
