// Package score judges a benchmark's measurements. A [Row] holds one quantity for p2pnode and its rivals, and a [Goal]
// says which values pass. Each benchmark chooses the columns of its own table.
package score

import (
	"math"
	"strconv"
)

// Goal is a bound on a measurement. The zero Goal sets none, and every value meets it.
type Goal struct {
	direction direction
	bound     float64
	relative  bool
	record    record
}

// direction is the side of the bound on which values pass.
type direction string

const (
	unbounded direction = ""
	atMost    direction = "≤"
	atLeast   direction = "≥"
)

// AtMost returns the goal that a value does not exceed bound.
func AtMost(bound float64) Goal { return Goal{direction: atMost, bound: bound} }

// AtLeast returns the goal that a value reaches bound.
func AtLeast(bound float64) Goal { return Goal{direction: atLeast, bound: bound} }

// Times returns the same bound on the ratio of p2pnode's value to its rival's.
func (g Goal) Times() Goal {
	g.relative = true
	return g
}

// IsRatio reports whether the goal bounds a ratio.
func (g Goal) IsRatio() bool { return g.relative }

// IsMinimum reports whether larger values pass.
func (g Goal) IsMinimum() bool { return g.direction == atLeast }

// Met reports whether a value passes. The bound itself does.
func (g Goal) Met(value float64) bool {
	switch g.direction {
	case atMost:
		return value <= g.bound
	case atLeast:
		return value >= g.bound
	}
	return true
}

// Verdict is Met as a table's cell.
func (g Goal) Verdict(value float64) string {
	if g.Met(value) {
		return "pass"
	}
	return "**FAIL**"
}

// String returns a table's cell, such as "≤ 0.6×", with up to three decimals.
func (g Goal) String() string {
	if g.direction == unbounded {
		return "–"
	}
	text := string(g.direction) + " " + strconv.FormatFloat(math.Round(g.bound*1000)/1000, 'f', -1, 64)
	if g.relative {
		text += "×"
	}
	return text
}
