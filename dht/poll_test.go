package dht

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestPollIsPromptAtFirstAndCheapLater(t *testing.T) {
	for _, c := range []struct {
		wait, lateMax time.Duration
		looksMax      int
	}{
		{420 * time.Millisecond, 50 * time.Millisecond, 10},
		{time.Hour, 500 * time.Millisecond, 7300},
	} {
		synctest.Test(t, func(t *testing.T) {
			end, looks := time.Now().Add(c.wait), 0
			err := poll(t.Context(), func() bool {
				looks++
				return time.Now().After(end)
			})
			if late := time.Since(end); err != nil || late > c.lateMax || looks > c.looksMax {
				t.Errorf("a wait of %v: %v, %v late after %d looks, want at most %v and %d", c.wait, err, late, looks, c.lateMax, c.looksMax)
			}
		})
	}
}
