package report

import (
	"slices"
	"strings"
)

// addBounds draws the runs' bounds of a series, and returns their labels. place maps a value to its position on the
// axis.
func addBounds(name string, runs []Run, p *chart, place func(float64) float64) string {
	var labels []string
	for i, r := range runs {
		for _, b := range r.Values.Bounds() {
			if b.Series != name {
				continue
			}
			color := ink
			if len(runs) > 1 {
				color = series(i)
			}
			p.rule(color.stroke(0.75*lineWidth).dashed(), place(b.Value))
			if label := strings.TrimSpace(b.Label + " " + number(b.Value)); !slices.Contains(labels, label) {
				labels = append(labels, label)
			}
		}
	}
	return strings.Join(labels, ", ")
}

// positionOf returns the position of a value on an axis that spaces the sorted numbers evenly, whatever their
// differences.
func positionOf(numbers []float64, v float64) float64 {
	i, found := slices.BinarySearch(numbers, v)
	if found || i == 0 {
		return float64(i)
	}
	if i == len(numbers) {
		return float64(i) - 0.5
	}
	low, high := numbers[i-1], numbers[i]
	return float64(i-1) + (v-low)/(high-low)
}
