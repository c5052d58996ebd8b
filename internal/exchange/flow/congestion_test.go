package flow_test

import (
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/flow"
)

// route sends all it may for two minutes, through a router whose line carries 1 MB/s and whose
// queue holds 500 ms. Measurements are lag old, and include a queue of foreign seconds. It returns
// the share of the line that was used, and the longest own queue after the first ten seconds.
func route(delivered, foreign float64, lag time.Duration) (used float64, longest time.Duration) {
	const line, step, steps = 1e6, 50 * time.Millisecond, 2400
	var b flow.Brake
	now, queue, late := time.Unix(1e9, 0), 0.0, make([]float64, lag/step)
	for i := range steps {
		rate := b.Rate(now)
		if rate == 0 {
			rate = 1.5 * line
		}
		queue += rate / line * step.Seconds()
		sent := min(queue, step.Seconds())
		queue, used, now = min(queue-sent, 0.5), used+sent/step.Seconds()/steps, now.Add(step)
		b.Observe(now, time.Duration((late[0]+foreign)*1e9), delivered, true)
		late = append(late[1:], queue)
		if i > 200 {
			longest = max(longest, time.Duration(queue*1e9))
		}
	}
	return used, longest
}

// TestBrakeKeepsQueueShort: the line stays full and its queue short, even if the delivered rate is
// somewhat off.
func TestBrakeKeepsQueueShort(t *testing.T) {
	for _, delivered := range []float64{0.85e6, 1e6, 1.2e6} {
		for _, lag := range []time.Duration{50 * time.Millisecond, 150 * time.Millisecond, 300 * time.Millisecond} {
			if used, longest := route(delivered, 0, lag); used < 0.93 || longest > 100*time.Millisecond {
				t.Errorf("at %.0f bytes/s, %v late: %.2f of the line, a queue of %v", delivered, lag, used, longest)
			}
		}
	}
}

// TestBrakeDoesNotStarve: a queue that somebody else keeps, or that peers only claim, costs little.
func TestBrakeDoesNotStarve(t *testing.T) {
	for _, foreign := range []float64{0.04, 0.3, 3600} {
		if used, _ := route(1e6, foreign, 100*time.Millisecond); used < 0.9 {
			t.Errorf("beside a queue of %v s: %.2f of the line", foreign, used)
		}
	}
}

// TestBrakeLetsGo: there is no limit without a queue, nor once measurements have stopped.
func TestBrakeLetsGo(t *testing.T) {
	var b flow.Brake
	now := time.Unix(1e9, 0)
	if b.Observe(now, time.Millisecond, 1e6, true); b.Rate(now) != 0 {
		t.Error("a limit without a queue")
	}
	if b.Observe(now, time.Second, 1e6, true); b.Rate(now) == 0 || b.Rate(now.Add(5*time.Second)) != 0 {
		t.Errorf("limit %.0f, and %.0f later", b.Rate(now), b.Rate(now.Add(5*time.Second)))
	}
}

// TestBrakeBearsJitter: delays that come and go, as on Wi-Fi, neither wear the rate down nor pass
// for somebody else's queue.
func TestBrakeBearsJitter(t *testing.T) {
	const steps = 1200
	var b flow.Brake
	now, mean := time.Unix(1e9, 0), 0.0
	for i := range steps {
		now = now.Add(50 * time.Millisecond)
		b.Observe(now, []time.Duration{60, 35, 45, 10}[i%4]*time.Millisecond, 1e6, true)
		if b.State() != flow.Engaged {
			t.Fatalf("the brake let go at measurement %d", i)
		}
		mean += b.Rate(now) / steps
	}
	if mean < 0.8e6 {
		t.Errorf("%.0f bytes/s of a line of 1 MB/s", mean)
	}
}

// TestBrakeForgetsABurst: connections in slow start cause a queue before the acknowledgements show the line's rate.
func TestBrakeForgetsABurst(t *testing.T) {
	const step = 50 * time.Millisecond
	for queued, want := range map[time.Duration]flow.BrakeState{4 * step: flow.Released, 60 * step: flow.Engaged} {
		var b flow.Brake
		now := time.Unix(1e9, 0)
		observe := func(queue, span time.Duration) {
			for range span / step {
				now = now.Add(step)
				b.Observe(now, queue, 1e6, true)
			}
		}

		observe(50*time.Millisecond, queued)
		observe(0, time.Second)
		if b.State() != want {
			t.Errorf("a second after a queue of %v: state %d, want %d", queued, b.State(), want)
		}
	}
}
