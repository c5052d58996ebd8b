package scenario

import (
	"errors"
	"fmt"

	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
	"github.com/p2pnode/p2pnode/testground/internal/measure"
)

// Labels of the bounds that are goals, which a series must meet.
const (
	AtLeast = "the minimum"
	AtMost  = "the maximum"
)

// strictParam is a parameter of the scenarios with goals. Without it a run only measures.
var strictParam = Param{"strict", "false", "true: a missed goal fails the run"}

// goals compares the results of a run with their goals.
type goals struct {
	r    *Run
	errs []error
}

// atLeast measures v, which must not be less than want.
func (g *goals) atLeast(series string, v, want float64) { g.note(series, AtLeast, v, want, v >= want) }

// atMost measures v, which must not be more than want.
func (g *goals) atMost(series string, v, want float64) { g.note(series, AtMost, v, want, v <= want) }

// atMostOrRecorded is atMost for a known miss, which fails only on a regression: see score.Goal.Recorded.
func (g *goals) atMostOrRecorded(series string, v, want, result, noise float64) {
	goal := score.AtMost(want).Recorded(result, noise)
	g.r.Logf("%s is %s", series, goal.Describe(v))
	g.note(series, AtMost, v, want, !goal.Regressed(v))
}

func (g *goals) note(series, label string, v, want float64, reached bool) {
	g.r.Measure.Add(series, g.r.Net.Age(), -1, v)
	g.r.Measure.AddBound(measure.Bound{Series: series, Label: label, Value: want})
	if !reached && g.r.Text(strictParam.Name) == "true" {
		g.errs = append(g.errs, fmt.Errorf("%s is %.3g, and %s is %.3g", series, v, label, want))
	}
}

// err returns the missed goals, if the run is strict.
func (g *goals) err() error { return errors.Join(g.errs...) }

// share returns part/all, or 1 if all is 0.
func share(part, all int) float64 {
	if all == 0 {
		return 1
	}
	return float64(part) / float64(all)
}
