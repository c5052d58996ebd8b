package quantity

import (
	"testing"
	"time"
)

func TestDuration(t *testing.T) {
	const day = 24 * time.Hour
	for text, want := range map[string]time.Duration{
		"0": 0, "-1s": -time.Second, "1h30m": 90 * time.Minute, "5µs": 5 * time.Microsecond,
		"7d": 7 * day, "7D": 7 * day, "2w": 14 * day, "1w2d12h30m": 9*day + 750*time.Minute, "1.5d": 36 * time.Hour,
		"1,5h": 90 * time.Minute, " 7 days ": 7 * day, "1 week, 2 days": 9 * day, "1d 12h": 36 * time.Hour, "10\u00a0min": 10 * time.Minute,
	} {
		if got, err := Duration(text); got != want || err != nil {
			t.Errorf("%q: %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "7", "d", "1d12", "1M", "1mo", "1y", "-1d", "1,500d", "1..5d", "20000w", "15000w15000w", "2030-01-01"} {
		if got, err := Duration(text); err == nil {
			t.Errorf("%q: %v", text, got)
		}
	}
}
