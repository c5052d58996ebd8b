package backoff

import (
	"context"
	"math"
	"testing"
	"testing/synctest"
	"time"
)

func TestDelaysDoubleUpToTheLimit(t *testing.T) {
	want, n := []time.Duration{3, 6, 12, 20, 20}, 0
	for d := range Delays(3, 20) {
		if d != want[n] || Delay(3, 20, n) != d {
			t.Errorf("delay %d is %d and %d, want %d", n, d, Delay(3, 20, n), want[n])
		}
		if n++; n == len(want) {
			break
		}
	}
	for _, n := range []int{34, 63, 64, math.MaxInt} {
		if d := Delay(time.Second, math.MaxInt64, n); d != math.MaxInt64 {
			t.Errorf("%d doublings overflow to %v", n, d)
		}
	}
}

func TestSleepEndsWithTheContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		start := time.Now()
		if !Sleep(ctx, time.Second) || Sleep(ctx, time.Hour) || Sleep(ctx, 0) || time.Since(start) != time.Minute {
			t.Errorf("a wrong result, after %v", time.Since(start))
		}
	})
}
