package pack

import (
	"sync"
	"time"
)

const (
	// A rate is measured over epochTime, unless the replies pause for that long.
	epochTime = 100 * time.Millisecond
	// busyRate is the rate in bytes/s from which the compressor may be slower than the line.
	busyRate = 40e6
	// holdEpochs is how long the winner of a comparison stays.
	holdEpochs = 30
)

// Governor turns compression off for a peer whose line is faster than the compressor. Neither speed shows while the
// other limits it, so it tries both ways. The zero value compresses. It is safe for concurrent use.
type Governor struct {
	mu         sync.Mutex // guards the following fields
	isPlain    bool
	packedRate float64 // bytes/s before compression, in the last epoch with it
	hold       int     // epochs until the next comparison

	began, last time.Time
	size        int
}

// Packs reports whether the next reply should be compressed, if it shrinks.
func (g *Governor) Packs() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return !g.isPlain
}

// Wrote notes the end of a reply that could shrink, and had size bytes before any compression.
func (g *Governor) Wrote(now time.Time, size int) {
	g.mu.Lock()
	defer g.mu.Unlock()

	// After a pause, or on a slow line, a rate means nothing.
	paused := now.Sub(g.last) > epochTime
	g.last = now
	if paused {
		g.isPlain, g.began, g.size = false, now, 0
		return
	}

	g.size += size
	if span := now.Sub(g.began); span >= epochTime {
		g.endEpoch(float64(g.size) / span.Seconds())
		g.began, g.size = now, 0
	}
}

func (g *Governor) endEpoch(rate float64) {
	g.hold = max(0, g.hold-1)
	switch {
	case g.isPlain && rate < g.packedRate:
		g.isPlain, g.hold = false, holdEpochs
	case g.isPlain:
	case rate >= busyRate && g.hold == 0:
		g.isPlain, g.packedRate = true, rate
	}
}
