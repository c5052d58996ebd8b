package score

import (
	"maps"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/testground/internal/report"
)

// Sample is one program's repeated measurements of a quantity.
type Sample struct {
	Values   report.Sample
	TimedOut bool // the program did not finish, and the value is the time that it was given
}

// Add appends a measurement.
func (s *Sample) Add(value float64) { s.Values.Add(value) }

// String returns a table's cell.
func (s Sample) String() string {
	if s.TimedOut {
		return "> " + report.Figure(s.Values.Median())
	}
	return s.Values.Cell(report.Figure)
}

// Samples holds the samples of several programs, or of several ways to use one, by name.
type Samples map[string]*Sample

// Of returns the sample with a name, and creates it if necessary.
func (s *Samples) Of(name string) *Sample {
	if *s == nil {
		*s = make(Samples)
	}
	if (*s)[name] == nil {
		(*s)[name] = new(Sample)
	}
	return (*s)[name]
}

// Row is one quantity, measured for p2pnode and for other programs.
type Row struct {
	What, Unit string
	More       bool // larger values are better
	Goal       Goal // on the median
	Ours       Sample
	Others     Samples
	// Rival selects the Others whose names begin with it. The ratio refers to the best of them.
	Rival string
	// Baseline is the value that plain code reaches on the same machine, or 0 if there is none.
	Baseline float64
}

// Best returns the name of the rival's best sample, or "" if the rival was not measured.
func (r Row) Best() (best string) {
	for _, name := range slices.Sorted(maps.Keys(r.Others)) {
		s := r.Others[name]
		if !strings.HasPrefix(name, r.Rival) || len(s.Values) == 0 {
			continue
		}
		if best == "" || r.better(s, r.Others[best]) {
			best = name
		}
	}
	return best
}

func (r Row) better(a, b *Sample) bool {
	switch {
	case a.TimedOut != b.TimedOut:
		return b.TimedOut
	case r.More:
		return a.Values.Median() > b.Values.Median()
	}
	return a.Values.Median() < b.Values.Median()
}

// ratio divides p2pnode's median by the rival's best one.
func (r Row) ratio() (ratio float64, measured bool) {
	rival := r.Others[r.Best()]
	if len(r.Ours.Values) == 0 || rival == nil || rival.Values.Median() == 0 {
		return 0, false
	}
	return r.Ours.Values.Median() / rival.Values.Median(), true
}

// Ratio returns the cell with p2pnode's median divided by the rival's best one.
func (r Row) Ratio() string {
	ratio, measured := r.ratio()
	if !measured {
		return "–"
	}
	return report.Figure(ratio) + "×"
}

// Verdict returns the cell that says whether the goal is met. It is empty without a goal.
func (r Row) Verdict() string {
	value, measured := r.Ours.Values.Median(), len(r.Ours.Values) > 0
	if r.Goal.relative {
		value, measured = r.ratio()
	}
	switch {
	case r.Goal.direction == unbounded:
		return ""
	case !measured:
		return "not measured"
	}
	return r.Goal.Verdict(value)
}
