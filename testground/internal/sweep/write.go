package sweep

import (
	"encoding/csv"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/bitrate"
	"github.com/p2pnode/p2pnode/testground/internal/report"
)

// Result is a finished experiment.
type Result struct {
	Title      string
	Factors    []Factor // at least one
	Cells      []Cell
	Quantities []Quantity
}

const method = "Medians over the seeds, with 95 % confidence intervals (the range, of fewer than 6 runs)."

// label names a quantity and its unit.
func (q Quantity) label() string {
	title, unit := report.Quantity(q.Name)
	switch q.Statistic {
	case total:
		return fmt.Sprintf("%s (%s)", title, unit)
	case "count":
		unit = "number"
	}
	return fmt.Sprintf("%s, %s of a run (%s)", title, q.Statistic, unit)
}

func (r Result) names() (names []string) {
	for _, f := range r.Factors {
		names = append(names, f.Name)
	}
	return names
}

// WriteTable writes a table for each quantity.
func (r Result) WriteTable(w io.Writer) error {
	var text strings.Builder
	t := tabwriter.NewWriter(&text, 0, 0, 2, ' ', tabwriter.AlignRight)
	for _, q := range r.Quantities {
		fmt.Fprintf(t, "%s: %s\n%s\tmedian\tlow\thigh\truns\tfailed\t\n", q.Name, q.label(), strings.Join(r.names(), "\t"))
		for _, c := range r.Cells {
			e, figures := c.estimate(q), "-\t-\t-"
			if e.n > 0 {
				figures = digits(e.median) + "\t" + digits(e.low) + "\t" + digits(e.high)
			}
			runs := strconv.Itoa(e.n)
			if e.n < len(c.Runs) {
				runs += fmt.Sprint(" of ", len(c.Runs))
			}
			fmt.Fprintf(t, "%s\t%s\t%s\t%d\t\n", strings.Join(c.Values, "\t"), figures, runs, c.failed())
		}
		fmt.Fprintln(t)
	}
	t.Flush() // to memory
	_, err := fmt.Fprintln(w, text.String()+strings.Join(append(r.caveats(), method), "\n"))
	return err
}

// digits writes four significant digits, and large numbers in full.
func digits(v float64) string {
	if v >= 1000 {
		return fmt.Sprintf("%.0f", v)
	}
	return fmt.Sprintf("%.4g", v)
}

// exact writes nine significant digits, and large numbers in full.
func exact(v float64) string {
	if v >= 1e9 && v < 1<<53 {
		return fmt.Sprintf("%.0f", v)
	}
	return fmt.Sprintf("%.9g", v)
}

// WriteCSV writes a row for each quantity and cell.
func (r Result) WriteCSV(w io.Writer) error {
	rows := [][]string{append(r.names(), "quantity", "statistic", "unit", "median", "low", "high", "confidence", "measured", "runs", "failed")}
	for _, q := range r.Quantities {
		_, unit := report.Quantity(q.Name)
		if q.Statistic == "count" {
			unit = "number"
		}
		for _, c := range r.Cells {
			e, figures := c.estimate(q), make([]string, 4)
			if e.n > 0 {
				figures = []string{exact(e.median), exact(e.low), exact(e.high), fmt.Sprintf("%.3f", e.confidence)}
			}
			counts := strings.Fields(fmt.Sprint(e.n, len(c.Runs), c.failed()))
			rows = append(rows, slices.Concat(c.Values, []string{q.Name, q.Statistic, unit}, figures, counts))
		}
	}
	return csv.NewWriter(w).WriteAll(rows)
}

// WriteSVG draws each quantity over the first factor, with a line for each combination of the others.
func (r Result) WriteSVG(w io.Writer) error {
	x := r.Factors[0]
	at, unit, ordered := positions(x.Values)
	all := report.Curves{X: fmt.Sprintf("%s: %s%s", x.Name, x.Doc, unit), Notes: append([]string{r.Title, method}, r.caveats()...), Unordered: !ordered}
	for i, v := range x.Values {
		all.Ticks = append(all.Ticks, report.Tick{Value: at[i], Label: v})
	}

	// The first factor changes slowest, so cell i has the x value i/lines and lies on line i%lines.
	lines := len(r.Cells) / len(x.Values)
	for i, c := range r.Cells {
		var words []string
		for k, f := range r.Factors {
			words = append(words, f.Name+"="+c.Values[k])
		}
		if i < lines {
			all.Labels = append(all.Labels, strings.Join(words[1:], ", "))
		}
		if n := c.failed(); n > 0 {
			all.Notes = append(all.Notes, fmt.Sprintf("%s: %d of %d runs failed", strings.Join(words, ", "), n, len(c.Runs)))
		}
		for _, q := range r.Quantities {
			if n := c.estimate(q).n; n < len(c.Runs) {
				all.Notes = append(all.Notes, fmt.Sprintf("%s: only %d of %d runs have %s", strings.Join(words, ", "), n, len(c.Runs), q.Name))
			}
		}
	}

	for _, q := range r.Quantities {
		panel := report.Panel{Title: q.label(), Lines: make([][]report.Point, lines), Intervals: make([][][2]report.Point, lines)}
		for i, c := range r.Cells {
			if e, x, line := c.estimate(q), at[i/lines], i%lines; e.n > 0 {
				panel.Lines[line] = append(panel.Lines[line], report.Point{X: x, Y: e.median})
				panel.Intervals[line] = append(panel.Intervals[line], [2]report.Point{{X: x, Y: e.low}, {X: x, Y: e.high}})
			}
		}
		all.Panels = append(all.Panels, panel)
	}
	return report.WriteCurves(w, all)
}

// positions places values on an axis: by their size if all are of one kind, and else in their order.
func positions(values []string) (at []float64, unit string, ordered bool) {
	for _, kind := range []struct {
		unit  string
		parse func(string) (float64, error)
	}{
		{"", func(s string) (float64, error) { return strconv.ParseFloat(s, 64) }},
		{" (share)", func(s string) (float64, error) { return strconv.ParseFloat(strings.Replace(s, "%", "e-2", 1), 64) }},
		{" (time)", func(s string) (float64, error) { d, err := time.ParseDuration(s); return d.Seconds(), err }},
		{" (bits per second)", func(s string) (float64, error) { r, err := bitrate.ParseBits(s); return float64(r), err }},
	} {
		at = nil
		for _, text := range values {
			if v, err := kind.parse(text); err == nil && math.Abs(v) <= math.MaxFloat64 {
				at = append(at, v)
			}
		}
		if len(at) == len(values) {
			return at, kind.unit, true
		}
	}
	at = make([]float64, len(values))
	for i := range at {
		at[i] = float64(i)
	}
	return at, "", false
}
