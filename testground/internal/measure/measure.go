// Package measure records a simulation's counts, time series and durations, and writes them as CSV
// and JSON. Unlike a metrics system it keeps every value, up to ValuesMax.
//
// Invariant: times are durations of the network's clock since the run began.
package measure

import (
	"cmp"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// ValuesMax is how many values a recorder keeps; it counts the others.
const ValuesMax = 5_000_000

// Point is one value. Peer is -1 where it is about the whole network.
type Point struct {
	At    time.Duration
	Peer  int
	Value float64
}

// Recorder collects measurements. Its methods are safe for concurrent use.
type Recorder struct {
	mu      sync.Mutex // guards the following
	series  map[string][]Point
	values  int
	dropped int
	err     error
	graphs  []Graph
	bounds  []Bound

	follower Follower
}

// New makes an empty recorder.
func New() *Recorder { return &Recorder{series: make(map[string][]Point)} }

// Add notes a value of a series. Names are lower-case with underscores, the unit
// last: find_time_s. NaN and infinities are dropped, and reported by Err.
func (r *Recorder) Add(name string, at time.Duration, peer int, value float64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := Point{at, peer, value}
	if r.follower != nil {
		r.follower.Value(name, p) // even one that is dropped, which it must count too
	}
	invalid := math.IsNaN(value) || math.IsInf(value, 0)
	if invalid && r.err == nil {
		from := "the script"
		if peer >= 0 {
			from = fmt.Sprint("peer ", peer)
		}
		r.err = fmt.Errorf("series %s has the value %v from %s, at %v of simulated time", name, value, from, at)
	}
	if invalid || r.values >= ValuesMax {
		r.dropped++
		return
	}
	r.values++
	r.series[name] = append(r.series[name], p)
}

// Err names the first value that was NaN or infinite. Summaries lack such values, and would mislead.
func (r *Recorder) Err() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.err
}

// Dropped is how many values did not fit.
func (r *Recorder) Dropped() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.dropped
}

// Names lists the series.
func (r *Recorder) Names() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Sorted(maps.Keys(r.series))
}

// Points returns a series sorted by time, peer and value, so that the order of goroutines has no effect.
func (r *Recorder) Points(name string) []Point {
	r.mu.Lock()
	points := slices.Clone(r.series[name])
	r.mu.Unlock()
	slices.SortFunc(points, func(a, b Point) int {
		return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.Peer, b.Peer), cmp.Compare(a.Value, b.Value))
	})
	return points
}

// Summary holds the statistics of a series.
type Summary struct {
	Name  string  `json:"name"`
	Count int     `json:"count"`
	Min   float64 `json:"min"`
	P50   float64 `json:"p50"`
	P90   float64 `json:"p90"`
	P99   float64 `json:"p99"`
	Max   float64 `json:"max"`
	Mean  float64 `json:"mean"`
}

// Summarize returns the statistics of a series.
func (r *Recorder) Summarize(name string) Summary {
	points := r.Points(name)
	values := make([]float64, len(points))
	s := Summary{Name: name, Count: len(points)}
	if len(points) == 0 {
		return s
	}
	for i, p := range points {
		values[i] = p.Value
		s.Mean += p.Value / float64(len(points))
	}
	slices.Sort(values)
	s.Min, s.Max = values[0], values[len(values)-1]
	s.P50, s.P90, s.P99 = Quantile(values, 0.5), Quantile(values, 0.9), Quantile(values, 0.99)
	return s
}

// Quantile interpolates between sorted values, of which there must be one, as R and NumPy do by default.
func Quantile(sorted []float64, share float64) float64 {
	rank, weight := math.Modf(share * float64(len(sorted)-1))
	low, high := sorted[int(rank)], sorted[min(int(rank)+1, len(sorted)-1)]
	return min(max(low*(1-weight)+high*weight, low), high) // rounding must not leave the interval
}

// Summaries returns the statistics of every series.
func (r *Recorder) Summaries() []Summary {
	all := []Summary{}
	for _, name := range r.Names() {
		all = append(all, r.Summarize(name))
	}
	return all
}

// sharesMax is the most distinct values for which Shares reports frequencies.
const sharesMax = 24

// Shares returns the frequency of each value of a series, or nil unless the values are a few whole numbers.
func (r *Recorder) Shares(name string) map[float64]float64 {
	points := r.Points(name)
	shares := make(map[float64]float64)
	for _, p := range points {
		shares[p.Value] += 1 / float64(len(points))
		if p.Value != math.Trunc(p.Value) || len(shares) > sharesMax {
			return nil
		}
	}
	return shares
}

// WriteBounds prints each bound, with the frequencies of its series' values if Shares has them.
func (r *Recorder) WriteBounds(w io.Writer) error {
	var err error
	for _, b := range r.Bounds() {
		var parts []string
		shares := r.Shares(b.Series)
		for _, v := range slices.Sorted(maps.Keys(shares)) {
			parts = append(parts, fmt.Sprintf("%g %.1f %%", v, 100*shares[v]))
		}
		parts = append(parts, fmt.Sprintf("%s is %.3g", b.Label, b.Value))
		if _, e := fmt.Fprintf(w, "%s: %s\n", b.Series, strings.Join(parts, ", ")); err == nil {
			err = e
		}
	}
	return err
}

// columns are those of the CSV.
var columns = []string{"series", "time_s", "peer", "value"}

// WriteCSV writes every value: series, seconds, peer, value.
func (r *Recorder) WriteCSV(w io.Writer) error {
	out := csv.NewWriter(w)
	out.Write(columns) // out.Error reports a failure
	for _, name := range r.Names() {
		for _, p := range r.Points(name) {
			out.Write([]string{
				name, strconv.FormatFloat(p.At.Seconds(), 'f', -1, 64), strconv.Itoa(p.Peer),
				strconv.FormatFloat(p.Value, 'g', -1, 64),
			})
		}
	}
	out.Flush()
	return out.Error()
}

// WriteTable writes the summaries for people.
func WriteTable(w io.Writer, all []Summary) error {
	width := len("series")
	for _, s := range all {
		width = max(width, len(s.Name))
	}
	_, err := fmt.Fprintf(w, "%-*s %8s %10s %10s %10s %10s %10s\n", width, "series", "count", "min", "p50", "p90", "p99", "max")
	for _, s := range all {
		if err == nil {
			_, err = fmt.Fprintf(w, "%-*s %8d %10.4g %10.4g %10.4g %10.4g %10.4g\n", width, s.Name, s.Count, s.Min, s.P50, s.P90, s.P99, s.Max)
		}
	}
	return err
}

// WriteJSON writes v, indented, as all of a run's JSON is.
func WriteJSON(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(v)
}
