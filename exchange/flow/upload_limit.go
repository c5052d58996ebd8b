package flow

import (
	"cmp"
	"math"
	"time"
)

const (
	// Under a limit, a reply of several blocks may take paceTime, but may always have paceMin bytes.
	paceTime = 500 * time.Millisecond
	paceMin  = 16 << 10
	// turnShare is the weight of the latest reply in the moving average Pace.turn.
	turnShare = 0.25
)

// Pace spaces replies so that together they keep to a limit: the next begins when the limit allows it, however fast
// the link is. A reply that began earlier would only make all of them late. The zero Pace has no limit.
type Pace struct {
	limit float64       // bytes/s; 0 is none
	free  time.Time     // when the replies so far have used up their share of the limit
	turn  time.Duration // moving average of the time that a reply takes
}

// Set changes the limit, in bytes/s; 0 is none.
func (p *Pace) Set(limit int64) { *p = Pace{limit: float64(limit)} }

// Limited reports whether there is a limit.
func (p *Pace) Limited() bool { return p.limit > 0 }

// Begin notes that a reply of size bytes begins.
func (p *Pace) Begin(now time.Time, size int) {
	if p.limit == 0 || size == 0 {
		return
	}
	if p.free.Before(now) {
		p.free = now
	}
	took := time.Duration(float64(size) / p.limit * float64(time.Second))
	p.free = p.free.Add(took)
	p.turn = cmp.Or(p.turn, took)
	p.turn += time.Duration(turnShare * float64(took-p.turn))
}

// Ready is when the next reply may begin.
func (p *Pace) Ready(now time.Time) time.Time {
	if p.free.Before(now) {
		return now
	}
	return p.free
}

// Reply returns how many bytes a reply of several blocks may have: most, or less under a limit.
func (p *Pace) Reply(most int) int {
	if p.limit == 0 {
		return most
	}
	return int(min(float64(most), max(paceMin, p.limit*paceTime.Seconds())))
}

// Turns returns how many average replies fit into a duration, but at least one.
func (p *Pace) Turns(d time.Duration) int {
	if p.turn == 0 {
		return math.MaxInt
	}
	return int(min(max(1, d/p.turn), math.MaxInt))
}
