// Package flow implements flow and congestion control, so that transfers fill a
// link without queueing in front of it. Window sizes the request pipeline to one peer, and Uplink the data in flight to
// all. Brake prevents bufferbloat by keeping the bottleneck's queue short. UploadLimit and DownloadLimit enforce the upload and
// download limits. Read window.go first.
//
// It does no I/O: callers pass the time and their measurements.
//
// Invariant: Window and Uplink grow only with a measured rise in rate, and never beyond their limits.
package flow

import (
	"cmp"
	"math"
	"time"
)

// Limits of a window.
const (
	WindowStart = 1 << 20  // bytes; fills 160 Mbit/s at 50 ms from the first moment
	WindowMax   = 16 << 20 // bytes
	windowMin   = 64 << 10 // bytes, once a rate was measured
	// DepthMin is the pipeline depth that no limit cuts: one block or slice arriving, and one behind it.
	DepthMin = 2
	// sampleMin is the shortest time over which a rate is measured: shorter
	// ones measure bursts of the operating system.
	sampleMin = 50 * time.Millisecond
	// sampleBlocks is the minimum number of blocks in a sample, unless they arrive slowly. With fewer, a block that
	// had half arrived before the sample would inflate the rate.
	sampleBlocks = 4
	// flatMax is how many samples in a row must show no growth to end slow start.
	flatMax = 3
)

// Window decides how many bytes may be requested from one peer at a time. It follows the bandwidth-delay product.
// Rate is measured while the peer is busy, and is quick to rise and slow to fall; RTT is the shortest round trip
// seen. While the rate still grows, the window doubles every round trip, as in slow start.
type Window struct {
	Size int           // bytes, WindowStart at first
	Rate float64       // bytes/s; 0 if nothing was measured yet
	RTT  time.Duration // 0 if unknown

	since  time.Time // start of the current sample
	bytes  int       // delivered in the current sample
	blocks int       // completed in the current sample
	flat   int       // samples in a row in which the rate did not grow
}

// Begin starts a sample: the peer, idle until now, was asked for something.
func (w *Window) Begin(now time.Time) { w.since, w.bytes, w.blocks = now, 0, 0 }

// Counted notes that a block is complete.
func (w *Window) Counted() { w.blocks++ }

// Delivered adds size bytes to the current sample. Once the sample is long enough, it updates Rate and Size.
func (w *Window) Delivered(now time.Time, size int) {
	w.bytes += size
	span := now.Sub(w.since)
	least := max(sampleMin, w.RTT/2)
	needsBlocks := w.blocks < sampleBlocks && span < 4*least
	if span < least || needsBlocks {
		return
	}

	// Rate follows a rise quickly and a fall slowly. Only a rise by over a tenth counts as growth.
	rate := float64(w.bytes) / span.Seconds()
	if rate > 1.1*w.Rate {
		w.flat = 0
	} else {
		w.flat++
	}
	switch {
	case w.Rate == 0:
		w.Rate = rate
	case rate > w.Rate:
		w.Rate = (w.Rate + rate) / 2
	default:
		w.Rate = 0.9*w.Rate + 0.1*rate
	}

	// Slow start at most doubles the window, and never shrinks it. Afterwards the window is twice the bandwidth-delay
	// product, and falls towards that by at most a quarter per sample.
	if product := w.product(2); w.flat < flatMax {
		w.Size = max(w.Size, min(2*w.Size, 4*product))
	} else {
		w.Size = max(product, w.Size*3/4)
	}
	w.Size = min(max(w.Size, windowMin), WindowMax)
	w.Begin(now)
}

// Measured returns the window in bytes that allows for four times the measured rate, or 0 if no rate was measured.
// A peer that is one of several is asked for no more.
func (w *Window) Measured() int { return w.product(4) }

// product returns the bandwidth-delay product in bytes, for a multiple of the measured rate.
func (w *Window) product(times float64) int {
	const most = math.MaxInt / 4 // callers double it
	return int(min(most, times*w.Rate*max(w.RTT, sampleMin).Seconds()))
}

// RoundTrip takes a sample of the round trip time.
func (w *Window) RoundTrip(d time.Duration) {
	if d > 0 && (w.RTT == 0 || d < w.RTT) {
		w.RTT = d
	}
}

// Finish estimates how long out bytes will take to arrive.
func (w *Window) Finish(out int) time.Duration {
	rate := w.Rate
	rate = cmp.Or(rate, RateUnknown)
	return w.RTT + time.Duration(float64(out)/rate*float64(time.Second))
}

// RateUnknown is the rate assumed for a peer or an uplink before it was measured, in bytes/s.
const RateUnknown = 1 << 20
