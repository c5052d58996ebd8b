package crdt

import (
	"cmp"
	"math"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// sum is the content of a Counter or GrowCounter: the sum of its dots. The sum is exact, and only readers round it to
// the nearest int64, so the order of additions does not matter.
type sum struct{ dots []dot }

func (c *sum) do(s *step, op commit.Op) {
	if k := len(c.dots) - 1; k >= 0 && c.dots[k].commit == s.commit {
		var both amount
		both.add(c.dots[k].delta)
		both.add(op.Delta)
		if both.fits() {
			c.dots[k].delta += op.Delta
			return
		}
	}
	c.dots = append(c.dots, dot{commit: s.commit, delta: op.Delta})
}

func (c *sum) clear(s *step) { c.dots = s.unseenDots(c.dots) }
func (c *sum) live() bool    { return len(c.dots) > 0 }
func (c *sum) spent() bool   { return !c.live() }

func (c *sum) view(*history) any { return c.total().int64() }

func (c *sum) total() amount {
	var a amount
	for _, d := range c.dots {
		a.add(d.delta)
	}
	return a
}

func (c *sum) dump(h *history, b []byte) []byte {
	return dumpDots(h, b, c.fold(h, h.floor()).dots)
}

// fold merges the dots up to a horizon into as few as can hold their sum: one, if it fits an int64.
func (c *sum) fold(_ *history, horizon int) *sum {
	old, rest := until(c.dots, horizon)
	if len(old) == 0 {
		return c
	}
	var dots []dot
	for _, n := range (&sum{dots: old}).total().parts() {
		dots = append(dots, dot{commit: horizon, delta: n})
	}
	return &sum{dots: append(dots, rest...)}
}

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
