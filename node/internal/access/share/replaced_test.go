package share

import (
	"testing"
	"time"
)

func TestOutdatedVersions(t *testing.T) {
	const mb, day = 1 << 20, 24 * time.Hour
	now := time.Now()
	for name, c := range map[string]struct {
		versions int
		size     uint64
		age      time.Duration
		want     int
	}{
		"none":               {},
		"a few small ones":   {versions: 10, size: mb, age: day},
		"too many":           {versions: replacedMax + 2, size: 1, want: replacedMax/2 + 1},
		"too large":          {versions: 5, size: 30 * mb, want: 3},
		"too old":            {versions: 5, size: 1, age: 8 * day, want: 4},
		"the previous stays": {versions: 1, size: 900 * mb, age: 8 * day},
	} {
		s := Share{Size: 100 * mb}
		for range c.versions {
			s.Live.Replaced = append(s.Live.Replaced, Replaced{Size: c.size, Time: now.Add(-c.age).Unix()})
		}
		if got := s.outdated(now); got != c.want {
			t.Errorf("%s: %d versions are outdated, want %d", name, got, c.want)
		}
	}
}
