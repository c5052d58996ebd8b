package memsize

import (
	"math"
	"runtime/debug"
	"testing"
)

func TestFitFollowsTheLimit(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for limit, want := range map[int64]int64{math.MaxInt64: 32 << 20, 96 << 20: 8 << 20, 16 << 20: 4 << 20} {
		debug.SetMemoryLimit(limit)
		if got := Fit(32 << 20); got != want {
			t.Errorf("limit %d: got %d, want %d", limit, got, want)
		}
	}
}
