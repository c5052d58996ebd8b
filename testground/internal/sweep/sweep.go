// Package sweep sums up an experiment: the runs of every combination of some values, each with
// several seeds. A run gives one number per quantity; a combination has their median and its interval.
//
// Invariant: a failed run is counted as failed, and what it measured counts too. Medians of the
// survivors alone would flatter the settings in which runs fail.
package sweep

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/report"
)

// Factor is a parameter that an experiment varies.
type Factor struct {
	Name, Doc string
	Values    []string
}

// Cell is one combination of values, and its runs.
type Cell struct {
	Values []string // one per factor
	Runs   []measure.Run
}

// Cells returns all combinations, without runs. The last factor changes fastest.
func Cells(factors []Factor) []Cell {
	cells := []Cell{{}}
	for _, f := range factors {
		var longer []Cell
		for _, c := range cells {
			for _, v := range f.Values {
				longer = append(longer, Cell{Values: append(slices.Clone(c.Values), v)})
			}
		}
		cells = longer
	}
	return cells
}

func (c Cell) failed() (n int) {
	for _, run := range c.Runs {
		if run.Result != measure.Passed {
			n++
		}
	}
	return n
}

// Quantity is one number of a run: a statistic of a series, or one of the run's totals.
type Quantity struct{ Name, Statistic string }

// ParseQuantity reads NAME or NAME:STATISTIC.
func ParseQuantity(text string) (Quantity, error) {
	name, statistic, _ := strings.Cut(text, ":")
	q, known := Quantity{name, cmp.Or(statistic, "p50")}, statistics(measure.Summary{})
	if _, ok := known[q.Statistic]; !ok {
		return q, fmt.Errorf("no statistic %q; there are %s", statistic, strings.Join(slices.Sorted(maps.Keys(known)), ", "))
	}
	if strings.HasPrefix(name, OfRun) {
		q.Statistic = "total"
	}
	return q, nil
}

func statistics(s measure.Summary) map[string]float64 {
	n := float64(s.Count)
	return map[string]float64{"min": s.Min, "p50": s.P50, "p90": s.P90, "p99": s.P99, "max": s.Max, "mean": s.Mean, "sum": s.Mean * n, "count": n}
}

// OfRun is the prefix of the names of a run's totals.
const OfRun = "run_"

// numbers returns a run's totals, and one statistic of each of its series, by name.
func numbers(run measure.Run, statistic string) map[string]float64 {
	all := map[string]float64{
		OfRun + "cpu_time_s": run.CPUS, OfRun + "real_time_s": run.WallS, OfRun + "simulated_time_s": run.TimeS, OfRun + "memory_mb": run.PeakMB,
	}
	for _, m := range run.Messages {
		all[OfRun+"messages"] += float64(m.Count)
		all[OfRun+m.Type+"_messages"] += float64(m.Count)
	}
	for _, s := range run.Measures {
		all[s.Name] = statistics(s)[statistic]
	}
	return all
}

// Names lists the quantities that the runs of some cells have.
func Names(cells []Cell) []string {
	all := make(map[string]float64)
	for _, c := range cells {
		for _, run := range c.Runs {
			maps.Copy(all, numbers(run, ""))
		}
	}
	return slices.Sorted(maps.Keys(all))
}

// estimate is the median of n numbers. The true median lies between low and high with
// probability confidence, whatever their distribution.
type estimate struct {
	n                             int
	median, low, high, confidence float64
}

// confidence is the intervals' level from six runs on. With fewer, the interval is the whole range and its level is
// lower.
const confidence = 0.95

func (c Cell) estimate(q Quantity) estimate {
	var values []float64
	for _, run := range c.Runs {
		if v, has := numbers(run, q.Statistic)[q.Name]; has {
			values = append(values, v)
		}
	}
	n := len(values)
	if n == 0 {
		return estimate{}
	}
	slices.Sort(values)
	// The number of values below the true median is binomial. Leave out as many at each end as that allows.
	out, missed := 0, 2*binomial(n, 0)
	for missed+2*binomial(n, out+1) <= 1-confidence {
		out++
		missed += 2 * binomial(n, out)
	}
	return estimate{n, report.Sample(values).Median(), values[out], values[n-1-out], 1 - missed}
}

// binomial is the probability of k heads in n tosses of a coin.
func binomial(n, k int) float64 {
	logFactorial := func(n int) float64 { v, _ := math.Lgamma(float64(n + 1)); return v }
	return math.Exp(logFactorial(n) - logFactorial(k) - logFactorial(n-k) - float64(n)*math.Ln2)
}
