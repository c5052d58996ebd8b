package report

import (
	"fmt"
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/testground/internal/measure"
)

const (
	quantilesMax = 400  // points of a distribution that are drawn
	headroom     = 1.05 // factor of space above the highest value
	spreadMax    = 30.0 // ratio of the maximum to the median, above which the axis is logarithmic
	barsShare    = 0.6  // of the room for one number that its bars fill
	barShareMax  = 0.09 // of the whole axis that one bar fills
)

func valuesOf(points []measure.Point) []float64 {
	values := make([]float64, len(points))
	for i, p := range points {
		values[i] = p.Value
	}
	slices.Sort(values)
	return values
}

// drawCDF draws the cumulative distribution of a series.
func drawCDF(name string, runs []Run) figure {
	title, unit := titleOf(name)
	p := newChart(unit, "share")
	logarithmic, count := true, 0
	for i, r := range runs {
		values := valuesOf(r.Values.Points(name))
		if len(values) == 0 {
			continue
		}
		count += len(values)
		median := values[len(values)/2]
		logarithmic = logarithmic && values[0] > 0 && values[len(values)-1] > spreadMax*median
		p.steps(series(i).stroke(lineWidth), cumulated(values))
	}
	caption := fmt.Sprintf("share of %s values that are at most this", number(float64(count)))
	if labels := addBounds(name, runs, p, func(v float64) float64 { return v }); labels != "" {
		caption += "; dashed: " + labels
	}
	switch {
	case logarithmic && p.x.low > 0 && p.x.high > p.x.low:
		p.x.logarithmic = true
		caption += "; logarithmic"
	case p.x.low > 0 && p.x.low < p.x.high/2:
		p.x.low = 0
	}
	svg := p.svg("distribution of " + title)
	return figure{Title: title, Caption: caption, SVG: svg}
}

// cumulated are the quantiles of sorted values, with the ends exact.
func cumulated(values []float64) []Point {
	n := len(values)
	xys := []Point{{X: values[0], Y: 0}}
	for k := range min(n, quantilesMax) {
		i := (k+1)*n/min(n, quantilesMax) - 1
		xys = append(xys, Point{X: values[i], Y: float64(i+1) / float64(n)})
	}
	return xys
}

// drawHistogram draws how often each whole number occurs, the runs' bars beside one
// another.
func drawHistogram(name string, runs []Run) figure {
	title, unit := titleOf(name)
	p := newChart(unit, "share")
	shares := make([]map[float64]float64, len(runs))
	all := make(map[float64]bool)
	for i, r := range runs {
		shares[i] = r.Values.Shares(name)
		for v := range shares[i] {
			all[v] = true
		}
	}
	numbers := slices.Sorted(maps.Keys(all))
	bar := min(barsShare/float64(len(runs)), barShareMax*float64(len(numbers)))
	for j, v := range numbers {
		p.x.categories = append(p.x.categories, number(v))
		for i := range runs {
			x, y := float64(j)+bar*(float64(i)-float64(len(runs))/2), shares[i][v]
			p.path(series(i).fill(), []Point{{x, 0}, {x, y}, {x + bar, y}, {x + bar, 0}})
		}
	}
	p.x.low, p.x.high = -0.6, float64(len(numbers))-0.4
	p.y.low, p.y.high = 0, p.y.high*headroom
	caption := "share of all values"
	place := func(v float64) float64 { return positionOf(numbers, v) }
	if labels := addBounds(name, runs, p, place); labels != "" {
		caption += "; dashed: " + labels
	}
	svg := p.svg("histogram of " + title)
	return figure{Title: title, Caption: caption, SVG: svg}
}
