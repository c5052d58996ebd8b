package flow

import (
	"slices"
	"time"
)

// Limits of an uplink.
const (
	// depthStart is how many replies may be under way before a rate is known, and
	// depthMax how many there may ever be.
	depthStart = 1
	depthMax   = 256
	// rateTime is for how long, and up to twice that, the highest rate counts.
	rateTime = 5 * time.Second
	// With less than lowShare of its rate a link is not full, and with fullShare it is. Between
	// trials the depth grows by a reply in the time that those under way take while it is not, and
	// shrinks by depthRounds times less while it is.
	lowShare    = 0.75
	fullShare   = 0.9
	depthRounds = 2
	// depthDrift is how far it grows so, unless a trial has shown that more are of use: the rate may
	// have been overestimated.
	depthDrift = 4
	// excessMax is how many replies more than the depth may be in the link before one is heard: all
	// that share it are late together, and if the rate was overestimated ever more would.
	excessMax = 2
	// overlapMax is the most bytes by which a reply overlaps the one before, for each step of depth.
	// Two long replies side by side would both take twice as long. Uplink.Bulk lifts the limit.
	overlapMax = 256 << 10
	// bulkGain is how much faster than the measured rate long replies begin in bulk, as with BBR's
	// pacing gain. A sender that keeps to an underestimate never measures more.
	bulkGain = 1.2
	// samplesMax is of how many samples in a row the rate is the median. Each of them may be wrong by
	// as much as receivers are heard late.
	samplesMax = 5
	// There is no trial before the rate has risen by no more than steadyShare over steadyMin samples:
	// while it rises by itself, a trial would be taken for the cause.
	steadyShare = 1.05
	steadyMin   = 5
	// A trial of a greater depth lasts from trialMin to trialMax, and must raise the rate by
	// trialGain. After one that does not, there is none for trialPause.
	trialMin   = 250 * time.Millisecond
	trialMax   = 5 * time.Second
	trialGain  = 1.2
	trialPause = 10 * time.Second
)

// Uplink decides when the next reply may begin, so that the link is busy with as few replies as
// possible: concurrent replies all finish late, and nobody can pass on half a block. It goes by
// acknowledgements, not by what a socket has taken.
//
// The rate is measured as BBR does it, see Cardwell et al., "Delivery Rate Estimation"
// (draft-cheng-iccrg-delivery-rate-estimation): by what has arrived in the lifetime of each
// reply. Acknowledgements come in bursts, so the median of a few samples counts. The highest recent
// median is the link's rate, since one connection alone may not fill it.
//
// Slow receivers and connections in slow start need many replies at a time. So it tries a greater
// depth now and then, and keeps it while that raises the rate.
type Uplink struct {
	// Bulk says that many replies will follow, so that a full link matters more than an early reply.
	Bulk bool

	inFlight  []*Reply  // that no receiver has said to have, oldest first
	out       int       // bytes of these
	size      int       // bytes of the reply that began last: the next is taken to be as large
	free      time.Time // when the link is taken to have sent them all
	inTransit int       // bytes of these that were taken to have left the link, when one was heard last

	arrived   int        // bytes, ever
	last      time.Time  // when some did, or the link began to be busy
	begun     time.Time  // when the reply began of which the receiver was heard last, or the same
	samples   []float64  // bytes/s, the last samplesMax
	rates     [2]float64 // bytes/s, the highest median since turned, and in the time before
	rotatedAt time.Time  // when the first of these began
	steady    int        // samples since the rate has risen
	depth     float64    // replies that may share the link
	proven    float64    // depth that has raised the rate in the last trial
	trial     trial
}

// Reply is one under way.
type Reply struct {
	size  int
	begun time.Time
	alone bool // nothing else was under way then

	// Of the Uplink, when it began.
	arrived int
	last    time.Time
	before  time.Time // begun
}

// trial is of twice the depth.
type trial struct {
	before float64   // bytes/s, the rate before it; 0 if there is no trial
	began  time.Time // when the depth was doubled
	ended  int       // replies since
	rest   time.Time // before which there is no other
}

// Begin notes that a reply of size bytes begins.
func (u *Uplink) Begin(now time.Time, size int) *Reply {
	alone := len(u.inFlight) == 0
	if alone {
		u.last, u.begun = now, now // from now on it is busy
	}
	r := &Reply{size: size, begun: now, alone: alone, arrived: u.arrived, last: u.last, before: u.begun}
	u.inFlight = append(u.inFlight, r)
	u.out += size
	u.size = size
	u.queue(r)
	return r
}

// queue has the link send a reply when it has sent those before.
func (u *Uplink) queue(r *Reply) {
	if r.begun.After(u.free) {
		u.free = r.begun
	}
	u.free = u.free.Add(u.sendTime(r.size))
}

// sendTime is how long the link needs to send size bytes, 0 if its rate is unknown.
func (u *Uplink) sendTime(size int) time.Duration {
	if u.Rate() == 0 {
		return 0
	}
	rate := u.Rate()
	if u.Bulk && size > overlapMax {
		rate *= bulkGain
	}
	return time.Duration(float64(size) / rate * float64(time.Second))
}

// Arrived notes that a reply has arrived, as was heard over a path with the round trip time.
// waiting says whether another is to follow at once: only then does the link limit the rate.
func (u *Uplink) Arrived(now time.Time, r *Reply, rtt time.Duration, waiting bool) {
	u.Lost(now, r)
	rate := u.measure(now, r, rtt)
	// It left the link a round trip ago, but not sooner than it can have been sent: round trips may be
	// overestimated.
	gone := min(rtt, max(0, now.Sub(r.begun)-u.sendTime(r.size)))
	u.free = now.Add(-gone)
	for _, o := range u.inFlight {
		u.queue(o)
	}
	u.inTransit = int(min(float64(u.out), u.Rate()*gone.Seconds()))
	u.adjustDepth(now, r.size, rate, waiting)
}

// measure returns the rate as it is now, 0 if that cannot be told. Receivers are not heard evenly: so it
// counts neither what was heard in less time than it took to send, nor in less than a round trip.
func (u *Uplink) measure(now time.Time, r *Reply, rtt time.Duration) (rate float64) {
	u.arrived += r.size
	u.last = now
	if r.begun.After(u.begun) {
		u.begun = r.begun
	}
	span := max(now.Sub(r.last), r.begun.Sub(r.before))
	if span < max(rtt, sampleMin) && u.Rate() > 0 {
		return 0
	}
	if r.alone { // for a round trip of that time the link had nothing to do
		span = max(span-rtt, span/2)
	}
	if now.Sub(u.rotatedAt) >= rateTime {
		u.rates, u.rotatedAt = [2]float64{0, u.rates[0]}, now
	}
	return u.sample(float64(u.arrived-r.arrived) / max(span, time.Millisecond).Seconds())
}

// sample takes one of the rate, and returns the median of the last.
func (u *Uplink) sample(rate float64) (median float64) {
	u.samples = append(u.samples[max(0, len(u.samples)+1-samplesMax):], rate)
	median = slices.Sorted(slices.Values(u.samples))[len(u.samples)/2]
	u.steady++
	if median > steadyShare*u.Rate() {
		u.steady = 0
	}
	u.rates[0] = max(u.rates[0], median)
	if len(u.samples) < samplesMax {
		u.rates[0] = median // too few samples to trust their maximum
	}
	return median
}

// Lost notes that a reply will not be heard of.
func (u *Uplink) Lost(now time.Time, r *Reply) {
	k := slices.Index(u.inFlight, r)
	if k < 0 {
		return
	}
	u.inFlight = slices.Delete(u.inFlight, k, k+1)
	u.out -= r.size
	if u.out == 0 {
		u.free = now
	}
}

// Rate is what was measured, in bytes/s; 0 if nothing was.
func (u *Uplink) Rate() float64 { return max(u.rates[0], u.rates[1]) }

// IsFull reports whether the next reply has to wait for an acknowledgement.
func (u *Uplink) IsFull() bool {
	switch {
	case len(u.inFlight) == 0:
		return false
	case u.Rate() == 0:
		return len(u.inFlight) >= depthStart
	}
	return float64(u.out) >= float64(u.inTransit)+(max(u.depth, 1)+excessMax)*float64(u.size)
}

// Ready is when the next reply may begin, if nothing arrives before.
func (u *Uplink) Ready(now time.Time) time.Time {
	switch {
	case u.IsFull():
		return time.Time{} // when one arrives
	case u.Rate() == 0:
		return now
	}
	// It begins beside others, be it one: a connection that had nothing to send has to find its speed
	// again, and would leave the link half empty until then.
	overlap := min(u.size, overlapMax)
	if u.Bulk {
		overlap = u.size
	}
	at := u.free.Add(-time.Duration(max(u.depth, 1) * float64(u.sendTime(overlap))))
	if at.Before(now) {
		return now
	}
	return at
}

// Free is when the link has sent all that has begun.
func (u *Uplink) Free() time.Time { return u.free }

// adjustDepth tries what another depth is good for. rate is that of now, 0 if it was not measured.
func (u *Uplink) adjustDepth(now time.Time, size int, rate float64, waiting bool) {
	u.depth = max(u.depth, 1)
	t := &u.trial
	switch {
	case !waiting && t.before > 0:
		u.abandonTrial(now) // it says nothing of the link
	case !waiting:
	case t.before > 0:
		t.ended++
		span := now.Sub(t.began)
		needsReplies := t.ended < int(2*u.depth) && span < trialMax
		if span < trialMin || needsReplies {
			return
		}
		if u.Rate() < trialGain*t.before {
			u.abandonTrial(now)
			u.proven = u.depth
			return
		}
		u.beginTrial(now)
	case u.steady >= steadyMin && !now.Before(t.rest):
		u.beginTrial(now)
	case rate > 0:
		share := float64(size) / float64(u.out+size) // of what was under way
		switch full := rate / u.Rate(); {
		case full < lowShare:
			u.depth = max(u.depth, min(u.depth+share, max(u.proven, depthDrift)))
		case full > fullShare:
			u.depth = max(u.depth-share/depthRounds, 1)
		}
	}
}

// beginTrial begins a trial.
func (u *Uplink) beginTrial(now time.Time) {
	if u.depth > depthMax/2 {
		return
	}
	u.depth *= 2
	u.trial = trial{before: u.Rate(), began: now}
	u.samples = u.samples[:0] // those of before say nothing of it
}

// abandonTrial ends a trial in vain. The next is not soon: it costs those who wait.
func (u *Uplink) abandonTrial(now time.Time) {
	u.depth = max(1, u.depth/2)
	u.trial = trial{rest: now.Add(trialPause)}
}
