package multipath

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/internal/net/connstats"
)

const (
	// sampleTime is how long a connection must be busy for a sample of its rate, and rateTime how long that is believed.
	sampleTime = 3 * time.Second
	rateTime   = 10 * time.Second
	// slowStartTrips is about how many round trips a new connection needs to show its rate.
	slowStartTrips = 20
	// clearLead is how many times as fast a connection must be to replace another. Rates vary by less.
	clearLead = 3
	// stragglerTime is how long the rest of a write must take to be worth sending its start twice.
	stragglerTime = 1500 * time.Millisecond
	// writeRateMin is the rate in bytes/s that a path must carry for each further write. A receiver gives up on a block
	// that arrives at less than half of that.
	writeRateMin = 32 << 10
	// provenSize is how many bytes a connection must have sent to count for that. Its first window says nothing of the link.
	provenSize = 64 << 10
	// streamWindow is how many bytes a new yamux stream can send in a round trip.
	streamWindow = 256 << 10
	// slowRate is the rate in bytes/s below which a leaf of 1 MiB takes seconds.
	slowRate = 512 << 10
)

// flow is the sender's view of one connection of a path.
type flow struct {
	conn    network.Conn
	kind    kind
	hasBBR  bool // the system allows it
	onlyBBR bool // it is also the default
	stats   connstats.Stats
	writes  int // under way
	lag     lag // only of a main connection over QUIC
	outage  outage

	rate   float64 // bytes/s while it was last busy
	rateAt time.Time
	busy   struct { // the sample that is being taken
		since time.Time
		sent  int64
	}
}

// update takes new counters.
func (f *flow) update(now time.Time, stats connstats.Stats) {
	f.stats = stats
	span := now.Sub(f.busy.since)
	if f.writes > 0 && span < max(sampleTime, slowStartTrips*stats.RTT) {
		return
	}
	if f.writes > 0 {
		f.rate = float64(stats.Sent-f.busy.sent) / span.Seconds()
		f.rateAt = now
	}
	f.busy.since, f.busy.sent = now, stats.Sent
}

func (f *flow) isMeasured(now time.Time) bool { return now.Sub(f.rateAt) < rateTime }

// speed returns the measured rate in bytes/s, or else the rate that the congestion window allows.
func (f *flow) speed(now time.Time) float64 {
	if f.isMeasured(now) {
		return f.rate
	}
	return float64(f.stats.Window) / max(f.stats.RTT, rttMin).Seconds()
}

// depth returns how many concurrent writes keep the connection busy. yamux returns credit only for half a window at a
// time, and loses some as the window grows, so over TCP the streams' windows must far exceed the congestion window.
func (f *flow) depth() int {
	if f.fillsSlowLine() { // further writes would make all blocks end late
		return 1
	}
	if f.kind == overQUIC {
		return 1 + int(f.stats.Window/(2*streamWindow))
	}
	return 1 + int(4*f.stats.Window/streamWindow)
}

// fillsSlowLine reports whether the connection is slow, although most of its window waits in a queue.
func (f *flow) fillsSlowLine() bool {
	s := f.stats
	isQueued := s.MinRTT > 0 && s.RTT > 2*s.MinRTT
	return isQueued && float64(s.Window) < slowRate*s.RTT.Seconds()
}

// keepsUp reports whether a lane of another transport delivers about as fast as the main connection. Some networks
// throttle TCP.
func (f *flow) keepsUp(now time.Time, main *flow) bool {
	return f.kind == main.kind || !f.isMeasured(now) || clearLead*f.rate >= main.speed(now)
}

// plan says how a path is used.
type plan struct {
	use    []*flow // for new blocks, the best first
	remedy bool    // so sockets ask for BBR
	conns  int     // that would be of use
	depth  int     // concurrent writes on all connections
}

// makePlan decides for a path's flows, of which the first is the main connection.
func makePlan(now time.Time, s stage, flows []*flow) plan {
	// The path's total rate limits the concurrent writes, so that no block arrives too slowly for its receiver.
	var total float64
	for _, f := range flows {
		if f.stats.Sent >= provenSize {
			total += f.speed(now)
		}
	}
	writesMax := 1 + int(total/writeRateMin)

	// One connection with BBR is preferred. Only a remedy without one spreads the blocks over several connections.
	main := flows[0]
	usable := slices.DeleteFunc(slices.Clone(flows), func(f *flow) bool { return !f.keepsUp(now, main) })
	p := plan{remedy: s == trying, conns: 1}
	plainTCP := slices.IndexFunc(usable, func(f *flow) bool { return f.kind == overTCP && !f.onlyBBR })
	switch i := slices.IndexFunc(usable, func(f *flow) bool { return f.hasBBR }); {
	case main.lag.found && !p.remedy && plainTCP >= 0:
		p.use = []*flow{usable[plainTCP]}
	case s == waiting:
		p.use = []*flow{main}
	case i >= 0 && (p.remedy || !usable[i].onlyBBR):
		// Blocks stay on this connection when it gives up BBR. Beside the main one, its backlog would take a second share.
		p.use = []*flow{usable[i]}
	case !p.remedy:
		p.use = []*flow{main}
	default:
		p.conns = min(connsMax, writesMax)
		p.use = usable[:min(len(usable), p.conns)]
	}

	for _, f := range flows {
		if slices.Contains(p.use, f) {
			p.depth += f.depth()
		} else {
			p.depth += f.writes // they must not hold up the better connection
		}
	}
	p.depth = min(p.depth, writesMax)
	return p
}

// isPlain reports whether blocks take one connection without BBR, as they also do while a remedy waits for its lanes.
func (p plan) isPlain() bool { return len(p.use) == 1 && !p.usesBBR() }

func (p plan) usesBBR() bool { return p.remedy && p.use[0].hasBBR }

// next returns the flow for the next write: the one with the smallest share of its depth in use.
func (p plan) next() *flow {
	return slices.MinFunc(p.use, func(a, b *flow) int { return a.writes*b.depth() - b.writes*a.depth() })
}

// overtakes reports whether a write that has left bytes to go on f should begin again on a better connection.
func (p plan) overtakes(now time.Time, f *flow, left int) bool {
	outlasts := func(d time.Duration) bool { return float64(left) > d.Seconds()*f.speed(now) }
	if !outlasts(stragglerTime) || slices.Contains(p.use, f) {
		return false
	}

	best := p.use[0]
	if best.speed(now) > clearLead*f.speed(now) {
		return true
	}

	// A lane that arrives after the last write has begun can show its rate only by taking one over.
	unused := best.writes == 0 && best.stats.Sent < provenSize
	return p.usesBBR() && unused && outlasts(slowStartTrips*best.stats.RTT)
}
