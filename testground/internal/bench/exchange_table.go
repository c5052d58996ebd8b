package bench

import (
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/report"
	"github.com/p2pnode/p2pnode/testground/internal/scenario"
)

// reference is the key of a trial's reference runs, beside the keys of the clients.
const reference = ""

// figures returns a metric's value for each run, in ascending order.
func figures(runs []measure.Run, w metric) (list []float64) {
	for _, run := range runs {
		if v, ok := w.value(run); ok {
			list = append(list, v)
		}
	}
	slices.Sort(list)
	return list
}

// median returns the median of a sorted list.
func median(list []float64) float64 { return list[len(list)/2] }

// spread formats the median of sorted figures, with the last one in brackets.
func spread(list []float64) string {
	if len(list) == 0 {
		return "–"
	}
	return fmt.Sprintf("%s (%s)", report.Figure(median(list)), report.Figure(list[len(list)-1]))
}

// columns are the titles of a table.
func (c chapter) columns() []string {
	list := []string{"measurement", "compared with", "reference:", "p2pnode:", "ratio:", "goal:", "reached", "boxo:"}
	if c.lines {
		list = []string{"measurement", "bandwidth bound, s:", "p2pnode, s:", "ratio:", "goal:", "reached", "boxo, s:", "boxo ÷ p2pnode:"}
	}
	for _, w := range c.more {
		list = append(list, w.title+":")
	}
	return list
}

// line is the row of a trial.
func (c chapter) line(t trial, runs map[string][]measure.Run) string {
	of := metric{series: t.series, figure: most, scale: 1, bound: true}
	took := figures(runs[scenario.Ours], of)
	if t.goal.IsMinimum() {
		slices.Reverse(took) // the worst is the last
	}
	label, limit := t.limit(runs)
	goal, ratio, reached := t.goal.String(), "–", "–"
	if len(took) > 0 && limit > 0 {
		ratio = report.Figure(median(took)/limit) + " (" + report.Figure(took[len(took)-1]/limit) + ")"
		reached = t.goal.Verdict(median(took) / limit)
	}
	rival, factor := "–", "–"
	for _, client := range t.rivals {
		if theirs := figures(runs[client], of); len(theirs) > 0 && len(took) > 0 {
			rival = spread(theirs)
			factor = report.Figure(median(theirs) / median(took))
		}
	}
	list := []string{t.name, label, report.Figure(limit), spread(took), ratio, goal, reached, rival}
	if c.lines {
		list = []string{t.name, report.Figure(limit), spread(took), ratio, goal, reached, rival, factor}
	}
	for _, w := range c.more {
		list = append(list, spread(figures(runs[scenario.Ours], w)))
	}
	return report.Row(list...)
}

// limit returns the value that a trial's figure is compared with, and its label. The value is 0 if there is none.
func (t trial) limit(runs map[string][]measure.Run) (label string, limit float64) {
	if t.than != nil {
		theirs := figures(runs[reference], metric{series: t.than.series, figure: most, scale: 1})
		if len(theirs) > 0 {
			limit = median(theirs)
		}
		return t.than.name, limit
	}
	b, _ := findBound(t.series, runs[scenario.Ours]...)
	return b.Label, b.Value
}

// findBound returns the last bound that some runs have recorded for a series.
func findBound(series string, runs ...measure.Run) (bound measure.Bound, found bool) {
	for _, run := range runs {
		for _, b := range run.Bounds {
			if b.Series == series {
				bound, found = b, true
			}
		}
	}
	return bound, found
}
