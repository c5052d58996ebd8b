package multipath

import (
	"time"

	"github.com/p2pnode/p2pnode/internal/net/connstats"
)

const (
	// queueMin is the least added delay that counts as a queue. The shallowest queues of routers hold 5 ms.
	queueMin = 4 * time.Millisecond
	// faintMin is how little of such a queue may show, since the base includes jitter and round trips are smoothed.
	faintMin = queueMin / 2
	// deepMin is the least added delay that counts as a deep queue, if it is also half the base.
	deepMin = 20 * time.Millisecond
	// lossyTime is how long a path stays lossy. Once it is filled, the sender's own queue hides most random losses.
	lossyTime = 5 * time.Second
	// drainedTrips is how many round trips a deep queue must stay empty to show that the link is idle.
	drainedTrips = 3
	// meanSamples is how many samples even out the jitter of Wi-Fi.
	meanSamples = 2 * samplesPerTrip
	// jitterSpread is how many mean deviations the mean of jittery round trips lies above their minimum, with one to spare.
	jitterSpread = 3
	// starvedWindow is about the congestion window that 0.1 % of random loss leaves to cubic or Reno.
	starvedWindow = 40 * packetSize
	// baseTime is how long the least round trip is remembered, at least, and half as long as at most. Routes change.
	baseTime = time.Minute
)

// gauge derives a queue from the round trips of one transport. Networks may route TCP and UDP differently.
type gauge struct {
	mean      time.Duration    // of about meanSamples
	floor     time.Duration    // the same mean of the transport's true minimum plus its jitter
	least     [2]time.Duration // of those two since rotatedAt, and in the period before
	jitter    time.Duration    // the same mean of the transport's jitter
	rotatedAt time.Time
	beganAt   time.Time

	observedAt time.Time
	queueAt    time.Time     // when a queue was last seen
	queue      time.Duration // its length then
	deepAt     time.Time     // when a deep queue was last seen
	overflowAt time.Time     // of the last loss in a deep queue

	randomAt   time.Time     // of the last loss without congestion
	randomBase time.Duration // the base then
}

// base returns the round trip without a queue. It is the least of means, so it includes the usual jitter.
func (g *gauge) base() time.Duration { return min(g.least[0], g.least[1]) }

// observe takes in a sample of the round trip. It updates the base, notes a queue if the sample exceeds the base by
// noise, and revises whether earlier losses were random.
func (g *gauge) observe(now time.Time, stats connstats.Stats, noise time.Duration) {
	rtt := stats.RTT
	g.mean += (rtt - g.mean) / meanSamples
	g.jitter += (stats.Jitter - g.jitter) / meanSamples
	if now.Sub(g.rotatedAt) > baseTime {
		g.least, g.rotatedAt = [2]time.Duration{g.mean, g.least[0]}, now
	}
	g.least[0] = min(g.least[0], g.mean)

	// The true minimum reveals a queue that has stood since the transfer began. QUIC never forgets it, so it counts only at first.
	if stats.MinRTT > 0 && now.Sub(g.beganAt) < baseTime {
		g.floor += (stats.MinRTT + jitterSpread*stats.Jitter - g.floor) / meanSamples
		g.least[0] = min(g.least[0], g.floor)
	}

	if g.base()+2*queueMin <= g.randomBase { // other traffic had kept a queue standing all along
		g.randomAt = time.Time{}
	}
	if rtt >= g.base()+noise {
		g.queueAt, g.queue = now, rtt-g.base()
	}
	if rtt >= g.base()+max(deepMin, g.base()/2) {
		g.deepAt = now
	}

	if now.Sub(g.observedAt) > rtt { // any queue drains while the sender pauses
		g.overflowAt = time.Time{}
	}
	g.observedAt = now
	// Backing off never empties a deep queue, unless it overflowed only because the link's rate dipped, as on a radio.
	if now.Sub(g.overflowAt) < lossyTime && now.Sub(g.queueAt) > drainedTrips*g.base() {
		g.randomAt, g.randomBase = now, g.base()
	}
}

// classifier tells random loss from congestion, by the round trip before each loss.
type classifier struct {
	gauges       map[kind]*gauge
	congestionAt time.Time // of the last loss with a queue
}

func newClassifier() classifier { return classifier{gauges: make(map[kind]*gauge)} }

// observe takes the round trips of a connection that is new or has just sent data.
func (c *classifier) observe(now time.Time, k kind, stats connstats.Stats) {
	if c.gauges[k] == nil {
		rtt := stats.RTT
		c.gauges[k] = &gauge{mean: rtt, floor: rtt, least: [2]time.Duration{rtt, rtt}, rotatedAt: now, beganAt: now}
	}
	g := c.gauges[k]
	g.observe(now, stats, c.noise(g, stats.Window))
}

// noise returns the added delay below which a sample shows no queue. Jitter and a shallow queue look alike, and even a
// second of the remedy crowds others out of a real queue. So a sender that still does well takes any sign of a queue for
// one. If it is wrong, further losses soon starve it, and it then gets the benefit of the doubt.
func (c *classifier) noise(g *gauge, window int64) time.Duration {
	switch {
	case window <= starvedWindow:
		return max(queueMin, jitterSpread*g.jitter)
	case c.isLossy():
		return queueMin
	default:
		return faintMin
	}
}

// lost records a loss on a connection of a kind, and reports whether it came with a queue. Call observe first.
func (c *classifier) lost(now time.Time, k kind) (queued bool) {
	g := c.gauges[k]
	// QUIC counts a loss when the next packets are acknowledged, and TCP only once it may send the data again.
	delay := g.base() / 2
	if k == overTCP {
		delay = 2 * g.base()
	}
	if !c.sawQueue(k, now.Add(-delay)) {
		g.randomAt, g.randomBase = now, g.base()
		return false
	}
	c.congestionAt = now
	if g.queue >= g.base() {
		g.overflowAt = now
	}
	return true
}

// sawQueue reports whether a connection of a kind has met a queue since a time. Until the path is lossy, the other
// kind's queue counts too, because an unused lane sends too little to see one.
func (c *classifier) sawQueue(k kind, since time.Time) bool {
	for other, g := range c.gauges {
		counts := other == k || !c.isLossy()
		if counts && !g.queueAt.Before(since) {
			return true
		}
	}
	return false
}

// hasDeepQueue reports whether a deep queue explains the losses that a connection of a kind counts now.
func (c *classifier) hasDeepQueue(now time.Time, k kind) bool {
	g := c.gauges[k]
	return now.Sub(g.deepAt) <= drainedTrips*g.base()
}

// isLossy reports whether the path loses packets without a queue. That ends after lossyTime in which all
// losses came with a queue.
func (c *classifier) isLossy() bool {
	for _, g := range c.gauges {
		if !g.randomAt.IsZero() && c.congestionAt.Sub(g.randomAt) <= lossyTime {
			return true
		}
	}
	return false
}
