// Package sweep sums up an experiment: the runs of every combination of some values, each with
// several seeds. A run gives one number per quantity; a combination has their median and its interval.
//
// Invariant: a failed run is counted as failed, and what it measured counts too. Medians of the
// survivors alone would flatter the settings in which runs fail.
package sweep

import (
	"math"
	"slices"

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
		if v, has := q.of(run); has {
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
