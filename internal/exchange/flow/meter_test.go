package flow_test

import (
	"math"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/flow"
)

func TestMeter(t *testing.T) {
	const tick = 20 * time.Millisecond
	var m flow.Meter
	now := time.Unix(1e9, 0)
	if got := m.Rate(now); got != 1 {
		t.Errorf("without bytes the rate is %v, want 1", got)
	}

	for _, phase := range []struct {
		name       string
		lasts      time.Duration
		rate, want float64 // bytes/s
	}{
		{"the first bytes", tick, 1e6, 1e6},
		{"a steady start", time.Second, 1e6, 1e6},
		{"a long transfer", time.Minute, 1e6, 1e6},
		{"a short silence", 2 * time.Second, 0, 1e6 / math.E},
		{"a trickle after a fast start", 30 * time.Second, 1000, 1000},
		{"a long silence", time.Minute, 0, 1},
	} {
		for range phase.lasts / tick {
			now = now.Add(tick)
			if phase.rate > 0 {
				m.Add(now, int(phase.rate*tick.Seconds()))
			}
		}
		if got := m.Rate(now); math.Abs(got/phase.want-1) > 0.02 {
			t.Errorf("%s: the rate is %.0f, want %.0f", phase.name, got, phase.want)
		}
	}
}

func TestMeterSitsOutAGapBetweenBursts(t *testing.T) {
	var m flow.Meter
	began := time.Unix(1e9, 0)
	m.Add(began, 100_000)
	now := began.Add(20 * time.Second)
	for size, want := range map[int]time.Duration{50_000: 20 * time.Second, 300_000: time.Minute} {
		if got := m.Takes(now, size); (got - want).Abs() > want/50 {
			t.Errorf("%d bytes take %v, want %v", size, got, want)
		}
	}
}
