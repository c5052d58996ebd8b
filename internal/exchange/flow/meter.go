package flow

import (
	"math"
	"time"
)

const (
	// meterTime is the age at which bytes have lost two thirds of their weight.
	meterTime = 2 * time.Second
	// firstBytesTime is how long the first bytes are assumed to have taken.
	firstBytesTime = 20 * time.Millisecond
)

// Meter measures the present rate of a transfer. Unlike a Window's rate it falls in silence, so a fast start does not
// hide a trickle. The zero Meter has seen no bytes.
type Meter struct {
	began, last time.Time
	bytes       float64 // weighted by their age at last
	total       int
}

// Add counts size bytes that have just arrived.
func (m *Meter) Add(now time.Time, size int) {
	if m.began.IsZero() {
		m.began = now.Add(-firstBytesTime)
	}
	m.bytes = m.bytes*weightAfter(now.Sub(m.last)) + float64(size)
	m.total += size
	m.last = now
}

// Rate returns the rate in bytes/s, and at least 1.
func (m *Meter) Rate(now time.Time) float64 {
	span := meterTime.Seconds() * (1 - weightAfter(now.Sub(m.began)))
	return max(1, m.bytes*weightAfter(now.Sub(m.last))/span)
}

// Takes estimates how long size more bytes will take. On a line that many share, bytes come in bursts, between which the
// rate falls to nothing. So a transfer is expected to keep its average, or else to last as long again, if that is sooner.
func (m *Meter) Takes(now time.Time, size int) time.Duration {
	age := now.Sub(m.began).Seconds()
	atAverage := age * float64(size) / float64(max(m.total, 1))
	seconds := min(float64(size)/m.Rate(now), max(atAverage, age))
	return time.Duration(seconds * float64(time.Second))
}

func weightAfter(age time.Duration) float64 { return math.Exp(-age.Seconds() / meterTime.Seconds()) }
