package sweep

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/internal/base/suggest"
	"github.com/p2pnode/p2pnode/testground/internal/measure"
)

// Quantity is one number of a run: a statistic of a series, or one of the run's totals.
type Quantity struct{ Name, Statistic string }

// total is the statistic of a run's totals.
const total = "total"

// ParseQuantity reads NAME or NAME:STATISTIC. A name with a colon needs the statistic.
func ParseQuantity(text string) (Quantity, error) {
	q := Quantity{text, "p50"}
	if i := strings.LastIndexByte(text, ':'); i >= 0 {
		q = Quantity{text[:i], cmp.Or(text[i+1:], "p50")}
	}
	known := statistics(measure.Summary{})
	if _, ok := known[q.Statistic]; !ok {
		return q, fmt.Errorf("no statistic %q; there are %s", q.Statistic, strings.Join(slices.Sorted(maps.Keys(known)), ", "))
	}
	return q, nil
}

func statistics(s measure.Summary) map[string]float64 {
	n := float64(s.Count)
	return map[string]float64{"min": s.Min, "p50": s.P50, "p90": s.P90, "p99": s.P99, "max": s.Max, "mean": s.Mean, "sum": s.Mean * n, "count": n}
}

// ofRun is the prefix of the names of a run's totals.
const ofRun = "run_"

// totals returns a run's totals by name.
func totals(run measure.Run) map[string]float64 {
	all := map[string]float64{
		ofRun + "cpu_time_s": run.CPUS, ofRun + "real_time_s": run.WallS, ofRun + "simulated_time_s": run.TimeS, ofRun + "memory_mb": run.PeakMB,
	}
	for _, m := range run.Messages {
		all[ofRun+"messages"] += float64(m.Count)
		all[ofRun+m.Type+"_messages"] += float64(m.Count)
	}
	if run.Traffic == nil {
		return all
	}

	all[ofRun+"out_bytes"], all[ofRun+"in_bytes"] = float64(run.Traffic.Link.Out), float64(run.Traffic.Link.In)
	for protocol, b := range run.Traffic.Protocols {
		all[ofRun+protocol+"_out_bytes"] = float64(b.Out)
		all[ofRun+protocol+"_in_bytes"] = float64(b.In)
		all[ofRun+protocol+"_writes"] = float64(b.Writes)
	}
	return all
}

// countsMessages and countsTraffic report whether a quantity is a total of that kind.
func (q Quantity) countsMessages() bool { return q.isTotalOf("_messages") }

func (q Quantity) countsTraffic() bool {
	return q.isTotalOf("_out_bytes") || q.isTotalOf("_in_bytes") || q.isTotalOf("_writes")
}

func (q Quantity) isTotalOf(suffix string) bool {
	return q.Statistic == total && strings.HasPrefix(q.Name, ofRun) && strings.HasSuffix(q.Name, suffix)
}

// of returns the quantity in a run. What the run would have counted, but did not see, is zero.
func (q Quantity) of(run measure.Run) (v float64, measured bool) {
	if q.Statistic == total {
		v, measured = totals(run)[q.Name]
		return v, measured || q.wouldCount(run)
	}
	for _, s := range run.Measures {
		if s.Name == q.Name {
			return statistics(s)[q.Statistic], true
		}
	}
	return 0, q.wouldCount(run)
}

// wouldCount reports whether the quantity is a count, and the run was able to take it.
func (q Quantity) wouldCount(run measure.Run) bool {
	seesStreams := run.Traffic != nil && !run.Procs
	switch {
	case q.countsMessages():
		return len(run.Messages) > 0 || (seesStreams && run.Net != "quic")
	case q.countsTraffic():
		return seesStreams
	case q.Statistic == "count" || q.Statistic == "sum":
		began := run.Result == measure.Passed || run.TimeS > 0 || len(run.Measures) > 0
		return began && run.Dropped == 0
	}
	return false
}

// Choose settles the quantities once the runs are there. A name means a series if there is one, and otherwise a total.
// Without a name it chooses the scenario's own series. The error names the quantities that no run has measured.
func (r *Result) Choose() error {
	series, all := r.recorded()
	if len(r.Quantities) == 0 {
		for _, name := range series {
			if !measure.OfSimulator(name) {
				r.Quantities = append(r.Quantities, Quantity{name, "p50"})
			}
		}
	}
	if len(r.Quantities) == 0 {
		r.Quantities = []Quantity{{ofRun + "simulated_time_s", total}}
	}

	var errs []error
	for i, q := range r.Quantities {
		asTotal := Quantity{q.Name, total}
		isTotal := slices.Contains(all, q.Name) || asTotal.countsMessages() || asTotal.countsTraffic()
		if isTotal && !slices.Contains(series, q.Name) {
			q = asTotal
		}
		r.Quantities[i] = q
		if !slices.ContainsFunc(r.Cells, func(c Cell) bool { return c.estimate(q).n > 0 }) {
			errs = append(errs, fmt.Errorf("-show: no run has measured %q; there are %s", q.Name, strings.Join(all, ", ")))
		}
	}
	return errors.Join(errs...)
}

func (r Result) runs(yield func(measure.Run) bool) {
	for _, c := range r.Cells {
		for _, run := range c.Runs {
			if !yield(run) {
				return
			}
		}
	}
}

// recorded lists the names of the runs' series, and those together with the names of their totals.
func (r Result) recorded() (series, all []string) {
	ofSeries, ofAll := make(map[string]bool), make(map[string]bool)
	for run := range r.runs {
		for _, s := range run.Measures {
			ofSeries[s.Name], ofAll[s.Name] = true, true
		}
		for name := range totals(run) {
			ofAll[name] = true
		}
	}
	return slices.Sorted(maps.Keys(ofSeries)), slices.Sorted(maps.Keys(ofAll))
}

// caveats says what the figures leave out.
func (r Result) caveats() (notes []string) {
	var gaps measure.Totals
	dropped := 0
	for run := range r.runs {
		dropped += run.Dropped
		if t := run.Traffic; t != nil {
			gaps.Omits, gaps.Uncounted = union(gaps.Omits, t.Omits), union(gaps.Uncounted, t.Uncounted)
		}
	}
	if slices.ContainsFunc(r.Quantities, Quantity.countsTraffic) {
		notes = append(notes, gaps.BytesNote())
	}
	if slices.ContainsFunc(r.Quantities, Quantity.countsMessages) && len(gaps.Uncounted) > 0 {
		notes = append(notes, gaps.MessagesNote()+" For those, show run_PROTOCOL_writes or run_PROTOCOL_out_bytes.")
	}
	if dropped > 0 {
		notes = append(notes, fmt.Sprintf("The series omit %d values that were NaN, infinite or too many.", dropped))
	}

	_, all := r.recorded()
	for _, q := range r.Quantities {
		if !slices.Contains(all, q.Name) {
			nearest, _ := suggest.Nearest(q.Name, all)
			notes = append(notes, fmt.Sprintf("%s occurs in no run; the nearest name is %s.", q.Name, nearest))
		}
	}
	return slices.DeleteFunc(notes, func(note string) bool { return note == "" })
}

func union(a, b []string) []string {
	both := slices.Concat(a, b)
	slices.Sort(both)
	return slices.Compact(both)
}
