package multipath

import (
	"math/rand/v2"
	"testing"
	"time"
)

// way is what a link gives a sender: a rate in bytes/s, and a share of loss.
type way struct{ rate, loss float64 }

// link models a path by what it gives each way.
type link struct {
	plain, remedy way
	burst         int // further packets that each loss takes
}

// transfer drives a trial with a link's traffic.
type transfer struct {
	trial
	now time.Time
	rng *rand.Rand
}

func newTransfer(seed uint64) *transfer {
	return &transfer{now: time.Unix(1e9, 0), rng: rand.New(rand.NewPCG(seed, 0))}
}

// send sends over a link whose path is lossy from its first loss on, and returns for how long the remedy was in use.
func (x *transfer) send(l link, lasts time.Duration) (remedy time.Duration) {
	const step = 20 * ms
	lossy := x.stage != waiting
	for range lasts / step {
		w := l.plain
		if x.stage == trying {
			w = l.remedy
			remedy += step
		}

		s := sample{tally: tally{span: step, sent: int64(w.rate * step.Seconds())}, rtt: 40 * ms}
		for range s.sent / packetSize {
			if x.rng.Float64() < w.loss/float64(1+l.burst) {
				s.lost += int64(1+l.burst) * packetSize
				lossy = true
			}
		}
		s.lossy, s.unqueued = lossy, s.lost
		x.now = x.now.Add(step)
		x.step(x.now, s)
	}
	return remedy
}

func randomLoss() link { return link{plain: way{600e3, 0.003}, remedy: way{11e6, 0.003}} }
func policer() link    { return link{plain: way{600e3, 0.01}, remedy: way{1.2e6, 0.1}} }

func TestTheRemedyMustProveItself(t *testing.T) {
	for _, c := range []struct {
		name    string
		link    link
		verdict Verdict
	}{
		{"random loss", randomLoss(), Faster},
		{"heavy random loss", link{plain: way{120e3, 0.08}, remedy: way{5e6, 0.08}}, Faster},
		{"random loss on a slow line", link{plain: way{450e3, 0.01}, remedy: way{1.1e6, 0.01}}, Faster},
		{"loss in bursts", link{way{1e6, 0.01}, way{11e6, 0.01}, 7}, Faster},
		{"a policer with another download", policer(), Policed},
		{"a policer alone", link{plain: way{1.1e6, 0.01}, remedy: way{1.2e6, 0.1}}, Policed},
		{"a policer with many downloads", link{plain: way{250e3, 0.02}, remedy: way{1.2e6, 0.15}}, Policed},
		{"lanes crowd a shallow queue", link{plain: way{5e6, 0.0002}, remedy: way{9e6, 0.005}}, Policed},
		{"the sender's own limit", link{plain: way{500e3, 0.01}, remedy: way{500e3, 0.005}}, NoFaster},
	} {
		for seed := range uint64(10) {
			const lasts = 5 * time.Minute
			x := newTransfer(seed)
			share := x.send(c.link, lasts).Seconds() / lasts.Seconds()
			right := share < 0.1
			if c.verdict == Faster {
				right = share > 0.9
			}
			if !right || x.verdict != c.verdict {
				t.Errorf("%s, seed %d: verdict %d, want %d; the remedy had %.0f %% of the time", c.name, seed, x.verdict, c.verdict, 100*share)
			}
		}
	}
}

func TestAShortTransferOverALossyLinkIsNotChecked(t *testing.T) {
	x := newTransfer(1)
	x.send(randomLoss(), 8*time.Second)
	if x.stage != trying || x.plain != (tally{}) {
		t.Errorf("the plain way was measured: %+v", x.trial)
	}
}

func TestASlowStartExcusesNoLoss(t *testing.T) {
	x := newTransfer(1)
	x.step(x.now, sample{tally: tally{span: time.Second, sent: 100e3, lost: 50e3}, rtt: 40 * ms})
	if remedy := x.send(policer(), 20*time.Second); remedy > 2*time.Second {
		t.Errorf("the remedy lasted %s behind a policer", remedy)
	}
}

// BBR's start loses half of its packets at a policer, and each round trip of that takes a third of a neighbour's window.
func TestAFloodEndsTheRemedyAtOnce(t *testing.T) {
	x := newTransfer(1)
	flooded := link{plain: way{5e6, 0.001}, remedy: way{8e6, 0.4}}
	if remedy := x.send(flooded, 20*time.Second); remedy > 80*ms || x.verdict != Policed {
		t.Errorf("the remedy lasted %s and got the verdict %d, want two round trips and Policed", remedy, x.verdict)
	}
}

func TestAStartMayOverflowAQueue(t *testing.T) {
	x := newTransfer(1)
	x.step(x.now, sample{lossy: true})
	x.step(x.now, sample{tally: tally{span: 80 * ms, sent: 600e3, lost: 400e3}, rtt: 40 * ms, lossy: true})
	if x.stage != trying {
		t.Errorf("the trial is %s after a loss with a queue, want trying", x.stage)
	}
}

func TestTheVerdictFollowsTheLink(t *testing.T) {
	x := newTransfer(1)
	x.send(randomLoss(), time.Minute)
	if remedy := x.send(policer(), 25*time.Second); remedy > 8*time.Second || x.verdict != Policed {
		t.Errorf("the remedy lasted %s after a policer set in; verdict %d", remedy, x.verdict)
	}

	x.send(randomLoss(), 2*holdMin)
	if remedy := x.send(randomLoss(), time.Minute); remedy < 50*time.Second {
		t.Errorf("the remedy has not returned after the policer's end: %+v", x.trial)
	}
}

func TestARemedyWithoutLanesIsNotJudged(t *testing.T) {
	x := newTransfer(1)
	for range 1000 {
		x.now = x.now.Add(20 * ms)
		x.step(x.now, sample{tally: tally{20 * ms, 10e3, 1e3}, rtt: 40 * ms, lossy: true, mixed: x.stage == trying})
	}
	if x.stage != trying || x.verdict != Untested {
		t.Errorf("stage %s, verdict %d", x.stage, x.verdict)
	}
}
