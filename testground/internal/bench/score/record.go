package score

import "fmt"

// Recorded returns a goal that the project is known to miss with that result. A campaign then fails only if its value
// is worse than the result by more than the share noise. A change that improves the result records it anew.
//
// Only a cost or a speed may have a record, never a check of correctness.
func (g Goal) Recorded(result, noise float64) Goal {
	g.record = record{result, noise}
	return g
}

// A record is a result that misses its goal. The zero record is none.
type record struct{ result, noise float64 }

// Regressed reports whether a value misses the goal, and is also worse than any record allows.
func (g Goal) Regressed(value float64) bool {
	if g.Met(value) {
		return false
	}
	if g.record == (record{}) {
		return true
	}
	if g.IsMinimum() {
		return !AtLeast(g.record.result * (1 - g.record.noise)).Met(value)
	}
	return !AtMost(g.record.result * (1 + g.record.noise)).Met(value)
}

// Describe puts a value beside the goal and its record.
func (g Goal) Describe(value float64) string {
	text := fmt.Sprintf("%.4g, goal %v", value, g)
	if g.record != (record{}) {
		text += fmt.Sprintf(", recorded %.4g ± %.0f %%", g.record.result, 100*g.record.noise)
	}

	switch {
	case g.Regressed(value):
		return text + ": a regression"
	case !g.Met(value):
		return text + ": a known miss"
	}
	return text
}

// Reporter is the part of a test that Check needs.
type Reporter interface {
	Helper()
	Logf(format string, args ...any)
	Fail()
}

// Check logs a value beside the goal, and fails the test on a regression.
func (g Goal) Check(t Reporter, what string, value float64) {
	t.Helper()
	t.Logf("%s: %s", what, g.Describe(value))
	if g.Regressed(value) {
		t.Fail()
	}
}
