package report

import (
	"slices"

	"github.com/p2pnode/p2pnode/testground/internal/measure"
)

const (
	columnsMax = 160 // distinct times in a plot
	bandAlpha  = 0.18
)

// clock is the unit of a time axis.
type clock struct {
	name    string
	seconds float64
}

// clockOf chooses the unit by the longest run.
func clockOf(runs []Run) clock {
	last := 0.0
	for _, r := range runs {
		last = max(last, r.TimeS)
	}
	if last >= 20*60 {
		return clock{"simulated minutes", 60}
	}
	return clock{"simulated seconds", 1}
}

// columns groups points, which are sorted by time, into at most columnsMax columns.
func columns(points []measure.Point) [][]measure.Point {
	if len(points) == 0 {
		return nil
	}
	var exact [][]measure.Point
	for i, p := range points {
		if i == 0 || p.At != points[i-1].At {
			exact = append(exact, nil)
		}
		exact[len(exact)-1] = append(exact[len(exact)-1], p)
	}
	if len(exact) <= columnsMax {
		return exact
	}
	first, last := points[0].At, points[len(points)-1].At
	merged := make([][]measure.Point, columnsMax)
	for _, p := range points {
		i := min(columnsMax-1, int(float64(p.At-first)/float64(last-first)*columnsMax))
		merged[i] = append(merged[i], p)
	}
	return slices.DeleteFunc(merged, func(c []measure.Point) bool { return len(c) == 0 })
}

// drawBand draws a counter over time: the peers' median, and the band from p10 to p90.
func drawBand(name string, runs []Run) figure {
	title, unit := titleOf(name)
	unitOfTime := clockOf(runs)
	p := newChart(unitOfTime.name, unit)
	for i, r := range runs {
		var low, middle, high []Point
		for _, c := range columns(r.Values.Points(name)) {
			values, at := valuesOf(c), c[len(c)-1].At.Seconds()/unitOfTime.seconds
			quantile := func(share float64) Point {
				return Point{X: at, Y: measure.Quantile(values, share)}
			}
			low, middle, high = append(low, quantile(0.1)), append(middle, quantile(0.5)), append(high, quantile(0.9))
		}
		if len(middle) == 0 {
			continue
		}
		slices.Reverse(high)
		p.path(series(i).fill().opacity(bandAlpha), append(low, high...))
		p.path(series(i).stroke(lineWidth), middle)
	}
	fromZero(p)
	svg := p.svg(title + " over time")
	return figure{Title: title, Caption: "median of the peers, and p10 to p90", SVG: svg}
}

// drawLines draws a value of the whole network over time.
func drawLines(name string, runs []Run) figure {
	title, unit := titleOf(name)
	unitOfTime := clockOf(runs)
	p := newChart(unitOfTime.name, unit)
	for i, r := range runs {
		var xys []Point
		for _, c := range columns(r.Values.Points(name)) {
			last := c[len(c)-1]
			xys = append(xys, Point{X: last.At.Seconds() / unitOfTime.seconds, Y: last.Value})
		}
		if len(xys) == 0 {
			continue
		}
		p.steps(series(i).stroke(lineWidth), xys)
	}
	fromZero(p)
	svg := p.svg(title + " over time")
	return figure{Title: title, Caption: "of the whole network", SVG: svg}
}

// fromZero has the axis begin at zero, so that heights can be compared.
func fromZero(p *chart) {
	p.y.low = min(0, p.y.low)
	if p.y.high <= p.y.low {
		p.y.high = p.y.low + 1
	}
	p.y.high *= headroom
}
