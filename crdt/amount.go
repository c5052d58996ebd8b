package crdt

import (
	"cmp"
	"math"
)

// amount is the exact sum high × 2³² + low, with low less than 2³². It can hold more 64-bit addends than a document can
// have commits.
type amount struct{ high, low int64 }

const lowMask = 1<<32 - 1

func (a *amount) add(n int64) {
	a.low += n & lowMask
	a.high += n>>32 + a.low>>32
	a.low &= lowMask
}

// minus returns a - b.
func (a amount) minus(b amount) amount {
	low := a.low - b.low
	return amount{a.high - b.high + low>>32, low & lowMask}
}

func (a amount) compare(b amount) int {
	return cmp.Or(cmp.Compare(a.high, b.high), cmp.Compare(a.low, b.low))
}

// fits reports whether it is an int64.
func (a amount) fits() bool { return a.high >= math.MinInt32 && a.high <= math.MaxInt32 }

// int64 returns the nearest int64.
func (a amount) int64() int64 {
	switch {
	case a.high > math.MaxInt32:
		return math.MaxInt64
	case a.high < math.MinInt32:
		return math.MinInt64
	}
	return a.high<<32 | a.low
}

// parts returns int64 values that add up to the amount: a single one if it fits.
func (a amount) parts() []int64 {
	var parts []int64
	for !a.fits() {
		n := a.int64()
		parts = append(parts, n)
		var part amount
		part.add(n)
		a = a.minus(part)
	}
	return append(parts, a.int64())
}
