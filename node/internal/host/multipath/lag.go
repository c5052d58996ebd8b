package multipath

import (
	"time"

	"github.com/p2pnode/p2pnode/internal/net/connstats"
)

const (
	// longRTT is the round trip from which cubic fills a line much sooner than Reno. A full line with a shallow queue
	// looks idle too, and there cubic takes more from a neighbour, so shorter paths stay with Reno.
	longRTT = 200 * time.Millisecond
	// A window is watched for lagTrips round trips, in which slow start would multiply it, and at least for lagTimeMin.
	lagTrips   = 3
	lagTimeMin = time.Second
)

// lag detects that QUIC leaves a long line idle. Once a loss or jitter has ended its slow start, its Reno adds one packet
// in each round trip, and needs minutes to fill a satellite line. A TCP lane has a slow start of its own, and cubic after it.
type lag struct {
	found bool
	since time.Time       // when the watch began
	first connstats.Stats // at that time
}

// observe takes the counters of a QUIC connection whose round trip without a queue is base.
func (l *lag) observe(now time.Time, stats connstats.Stats, base time.Duration) {
	if l.found || base < longRTT {
		return
	}
	queued := stats.RTT > base+base/16
	if queued || l.since.IsZero() {
		l.since, l.first = now, stats
		return
	}
	span := now.Sub(l.since)
	if span < max(lagTimeMin, lagTrips*base) {
		return
	}

	// The window is the limit if it is used, and yet hardly grows.
	perTrip := float64(stats.Sent-l.first.Sent) * base.Seconds() / span.Seconds()
	used := perTrip >= 0.75*float64(stats.Window)
	l.found = used && stats.Window < l.first.Window*3/2
	l.since, l.first = now, stats
}
