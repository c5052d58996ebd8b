package exchange

import (
	"testing"
	"time"
)

func TestSourceMayBeSlowWithinLimits(t *testing.T) {
	for name, c := range map[string]struct {
		isSource bool
		have     int
		elapsed  time.Duration
		cutOff   bool
	}{
		"a source at 8 kbit/s":    {isSource: true, have: 600_000, elapsed: 10 * time.Minute},
		"a source at 4 kbit/s":    {isSource: true, have: 300_000, elapsed: 10 * time.Minute},
		"a source at 0.8 kbit/s":  {isSource: true, have: 60_000, elapsed: 10 * time.Minute, cutOff: true},
		"a fast source":           {isSource: true, have: 1_000_000, elapsed: time.Second},
		"a stranger at 40 kbit/s": {have: 300_000, elapsed: time.Minute, cutOff: true},
	} {
		r := message{isSource: c.isSource}
		left := r.timeLeft(c.have, c.elapsed)
		if cutOff := left <= 0; cutOff != c.cutOff {
			t.Errorf("%s: cut off is %t, want %t", name, cutOff, c.cutOff)
		}
		if left > time.Minute {
			t.Errorf("%s: may pause for %v, want at most a minute", name, left)
		}
	}
}
