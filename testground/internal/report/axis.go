package report

import "math"

const ticksMax = 7

// axis maps values to one side of a chart.
type axis struct {
	label       string
	low, high   float64
	logarithmic bool     // then low must be positive
	categories  []string // if set, the labels of 0, 1, 2, …
	fixed       []Tick   // if set, the ticks
}

// newAxis returns an axis whose range is empty.
func newAxis(label string) axis { return axis{label: label, low: math.Inf(1), high: math.Inf(-1)} }

// include widens the range to v.
func (a *axis) include(v float64) { a.low, a.high = min(a.low, v), max(a.high, v) }

// fraction returns where v lies: 0 at low, 1 at high, and in the middle if the two are equal.
func (a *axis) fraction(v float64) float64 {
	switch {
	case a.low >= a.high:
		return 0.5
	case a.logarithmic:
		return (math.Log(v) - math.Log(a.low)) / (math.Log(a.high) - math.Log(a.low))
	}
	return (v - a.low) / (a.high - a.low)
}

// Tick is a labelled value on an axis.
type Tick struct {
	Value float64
	Label string
}

// fixTicks gives the axis these ticks, with a margin at both ends.
func (a *axis) fixTicks(ticks []Tick) {
	const margin = 0.06
	for _, t := range ticks {
		a.include(t.Value)
	}
	a.fixed, a.logarithmic = ticks, a.low > 0 && a.high > spanLinear*a.low
	if a.logarithmic {
		by := math.Pow(a.high/a.low, margin)
		a.low, a.high = a.low/by, a.high*by
		a.label += ", logarithmic"
		return
	}
	by := (a.high - a.low) * margin
	a.low, a.high = a.low-by, a.high+by
}

func (a *axis) ticks() (all []Tick) {
	switch {
	case a.fixed != nil:
		return a.fixed
	case a.low > a.high:
		return nil
	case a.low == a.high:
		return []Tick{{a.low, number(a.low)}}
	case a.logarithmic:
		return logTicks(a.low, a.high)
	case a.categories == nil:
		return linearTicks(a.low, a.high)
	}
	for i, label := range a.categories {
		all = append(all, Tick{float64(i), label})
	}
	return all
}

// linearTicks returns ticks at round numbers.
func linearTicks(low, high float64) []Tick {
	step := stepOf(high - low)
	if step == 0 {
		return []Tick{{low, number(low)}}
	}
	var all []Tick
	for k := math.Ceil(low/step - 1e-9); k*step <= high+step*1e-9 && len(all) <= ticksMax; k++ {
		all = append(all, Tick{k * step, number(roundTo(k*step, step))})
	}
	return all
}

// stepOf returns the least round number that divides span into at most ticksMax steps, or 0.
func stepOf(span float64) float64 {
	if !(span > 0) || math.IsInf(span, 1) {
		return 0
	}
	decade := math.Pow(10, math.Floor(math.Log10(span/ticksMax)))
	for _, m := range []float64{1, 2, 5, 10} {
		if span/(decade*m) <= ticksMax {
			return decade * m
		}
	}
	return 0
}

// roundTo removes the rounding error from a multiple of step.
func roundTo(v, step float64) float64 { return math.Round(v/step)*step + 0 } // no −0

// logTicks returns ticks at 1, 2 and 5 times each power of ten.
func logTicks(low, high float64) []Tick {
	var all []Tick
	for decade := 1e-9; decade <= 1e15; decade *= 10 {
		for _, m := range []float64{1, 2, 5} {
			v := decade * m
			if v < low*0.999 || v > high*1.001 {
				continue
			}
			label := number(v)
			if m != 1 && high/low > 1000 {
				label = ""
			}
			all = append(all, Tick{v, label})
		}
	}
	return all
}
