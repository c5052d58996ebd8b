package flow

import "time"

const (
	// downlinkSample is the time over which the rate is measured. A longer silence ends a sample.
	downlinkSample = 100 * time.Millisecond
	// downlinkFull is the share of its peak at which a downlink counts as full. Above a half, a link
	// that once carried two senders at full speed is not full with one.
	downlinkFull = 0.6
)

// Downlink measures the rate at which all peers together deliver. Its peak stands for the link's
// capacity, and rises whenever transfers overlap without slowing each other. The zero value is ready.
type Downlink struct {
	since time.Time // start of the current sample
	last  time.Time // of the latest bytes
	bytes int       // in the current sample
	rate  float64   // bytes/s in the last sample; 0 during the first after a silence
	peak  float64   // bytes/s
}

// Came counts size bytes that have just arrived.
func (d *Downlink) Came(now time.Time, size int) {
	silent := now.Sub(d.last) > downlinkSample
	d.last, d.bytes = now, d.bytes+size
	switch span := now.Sub(d.since); {
	case silent:
		d.since, d.bytes, d.rate = now, 0, 0
	case span >= downlinkSample:
		d.rate = float64(d.bytes) / span.Seconds()
		d.since, d.bytes, d.peak = now, 0, max(d.peak, d.rate)
	}
}

// Peak returns the highest rate in bytes/s, or 0 if none was measured.
func (d *Downlink) Peak() float64 { return d.peak }

// IsFull reports whether another sender would slow the present ones. Bytes that end a silence are
// assumed to fill the link until they are measured.
func (d *Downlink) IsFull(now time.Time) bool {
	return d.peak > 0 && now.Sub(d.last) <= downlinkSample && (d.rate == 0 || d.rate > downlinkFull*d.peak)
}
