package fabric

import (
	"math"
	"time"
)

// The constants of a congestion window, from RFC 9438 unless noted.
const (
	windowStart = 10  // packets; RFC 6928
	windowMin   = 2   // packets
	cubicBeta   = 0.7 // the share of a window that a loss leaves
	cubicC      = 0.4 // packets/s³
	// renoAlpha is the packets per round trip with which a window that shrinks by cubicBeta is as fast as Reno's.
	renoAlpha = 3 * (1 - cubicBeta) / (1 + cubicBeta)
	// growthMax is the most that a window is multiplied by in a round trip, after slow start.
	growthMax = 1.5
)

// cubic is the congestion window of CUBIC (RFC 9438), in packets. Its times count from any fixed moment.
//
// In two points it follows Linux, which is slower on lossy paths than the RFC: a loss rounds the window down to whole
// packets, and renoAlpha applies beyond the plateau too.
type cubic struct {
	size      float64
	threshold float64 // where slow start ends
	used      float64 // the most that was in flight since the window last shrank

	// The curve rises to the plateau, and then ever faster beyond it.
	plateau   float64
	plateauAt time.Duration
	onCurve   bool    // whether plateauAt and reno are set
	reno      float64 // the window that Reno would have
}

func newCubic() cubic { return cubic{size: windowStart, threshold: math.Inf(1)} }

// use notes the packets in flight.
func (w *cubic) use(flight float64) { w.used = max(w.used, flight) }

// grow handles acknowledged packets. The window stays within twice what was used, because a sender that does not fill
// it learns nothing about the path.
func (w *cubic) grow(now, rtt time.Duration, acked float64) {
	limit := 2 * w.used
	if w.size >= limit {
		return
	}
	if w.size < w.threshold {
		w.size = min(w.size+acked, limit, w.threshold)
		return
	}

	if !w.onCurve {
		w.onCurve, w.reno = true, w.size
		w.plateau = max(w.plateau, w.size)
		climb := math.Cbrt((w.plateau - w.size) / cubicC)
		w.plateauAt = now + time.Duration(climb*float64(time.Second))
	}

	// The window heads for the curve's value a round trip from now, unless Reno is ahead, as it is on lossy paths.
	t := (now + rtt - w.plateauAt).Seconds()
	target := min(max(w.plateau+cubicC*t*t*t, w.size), growthMax*w.size)
	share := min(acked/w.size, 1) // of a round trip
	w.reno += renoAlpha * share
	w.size = max(w.size+(target-w.size)*share, w.reno)
}

// shrink handles a loss. A window that has not regained its plateau lowers it further, to make room for a newcomer.
func (w *cubic) shrink() {
	if w.size < w.plateau {
		w.plateau = w.size * (1 + cubicBeta) / 2
	} else {
		w.plateau = w.size
	}
	w.threshold = max(math.Floor(math.Floor(w.size)*cubicBeta), windowMin)
	w.restart(w.threshold)
}

// idle handles a pause, after which slow start must find the rate again (RFC 2861).
func (w *cubic) idle() {
	w.threshold = max(w.threshold, w.size*3/4)
	w.restart(min(w.size, windowStart))
}

// restart sets the window, and leaves the curve.
func (w *cubic) restart(size float64) { w.size, w.used, w.onCurve = size, 0, false }
