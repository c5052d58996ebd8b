package flow

import (
	"slices"
	"time"
)

// Limits of an uplink.
const (
	// depthMax is how many replies may ever share the link.
	depthMax = 256
	// rateTime is how long the highest rate is remembered, at least; at most it is twice that.
	rateTime = 5 * time.Second
	// A link is underused below lowShare of its rate, and full above fullShare. Between trials the depth of an underused
	// link grows by one for each round of replies, and that of a full link shrinks depthRounds times more slowly.
	lowShare    = 0.75
	fullShare   = 0.9
	depthRounds = 2
	// depthDrift caps that growth, unless a trial has proven a greater depth: the rate may have been overestimated.
	depthDrift = 4
	// excessMax is how many replies beyond the depth may be unacknowledged. Replies that share the link are all
	// late together, and with an overestimated rate their number would keep growing.
	excessMax = 2
	// overlapMax is the most bytes by which a reply overlaps the one before, for each step of depth.
	// Two long replies side by side would both take twice as long. Uplink.Bulk lifts the limit.
	overlapMax = 256 << 10
	// bulkGain is how much faster than the measured rate long replies begin in bulk, as with BBR's
	// pacing gain. A sender that keeps to an underestimate never measures more.
	bulkGain = 1.2
	// samplesMax is how many consecutive samples the rate is the median of. Late acknowledgements
	// distort any single one.
	samplesMax = 5
	// A trial of a greater depth lasts at most trialMax, and must raise the rate by trialGain. After one that does not,
	// there is none for trialPause.
	trialMax   = 5 * time.Second
	trialGain  = 1.2
	trialPause = 10 * time.Second
)

// Uplink decides when the next reply may begin, so that the link is busy with as few replies as possible:
// concurrent replies all finish late, and a peer cannot pass on half a block. It relies on acknowledgements, not on
// the bytes that a socket has accepted.
//
// The rate is measured as BBR does it, see Cardwell et al., "Delivery Rate Estimation"
// (draft-cheng-iccrg-delivery-rate-estimation): by the bytes acknowledged during the lifetime of each reply.
// Acknowledgements come in bursts, so the median of a few samples counts. The highest recent median is the link's
// rate, since one connection alone may not fill it.
//
// Slow receivers and connections in slow start need many replies at a time. So the Uplink runs a trial of a greater
// depth now and then, and keeps that depth while it raises the rate.
type Uplink struct {
	// Bulk says that many replies will follow, so that a full link matters more than an early reply.
	Bulk bool

	inFlight  []*Reply  // unacknowledged replies, oldest first
	out       int       // their bytes, without the detached ones
	slicing   bool      // the latest reply was a slice
	size      int       // bytes of the latest reply; the next is assumed to be as large
	free      time.Time // when the link is expected to have sent them all
	inTransit int       // the part of out that had probably left the link at the last acknowledgement

	arrived   int        // bytes acknowledged, ever
	last      time.Time  // time of the last acknowledgement, or when the link became busy
	begun     time.Time  // when the newest acknowledged reply began, or when the link became busy
	samples   []float64  // bytes/s, the last samplesMax
	rates     [2]float64 // bytes/s: the highest median since rotatedAt, and in the period before
	rotatedAt time.Time  // when the period of rates[0] began
	depth     float64    // replies that may share the link
	proven    float64    // depth that has raised the rate in the last trial
	trial     trial
}

// Reply is a reply in flight.
type Reply struct {
	size  int
	begun time.Time
	rtt   time.Duration // of a slice's path
	alone bool          // no other reply was in flight when it began

	detached bool // see Uplink.Detach

	// The Uplink's fields when the reply began.
	arrived int
	last    time.Time
	before  time.Time // Uplink.begun
}

// trial is an experiment with twice the depth.
type trial struct {
	before float64   // bytes/s, the rate before it; 0 if there is no trial
	began  time.Time // when the depth was doubled
	ended  int       // replies since
	rest   time.Time // no other trial begins before this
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
	u.size, u.slicing = size, false
	u.queue(r)
	return r
}

// Detach keeps a reply from delaying the next, because its own path is much slower than the link. Its arrival still
// counts towards the link's rate.
func (u *Uplink) Detach(now time.Time, r *Reply) {
	if r.detached || !slices.Contains(u.inFlight, r) {
		return
	}
	r.detached = true
	u.out -= r.size
	u.free = u.free.Add(-u.sendTime(r.size))
	if u.out == 0 {
		u.free = now
	}
}

// queue advances free by the time that a reply takes after the earlier ones.
func (u *Uplink) queue(r *Reply) {
	if r.detached {
		return
	}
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

// Arrived records a reply's acknowledgement, which came over a path with the given round trip time. waiting reports
// whether another reply is to follow at once: only then does the link limit the rate.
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
	u.adjustDepth(now, r.size, rate, waiting && !u.slicing)
}

// measure returns the current rate, or 0 if it cannot be measured. Acknowledgements arrive unevenly, so a sample
// spans at least the time that sending took, and one shorter than a round trip is dropped.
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
	if r.alone { // the link was idle for a round trip of that time
		span = max(span-rtt, span/2)
	}
	if now.Sub(u.rotatedAt) >= rateTime {
		u.rates, u.rotatedAt = [2]float64{0, u.rates[0]}, now
	}
	return u.sample(float64(u.arrived-r.arrived) / max(span, time.Millisecond).Seconds())
}

// sample adds a sample of the rate, and returns the median of the latest ones.
func (u *Uplink) sample(rate float64) (median float64) {
	u.samples = append(u.samples[max(0, len(u.samples)+1-samplesMax):], rate)
	median = slices.Sorted(slices.Values(u.samples))[len(u.samples)/2]
	u.rates[0] = max(u.rates[0], median)
	if len(u.samples) < samplesMax {
		u.rates[0] = median // too few samples to trust their maximum
	}
	return median
}

// Lost records that a reply will not be acknowledged.
func (u *Uplink) Lost(now time.Time, r *Reply) {
	k := slices.Index(u.inFlight, r)
	if k < 0 {
		return
	}
	u.inFlight = slices.Delete(u.inFlight, k, k+1)
	if !r.detached {
		u.out -= r.size
	}
	if u.out == 0 {
		u.free = now
	}
}

// Rate returns the measured rate in bytes/s, or 0 before the first measurement.
func (u *Uplink) Rate() float64 { return max(u.rates[0], u.rates[1]) }

// IsFull reports whether the next reply has to wait for an acknowledgement.
func (u *Uplink) IsFull() bool {
	switch {
	case u.out == 0:
		return false
	case u.slicing:
		return !u.withinBudget()
	case u.Rate() == 0:
		return true // one reply at a time, until a rate is known
	}
	return float64(u.out) >= float64(u.inTransit)+(max(u.depth, 1)+excessMax)*float64(u.size)
}

// Ready returns when the next reply may begin, unless an acknowledgement comes first. It is zero if the
// reply must wait for one.
func (u *Uplink) Ready(now time.Time) time.Time {
	switch {
	case u.IsFull():
		return time.Time{}
	case u.slicing || u.Rate() == 0:
		return now
	}
	// A reply overlaps the previous one even at depth 1: an idle connection is in slow start again, and would leave
	// the link half empty until it has sped up.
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

// adjustDepth runs trials and adapts the depth between them. rate is the current one, or 0 if it was not measured.
func (u *Uplink) adjustDepth(now time.Time, size int, rate float64, waiting bool) {
	u.depth = max(u.depth, 1)
	t := &u.trial
	switch {
	case !waiting && t.before > 0:
		u.abandonTrial(now) // without a backlog the trial says nothing about the link
	case !waiting:
	case t.before > 0:
		// A trial is running. Judge it after two rounds of replies: double the depth again if the rate has risen
		// enough, and go back otherwise.
		t.ended++
		if t.ended < int(2*u.depth) && now.Sub(t.began) < trialMax {
			return
		}
		if u.Rate() < trialGain*t.before {
			u.abandonTrial(now)
			u.proven = u.depth
			return
		}
		u.beginTrial(now)
	case len(u.samples) == samplesMax && !now.Before(t.rest):
		u.beginTrial(now)
	case rate > 0:
		// Between trials the depth drifts. The shares of one round of replies add up to about one.
		share := float64(size) / float64(u.out+size) // of the bytes in flight
		switch full := rate / u.Rate(); {
		case full < lowShare:
			u.depth = max(u.depth, min(u.depth+share, max(u.proven, depthDrift)))
		case full > fullShare:
			u.depth = max(u.depth-share/depthRounds, 1)
		}
	}
}

// beginTrial doubles the depth.
func (u *Uplink) beginTrial(now time.Time) {
	if u.depth > depthMax/2 {
		return
	}
	u.depth *= 2
	u.trial = trial{before: u.Rate(), began: now}
	u.samples = u.samples[:0] // earlier samples say nothing about this depth
}

// abandonTrial halves the depth again. The next trial waits for trialPause, because trials delay the waiting peers.
func (u *Uplink) abandonTrial(now time.Time) {
	u.depth = max(1, u.depth/2)
	u.trial = trial{rest: now.Add(trialPause)}
}
