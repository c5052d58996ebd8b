package env

import (
	"sync"
	"time"
)

const (
	// A rate is the mean over rateSamples seconds, which bridges the pauses between the blocks of a slow line.
	rateSamples = 30
	// startSize is the bytes after which the measurement starts. The first are inner nodes, and a long comparison with an
	// older copy may follow them.
	startSize = 16 << 10
)

// speedometer measures how fast a count of bytes has grown lately. It is safe for concurrent use.
type speedometer struct {
	mu      sync.Mutex // guards the following field
	samples []sample   // about one for each second, the oldest first
}

type sample struct {
	at    time.Time
	bytes int64
}

// note records the count. The measurement starts again if the count falls, as with a new fetch.
func (s *speedometer) note(now sample) {
	s.mu.Lock()
	defer s.mu.Unlock()
	last := len(s.samples) - 1
	switch {
	case last < 0 || now.bytes < startSize || now.bytes < s.samples[last].bytes:
		s.samples = []sample{now}
	case now.at.Sub(s.samples[last].at) >= time.Second:
		s.samples = append(s.samples[max(0, last+1-rateSamples):], now)
	}
}

// since returns the sample from which the rate is measured. One must have been noted.
func (s *speedometer) since() sample {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.samples[0]
}
