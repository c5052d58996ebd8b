package multipath

import (
	"math/rand/v2"
	"testing"
	"time"
)

const ms = time.Millisecond

// phase is a time with one round trip, which may end in a loss. Without a round trip, nothing is sent.
type phase struct {
	lasts, rtt time.Duration
	loss       bool
}

func TestLossIsToldFromCongestion(t *testing.T) {
	calm := phase{time.Second, 80 * ms, false}
	random := phase{time.Second, 81 * ms, true}
	shallow := phase{3 * time.Second, 90 * ms, true}
	deep := phase{time.Second, 200 * ms, true}
	for _, c := range []struct {
		name   string
		phases []phase
		lossy  bool
	}{
		{"no loss", []phase{calm}, false},
		{"random loss", []phase{calm, random}, true},
		{"a shallow queue overflows and drains", []phase{calm, shallow, calm, shallow}, false},
		{"a deep queue overflows and stands", []phase{calm, deep, {time.Second, 140 * ms, false}}, false},
		{"a deep queue overflows and drains", []phase{calm, deep, calm}, true},
		{"it drains because the sender pauses", []phase{calm, deep, {lasts: time.Second}, calm}, false},
		{"the remedy builds a queue", []phase{random, shallow}, true},
		{"the random loss has ended", []phase{random, shallow, shallow}, false},
		{"another download's queue was full from the start", []phase{deep, {100 * ms, 140 * ms, false}}, false},
		{"the route has grown longer", []phase{calm, {3 * baseTime, 120 * ms, true}}, true},
	} {
		now := time.Now()
		k := newClassifier()
		for _, p := range c.phases {
			for end := now.Add(p.lasts); now.Before(end); now = now.Add(10 * ms) {
				if p.rtt > 0 {
					k.observe(now, overQUIC, p.rtt)
				}
			}
			if p.loss {
				k.lost(now, overQUIC)
			}
		}
		if k.isLossy() != c.lossy {
			t.Errorf("%s: lossy is %t", c.name, !c.lossy)
		}
	}
}

// Wi-Fi delays each packet differently, which must not pass for a queue.
func TestJitterHidesNoLoss(t *testing.T) {
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 0))
		now, smoothed := time.Now(), 90*ms
		k := newClassifier()
		lossy := 0
		const steps = 6000
		for range steps {
			now = now.Add(10 * ms)
			for range 3 { // acknowledgements
				smoothed += (80*ms + time.Duration(rng.Int64N(int64(20*ms))) - smoothed) / 8
			}
			k.observe(now, overQUIC, smoothed)
			if rng.IntN(20) == 0 {
				k.lost(now, overQUIC)
			}
			if k.isLossy() {
				lossy++
			}
		}
		if lossy < steps*9/10 {
			t.Errorf("seed %d: lossy for %d %% of the time", seed, 100*lossy/steps)
		}
	}
}
