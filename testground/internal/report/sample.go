package report

import (
	"fmt"
	"slices"
)

// Sample is one quantity, measured repeatedly.
type Sample []float64

// Add appends a measurement.
func (s *Sample) Add(v float64) { *s = append(*s, v) }

// Median returns the middle value or the mean of the two middle ones, and 0 for an empty sample.
func (s Sample) Median() float64 {
	if len(s) == 0 {
		return 0
	}
	v := slices.Sorted(slices.Values(s))
	return (v[(len(v)-1)/2] + v[len(v)/2]) / 2
}

// Cell returns "median (minimum–maximum)", a single value alone, or a dash for none.
func (s Sample) Cell(format func(float64) string) string {
	switch len(s) {
	case 0:
		return "–"
	case 1:
		return format(s[0])
	}
	return fmt.Sprintf("%s (%s–%s)", format(s.Median()), format(slices.Min(s)), format(slices.Max(s)))
}

// Figure formats a measurement with two or three significant digits, and a large one in full.
func Figure(v float64) string {
	switch {
	case v >= 100:
		return fmt.Sprintf("%.0f", v)
	case v >= 10:
		return fmt.Sprintf("%.1f", v)
	case v >= 0.1:
		return fmt.Sprintf("%.2f", v)
	}
	return fmt.Sprintf("%.2g", v)
}
