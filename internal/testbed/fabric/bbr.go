package fabric

import (
	"slices"
	"time"
)

// The constants of BBR, version 1.
const (
	startGain    = 2.885 // doubles the rate in each round trip
	probeGain    = 1.25
	easeGain     = 0.75
	windowGain   = 2
	cycleRounds  = 8                // one probes, one eases, and the others cruise
	rateRounds   = 10               // for which a rate is remembered
	flatRounds   = 3                // without a gain of probeGain, which end the start
	bbrWindowMin = 4                // packets
	baseTime     = 10 * time.Second // for which the least round trip is remembered
)

// bbr is a model of BBR, which ignores loss, and paces a sender at the highest rate that has lately arrived. It measures
// once in a round trip, and lacks the pauses that probe the round trip, and the detection of policers. Its sizes are in
// packets, and its times count from any fixed moment.
type bbr struct {
	sendAt time.Duration // when the next segment may leave
	gain   float64

	rates   [rateRounds]float64 // packets/s, a ring
	samples int                 // put into rates so far
	base    time.Duration       // the least round trip
	baseAt  time.Duration

	round        int
	roundAt      time.Duration // when it began
	arrived      float64       // in it
	starvedUntil int           // the last round whose rate shows the writer's pace, and not the path's

	peak    float64 // the rate that the start has reached
	flat    int     // rounds since then
	drained bool    // whether the queue that the start has built is gone
}

// newBBR takes over a connection that has a window and a round trip.
func newBBR(now, rtt time.Duration, window float64) *bbr {
	b := &bbr{gain: startGain, base: max(rtt, time.Millisecond), baseAt: now, roundAt: now}
	b.remember(window / b.base.Seconds())
	return b
}

func (b *bbr) rate() float64 { return slices.Max(b.rates[:]) }

func (b *bbr) remember(rate float64) {
	b.rates[b.samples%rateRounds] = rate
	b.samples++
}

// pace notes packets that leave.
func (b *bbr) pace(now time.Duration, packets float64) {
	b.sendAt = now + time.Duration(packets/(b.gain*b.rate())*float64(time.Second))
}

// starve notes that there is nothing to send.
func (b *bbr) starve() { b.starvedUntil = b.round + 1 }

// hear handles an acknowledgement, and returns the new window.
func (b *bbr) hear(a ack, window, flight float64) float64 {
	if rtt := a.at - a.began; rtt <= b.base || a.at-b.baseAt > baseTime {
		b.base, b.baseAt = max(rtt, time.Millisecond), a.at
	}
	acked := float64(a.size) / packetWire
	b.arrived += acked
	if a.began > b.roundAt {
		b.endRound(a.at)
	}

	pipe := b.rate() * b.base.Seconds()
	if b.flat < flatRounds {
		return max(window, min(window+acked, startGain*pipe))
	}

	b.drained = b.drained || flight <= max(pipe, bbrWindowMin)
	switch phase := b.round % cycleRounds; {
	case !b.drained:
		b.gain = 1 / startGain
	case phase == 0:
		b.gain = probeGain
	case phase == 1 && flight > pipe:
		b.gain = easeGain
	default:
		b.gain = 1
	}
	return max(bbrWindowMin, min(window+acked, windowGain*pipe))
}

// endRound measures the rate of a round trip, and whether the start still gains.
func (b *bbr) endRound(now time.Duration) {
	rate := b.arrived / (now - b.roundAt).Seconds()
	starved := b.round <= b.starvedUntil
	if !starved || rate > b.rate() {
		b.remember(rate)
	}
	b.round++
	b.roundAt, b.arrived = now, 0

	switch {
	case starved || b.flat >= flatRounds:
	case b.rate() >= probeGain*b.peak:
		b.peak, b.flat = b.rate(), 0
	default:
		b.flat++
	}
}
