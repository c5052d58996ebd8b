package flow

import (
	"time"
)

const (
	// Under a limit, a reply of several blocks may take paceTime, but may always have paceMin bytes.
	paceTime = 500 * time.Millisecond
	paceMin  = 16 << 10
)

// UploadLimit spaces replies so that together they keep to a limit: the next begins when the limit allows it, however fast
// the link is. A reply that began earlier would only make all of them late. The zero UploadLimit has no limit.
type UploadLimit struct {
	limit float64   // bytes/s; 0 is none
	free  time.Time // when the replies so far have used up their share of the limit
}

// Set changes the limit, in bytes/s; 0 is none.
func (p *UploadLimit) Set(limit int64) { *p = UploadLimit{limit: float64(limit)} }

// Limited reports whether there is a limit.
func (p *UploadLimit) Limited() bool { return p.limit > 0 }

// Begin notes that a reply of size bytes begins.
func (p *UploadLimit) Begin(now time.Time, size int) {
	if p.limit == 0 || size == 0 {
		return
	}
	if p.free.Before(now) {
		p.free = now
	}
	took := time.Duration(float64(size) / p.limit * float64(time.Second))
	p.free = p.free.Add(took)
}

// Correct notes that a reply has had size bytes more than Begin was told, or fewer if that is negative.
func (p *UploadLimit) Correct(now time.Time, size int) {
	if size > 0 {
		p.Begin(now, size)
	} else if p.limit > 0 {
		p.free = p.free.Add(time.Duration(float64(size) / p.limit * float64(time.Second)))
	}
}

// Ready is when the next reply may begin.
func (p *UploadLimit) Ready(now time.Time) time.Time {
	if p.free.Before(now) {
		return now
	}
	return p.free
}

// Reply returns how many bytes a reply of several blocks may have: most, or less under a limit.
func (p *UploadLimit) Reply(most int) int {
	if p.limit == 0 {
		return most
	}
	return int(min(float64(most), max(paceMin, p.limit*paceTime.Seconds())))
}
