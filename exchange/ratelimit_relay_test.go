package exchange

import (
	"testing"
	"testing/synctest"
	"time"
)

// Forwarded bytes go at the lower limit; two limits do not slow them twice.
func TestCharge(t *testing.T) {
	const rate = 1 << 20 // bytes per second
	for limits, want := range map[Limits]time.Duration{
		{}:                      0,
		{UpBytesPerSec: rate}:   10 * time.Second,
		{DownBytesPerSec: rate}: 10 * time.Second,
		{UpBytesPerSec: rate, DownBytesPerSec: rate}: 10 * time.Second,
	} {
		synctest.Test(t, func(t *testing.T) {
			x := &Exchange{up: newPacer(limits.UpBytesPerSec, 0), down: newPacer(limits.DownBytesPerSec, 0)}
			began := time.Now()
			x.Charge(10*rate, nil)
			if took := time.Since(began); took.Round(time.Second) != want {
				t.Errorf("%+v: took %s, want %s", limits, took, want)
			}
		})
	}
}
