package state

import (
	"cmp"
	"math"
)

// Sum adds 64-bit integers without overflow, so that a counter does not depend on the order of its additions. It is
// high × 2³² + low, with low less than 2³², and can hold more addends than a document can have commits.
type Sum struct{ high, low int64 }

const lowMask = 1<<32 - 1

// Add adds n.
func (a *Sum) Add(n int64) {
	a.low += n & lowMask
	a.high += n>>32 + a.low>>32
	a.low &= lowMask
}

// Plus returns a+b.
func (a Sum) Plus(b Sum) Sum { return a.Minus(Sum{}.Minus(b)) }

// Minus returns a - b.
func (a Sum) Minus(b Sum) Sum {
	low := a.low - b.low
	return Sum{a.high - b.high + low>>32, low & lowMask}
}

// Compare orders sums by size.
func (a Sum) Compare(b Sum) int {
	return cmp.Or(cmp.Compare(a.high, b.high), cmp.Compare(a.low, b.low))
}

// Fits reports whether it is an int64.
func (a Sum) Fits() bool { return a.high >= math.MinInt32 && a.high <= math.MaxInt32 }

// Int64 returns the nearest int64.
func (a Sum) Int64() int64 {
	switch {
	case a.high > math.MaxInt32:
		return math.MaxInt64
	case a.high < math.MinInt32:
		return math.MinInt64
	}
	return a.high<<32 | a.low
}

// Parts returns int64 values that add up to the sum: a single one if it fits.
func (a Sum) Parts() []int64 {
	var parts []int64
	for !a.Fits() {
		n := a.Int64()
		parts = append(parts, n)
		var part Sum
		part.Add(n)
		a = a.Minus(part)
	}
	return append(parts, a.Int64())
}
