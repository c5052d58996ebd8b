package source

import "time"

const (
	// OutageMax is the longest pause within a message. A leaf resumes after a longer one.
	OutageMax = time.Minute
	// SilenceMax is how long a connected peer's answers are awaited. TCP's backoff may double an outage.
	SilenceMax = 2 * OutageMax
	// rateMin is the slowest that a source's message may arrive, in bytes/s. Ten downloads on a line of 64 kbit/s, with
	// four messages each, stay above it.
	rateMin = 1000 / 8
	// surveyGap is the least time between two looks at a path, each of which costs system calls.
	surveyGap = 100 * time.Millisecond
)

// TimeAtRateMin returns the longest that size bytes of a source may take, outages aside.
func TimeAtRateMin(size int) time.Duration { return time.Duration(size) * time.Second / rateMin }

// Path is the driver's estimate of the way from a source. The peer can fake all of it, so it spares the peer a second
// request, and keeps no block from being asked of another.
type Path struct {
	Delay   time.Duration // that its round trip and queues may add to an answer
	Flowing bool          // bytes have just arrived, perhaps only below the streams
	Busy    bool          // a slow message occupies it, or just did
}

// Survey updates Path.
func (s *Source) Survey(now time.Time) {
	if s.Estimate != nil && now.Sub(s.surveyedAt) >= surveyGap {
		s.Path, s.surveyedAt = s.Estimate(), now
	}
}
