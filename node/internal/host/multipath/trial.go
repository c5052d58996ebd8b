package multipath

import (
	"math"
	"time"
)

const (
	// settleTrips is how many round trips after a change are not measured. They hold its slow start, or the last losses of
	// the way before.
	settleTrips = 8
	// A measurement lasts measureTrips round trips, which is two of BBR's cycles, and at least measureTimeMin.
	measureTrips   = 16
	measureTimeMin = 1500 * time.Millisecond
	// untestedTime is how long a remedy within lossUnseen is spared its first check, so that short transfers have none.
	untestedTime = 10 * time.Second
	// A verdict is tested again after holdMin, and after twice as long whenever it is confirmed, up to holdMax. Each test
	// costs a lossy path, or a policed path's other users, a few seconds.
	holdMin = 30 * time.Second
	holdMax = 8 * time.Minute
	// gainMin is how many times as fast the remedy must be, and lossRiseMax how many times as much it may lose.
	gainMin     = 1.2
	lossRiseMax = 1.25
	// lossUnseen is the share of loss that a remedy with a clearLead may have in any case. So little loss, if it comes in
	// bursts, does not show in a short measurement of a slow connection.
	lossUnseen = 0.025
	// A measurement of the remedy ends early once it has lost grossSize bytes, if they are grossLoss of all.
	grossSize = 40 * packetSize
	grossLoss = 0.05
	// An unproven remedy floods a policer if it loses floodSize bytes without a queue, and they are floodLoss of all. It
	// then ends even before it has settled, since each round trip of that takes a third of the other users' windows.
	// Random loss is that high, or comes in bursts that long, hardly anywhere.
	floodSize = 80 * packetSize
	floodLoss = 0.2
)

// Verdict is the result of comparing the remedy for loss with the plain way.
type Verdict int

const (
	// Untested means that the two ways have not both been measured.
	Untested Verdict = iota
	// Faster means that the remedy raised the rate, but not the loss.
	Faster
	// NoFaster means that the remedy raised neither.
	NoFaster
	// Policed means that the remedy raised the loss. So a policer or a shallow queue drops what exceeds the link's rate.
	Policed
)

// tally is the traffic of a path, in bytes, during a time in which it was sending.
type tally struct {
	span       time.Duration
	sent, lost int64 // sent excludes lost
}

func (t tally) plus(u tally) tally { return tally{t.span + u.span, t.sent + u.sent, t.lost + u.lost} }

// faded returns the tally with less weight, so that later traffic soon counts for more.
func (t tally) faded() tally { return tally{t.span * 2 / 3, t.sent * 2 / 3, t.lost * 2 / 3} }

func (t tally) rate() float64 { return float64(t.sent) / max(t.span, rttMin).Seconds() }

func (t tally) loss() float64 { return float64(t.lost) / float64(max(1, t.sent+t.lost)) }

// lossMax returns the highest share of loss that chance could have made look like the tally's: two standard deviations
// more, and two packets for a tally without any.
func (t tally) lossMax() float64 {
	packets := float64(t.lost) / packetSize
	packets += 2*math.Sqrt(packets) + 2
	return packets * packetSize / float64(max(1, t.sent+t.lost))
}

// compare judges the remedy against the plain way's rate in bytes/s and share of loss. The rate alone proves nothing,
// since it also rises by what is taken from other users of the link.
func compare(remedy tally, rate, loss float64) Verdict {
	allowed := lossRiseMax * loss
	if remedy.rate() >= clearLead*rate {
		allowed = max(allowed, lossUnseen)
	}

	switch {
	case remedy.loss() > allowed:
		return Policed
	case remedy.rate() < gainMin*rate:
		return NoFaster
	}
	return Faster
}

// stage is the step of a trial.
type stage int

const (
	waiting  stage = iota // the plain way, until the path is lossy
	trying                // the remedy, while it is Faster
	checking              // the plain way, to be measured against the remedy
	resting               // the plain way, because the remedy has failed
)

func (s stage) String() string { return [...]string{"waiting", "trying", "checking", "resting"}[s] }

// sample is the traffic of a path since the last sample.
type sample struct {
	tally
	unqueued int64         // the part of lost that came without a queue
	rtt      time.Duration // without a queue
	lossy    bool          // by the classifier
	mixed    bool          // the blocks did not yet go the stage's way
}

// trial decides whether a lossy path gets the remedy: BBR, or further lanes. A policer also drops packets without a
// queue, and differs from a lossy link only in that more sending raises its loss. So the trial measures both ways in turn.
//
// It is a state machine without clocks or sockets. Its zero value is waiting.
type trial struct {
	stage   stage
	verdict Verdict
	hold    time.Duration // for which the verdict stands
	until   time.Time     // the end of that time

	plain, remedy tally // the last measurements

	settling  time.Duration // of sending since the way changed
	flood     tally         // of that sending and all since, with only the loss that came without a queue
	measuring tally         // since then, or since the last measurement
	earlier   tally         // the faded measurements since the way changed
}

// step takes the next sample.
func (t *trial) step(now time.Time, s sample) {
	measured, ok := t.measure(s)
	switch {
	case ok && t.stage == trying:
		t.remedy = measured
		t.review(now)
	case ok && t.stage != waiting:
		t.plain = measured
		t.judge(now)
	}

	switch {
	case t.stage == waiting && s.lossy:
		t.begin(now)
	case t.stage == trying && !s.lossy, t.stage == resting && now.After(t.until):
		t.enter(waiting)
	}
}

// measure adds a sample, and returns the traffic of the current way whenever a measurement ends.
func (t *trial) measure(s sample) (_ tally, ok bool) {
	if s.mixed {
		t.settling = 0
		return tally{}, false
	}

	t.flood = t.flood.plus(tally{s.span, s.sent, s.unqueued})
	unproven := t.stage == trying && t.verdict != Faster
	if unproven && t.flood.lost >= floodSize && t.flood.loss() >= floodLoss {
		return t.flood, true
	}

	if t.settling < settleTrips*s.rtt {
		t.settling += s.span
		return tally{}, false
	}

	t.measuring = t.measuring.plus(s.tally)
	lasts := max(measureTimeMin, measureTrips*s.rtt)
	if t.stage == trying && t.measuring.lost >= grossSize && t.measuring.loss() >= grossLoss {
		lasts = measureTrips / 2 * s.rtt
	}
	if t.measuring.span < lasts {
		return tally{}, false
	}

	t.earlier = t.earlier.faded().plus(t.measuring)
	t.measuring = tally{}
	return t.earlier, true
}

// begin starts the remedy. It does so at the first loss, because most transfers would end before a measurement.
func (t *trial) begin(now time.Time) {
	if t.until.IsZero() {
		t.until = now.Add(untestedTime)
	}
	t.enter(trying)
}

// review follows a measurement of the remedy. A bad one leads to a check rather than a verdict, as the link may have changed.
func (t *trial) review(now time.Time) {
	holds := t.remedy.loss() <= lossUnseen
	if t.verdict != Untested {
		holds = compare(t.remedy, t.plain.rate(), t.plain.lossMax()) == Faster
	}

	if !holds || now.After(t.until) {
		t.enter(checking)
	}
}

// judge gives a verdict after a measurement of the plain way. A rest goes on measuring, so that a verdict by bad luck
// ends early, though the remedy then gets no benefit of the doubt.
func (t *trial) judge(now time.Time) {
	if t.stage == resting {
		if compare(t.remedy, t.plain.rate(), t.plain.loss()) == Faster {
			t.enter(waiting)
		}
		return
	}

	verdict := compare(t.remedy, t.plain.rate(), t.plain.lossMax())
	confirmed := (verdict == Faster) == (t.verdict == Faster)
	if !confirmed {
		t.hold = 0
	}
	t.hold = min(max(2*t.hold, holdMin), holdMax)
	t.verdict, t.until = verdict, now.Add(t.hold)

	if verdict == Faster {
		t.enter(trying)
	} else {
		t.enter(resting)
	}
}

func (t *trial) enter(s stage) {
	t.stage = s
	t.settling = 0
	t.flood, t.measuring, t.earlier = tally{}, tally{}, tally{}
}
