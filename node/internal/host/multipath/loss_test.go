package multipath

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/net/connstats"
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
					k.observe(now, overQUIC, connstats.Stats{RTT: p.rtt})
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

func TestTheTrueMinimumRevealsAStandingQueue(t *testing.T) {
	now, k := time.Now(), newClassifier()
	lossyAfter := func(lasts time.Duration) bool {
		for end := now.Add(lasts); now.Before(end); now = now.Add(10 * ms) {
			k.observe(now, overQUIC, connstats.Stats{RTT: 46 * ms, MinRTT: 40 * ms, Jitter: ms / 4})
		}
		k.lost(now, overQUIC)
		return k.isLossy()
	}

	if lossyAfter(time.Second) {
		t.Error("a loss in a queue of 6 ms counts as random")
	}
	if !lossyAfter(3 * baseTime) {
		t.Error("the minimum of an earlier route is never forgotten")
	}
}

func TestOnlyADeepQueueExplainsLoss(t *testing.T) {
	for queue, deep := range map[time.Duration]bool{0: false, 10 * ms: false, 30 * ms: false, 100 * ms: true} {
		now, k := time.Now(), newClassifier()
		k.observe(now, overTCP, connstats.Stats{RTT: 80 * ms})
		k.observe(now, overTCP, connstats.Stats{RTT: 80*ms + queue})
		if k.hasDeepQueue(now.Add(100*ms), overTCP) != deep || k.hasDeepQueue(now.Add(time.Second), overTCP) {
			t.Errorf("a queue of %s: want deep to be %t, and only for a few round trips", queue, deep)
		}
	}
}

// Wi-Fi delays each packet differently, which must not pass for a queue.
func TestJitterHidesNoLoss(t *testing.T) {
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 0))
		now, stats := time.Now(), connstats.Stats{RTT: 90 * ms, MinRTT: 80 * ms, Jitter: 45 * ms}
		k := newClassifier()
		lossy := 0
		const steps = 6000
		for range steps {
			now = now.Add(10 * ms)
			for range 3 { // acknowledgements
				deviation := 80*ms + time.Duration(rng.Int64N(int64(20*ms))) - stats.RTT
				stats.Jitter += (deviation.Abs() - stats.Jitter) / 4
				stats.RTT += deviation / 8
			}
			k.observe(now, overQUIC, stats)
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

// Jitter that keeps packets in order delays most of them by nearly its maximum, which looks like a standing queue. The
// figures are those of TCP across 50 ms, with up to 5 ms of jitter at each end.
func TestJitterDoesNotKeepASenderStarved(t *testing.T) {
	for _, c := range []struct {
		name        string
		rtt, jitter time.Duration
		window      int64
		lossy       bool
	}{
		{"jitter and a small window", 66 * ms, 3 * ms, 20_000, true},
		{"jitter and a window that may fill a shallow queue", 66 * ms, 3 * ms, 400_000, false},
		{"a shallow queue that others keep full", 66 * ms, ms, 20_000, false},
		{"jitter and the queue of a slow link", 90 * ms, 3 * ms, 20_000, false},
	} {
		now := time.Now()
		k := newClassifier()
		for range 100 {
			now = now.Add(10 * ms)
			k.observe(now, overTCP, connstats.Stats{RTT: c.rtt, MinRTT: 51 * ms, Jitter: c.jitter, Window: c.window})
		}

		k.lost(now, overTCP)
		if got := k.isLossy(); got != c.lossy {
			t.Errorf("%s: lossy is %t, want %t", c.name, got, c.lossy)
		}
	}
}

// The base includes some jitter, and round trips are smoothed, so an overflowing queue of 6 ms shows as less than 3 ms.
// The figures are those of QUIC beside a cubic download, at 100 Mbit/s.
func TestAFaintQueueStartsNoRemedy(t *testing.T) {
	const base, faint = 83 * ms, 85700 * time.Microsecond
	now := time.Now()
	k := newClassifier()
	loseAt := func(rtt time.Duration) (queued bool) {
		for range 100 {
			now = now.Add(10 * ms)
			k.observe(now, overQUIC, connstats.Stats{RTT: base, Window: 850_000})
		}
		k.observe(now, overQUIC, connstats.Stats{RTT: rtt, Window: 600_000})
		return k.lost(now, overQUIC)
	}

	loseAt(faint)
	if k.isLossy() {
		t.Error("a loss in a faint queue made the path lossy, want it to count as congestion")
	}

	loseAt(base)
	if !k.isLossy() {
		t.Fatal("a loss without any queue counted as congestion, want a lossy path")
	}
	if loseAt(faint) {
		t.Error("on a lossy path a faint queue explained a loss, want it to count as noise")
	}
}

// A lane's handshake often meets the queue that the main connection's slow start fills, and is too short to measure it.
func TestANewLaneSharesTheQueueOfTheMainConnection(t *testing.T) {
	now := time.Now()
	k := newClassifier()
	k.observe(now, overQUIC, connstats.Stats{RTT: 81 * ms, Window: 800_000})
	k.observe(now, overQUIC, connstats.Stats{RTT: 86 * ms, Window: 800_000})
	k.observe(now, overTCP, connstats.Stats{RTT: 82 * ms, Window: packetSize})

	k.lost(now, overTCP)
	if k.isLossy() {
		t.Error("the lane's loss made the path lossy, want it to count as congestion")
	}
}
