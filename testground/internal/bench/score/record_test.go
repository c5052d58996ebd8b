package score

import (
	"math"
	"testing"
)

func TestOnlyARegressionFails(t *testing.T) {
	cost, rate := AtMost(10).Recorded(20, 0.1), AtLeast(30).Recorded(20, 0.1)
	for _, c := range []struct {
		goal  Goal
		value float64
		want  string
	}{
		{AtMost(10), 10, "10, goal ≤ 10"},
		{AtMost(10), 11, "11, goal ≤ 10: a regression"},
		{AtLeast(10), 9, "9, goal ≥ 10: a regression"},
		{cost, 9, "9, goal ≤ 10, recorded 20 ± 10 %"},
		{cost, 21, "21, goal ≤ 10, recorded 20 ± 10 %: a known miss"},
		{cost, 23, "23, goal ≤ 10, recorded 20 ± 10 %: a regression"},
		{cost, math.NaN(), "NaN, goal ≤ 10, recorded 20 ± 10 %: a regression"},
		{rate, 19, "19, goal ≥ 30, recorded 20 ± 10 %: a known miss"},
		{rate, 17, "17, goal ≥ 30, recorded 20 ± 10 %: a regression"},
	} {
		if got := c.goal.Describe(c.value); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
