//go:build campaign

package folders

import "slices"

const (
	quarters = 4
	// levelVersionsMin is the size from which a run fills the caches, so that its usage has to level off.
	levelVersionsMin = 1000
)

// A usage is one sample of a machine's resources.
type usage struct {
	quarter                       int // of the run's versions
	diskMB, memoryMB, descriptors int64
}

// checkLevels compares the last two quarters of the run, in which no process is killed. Usage rises until each
// collection, so a leak shows in the lowest sample of a quarter.
func (m *machine) checkLevels() {
	resources := []struct {
		name    string
		riseMax int64
		value   func(usage) int64
	}{
		{"disk, MB", 25, func(u usage) int64 { return u.diskMB }}, // a quarter publishes about 150
		{"memory, MB", 20, func(u usage) int64 { return u.memoryMB }},
		{"descriptors", 10, func(u usage) int64 { return u.descriptors }},
	}
	for _, r := range resources {
		var samples [quarters][]int64
		for _, u := range m.usages {
			samples[u.quarter] = append(samples[u.quarter], r.value(u))
		}
		var lows, highs [quarters]int64
		for i, values := range samples {
			lows[i] = slices.Min(values)
			highs[i] = slices.Max(values)
		}
		m.Logf("%s: %s by quarter: lowest %d, highest %d", m.name, r.name, lows, highs)
		rise := lows[quarters-1] - lows[quarters-2]
		if *versionsFlag >= levelVersionsMin && rise > r.riseMax {
			m.Errorf("%s: %s rose by %d in the last quarter; the limit is %d", m.name, r.name, rise, r.riseMax)
		}
	}
}
