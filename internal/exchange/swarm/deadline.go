package swarm

import (
	"math"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/source"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// A peer has one timer, set to the earliest of four deadlines:
//
//	stall    it owes something and is silent        it is reported and backed off
//	doubt    it is new, and far slower than others  it is backed off
//	overdue  its answer to an Open is late          others are asked as well
//	cancel   its answer to a Cancel is late         the leaf is asked of another
const (
	// A new peer is doubted if 1/doubtShare of its first leaf has not arrived in doubtFactor times the proven
	// peers' time for a leaf, and at least doubtMin. No peer is doubted when those need more than doubtUsualMax: on
	// slow uplinks long queues are normal.
	doubtShare    = 16
	doubtFactor   = 3
	doubtMin      = 200 * time.Millisecond
	doubtUsualMax = time.Second
	// An answer is overdue after answerTrips round trips and at least doubtMin, or at least
	// nodesGapMin once some nodes have arrived.
	answerTrips = 4
	nodesGapMin = time.Second

	forever = time.Duration(math.MaxInt64)
)

// watch sets the peer's timer.
func (m *Machine) watch(r *remote) {
	r.src.Watch(&m.alarms, m.now, r.owes(), func() time.Duration { return r.untilDeadline(m.now) })
}

// checkDeadlines runs when the peer's timer fires.
func (m *Machine) checkDeadlines(r *remote) {
	r.src.Survey(m.now)
	if r.src.Path.Flowing && r.asked > 0 {
		r.src.Heard(m.now)
	}

	switch {
	case r.src.IsStalled():
		r.src.BecomeActive(m.now)
		m.seekAll()
	case r.owes() && r.untilStall(m.now) <= 0:
		m.do(Report{Peer: r.id, Fault: fault.ExchangeStall})
		m.suspect(r)
		m.becomeStalled(r)
	case r.untilDoubt(m.now) <= 0:
		for _, l := range r.links {
			m.cancelAll(l)
		}
		m.becomeStalled(r)
	default:
		m.expireCancels(r)
		m.markOverdue(r)
	}
	m.watch(r)
}

func (r *remote) untilDeadline(now time.Time) time.Duration {
	left := min(r.untilStall(now), r.untilDoubt(now))
	for _, l := range r.links {
		left = min(left, l.untilOverdue(now))
		if l.cancels == 0 {
			continue
		}
		for _, a := range l.asks {
			if a.IsCancelled() {
				left = min(left, a.Deadline().Sub(now))
			}
		}
	}
	return left
}

func (r *remote) untilStall(now time.Time) time.Duration {
	silence := r.src.IdleTimeout()
	if r.crawl.rate >= slowLineRate { // on a line that slow, a loss takes many seconds to repair
		silence += upload.WaitMax
	}

	left := silence - now.Sub(r.src.HeardAt())
	if r.asked > 0 {
		left = min(left, upload.WaitMax+r.src.Path.Delay-now.Sub(r.src.ProgressAt()))
	}
	for _, l := range r.links {
		if l.owesAnswer() {
			left = min(left, l.untilAbandoned(now))
		}
	}
	return left
}

// untilAbandoned returns how much longer the peer may take for its answer to an Open, or for its next nodes. Even
// a live peer has no more than an outage, since the stream that carried them may have broken.
func (l *link) untilAbandoned(now time.Time) time.Duration {
	return source.OutageMax + source.TimeAtRateMin(l.mine.arriving) - now.Sub(l.mine.activeAt)
}

// untilDoubt returns how much longer a new peer has, which is forever if there is no reason for
// doubt, or no proven peer to compare it with.
func (r *remote) untilDoubt(now time.Time) time.Duration {
	if r.src.State() != source.New || r.bitswap {
		return forever
	}
	left := forever
	for _, l := range r.links {
		if len(l.asks) == 0 || r.src.Partial > l.asks[0].Size/doubtShare {
			continue
		}
		usual, rtt := l.d.usualLeafTime()
		if usual == 0 {
			continue
		}
		// Proven peers can seem faster than the download limit: they may be exempt, or end two leaves together.
		usual = max(usual, r.src.TimeAtLimit(l.asks[0].Size))
		if usual <= doubtUsualMax {
			left = min(left, max(rtt, r.rtt())+max(doubtMin, doubtFactor*usual)-now.Sub(l.asks[0].Since))
		}
	}
	return left
}

// usualLeafTime returns the longest time per leaf and the longest round trip among proven peers,
// or zeros if there are none.
func (d *dag) usualLeafTime() (took, rtt time.Duration) {
	for _, l := range d.links {
		if l.r.src.State() == source.Proven {
			took, rtt = max(took, l.r.timing.took), max(rtt, l.r.rtt())
		}
	}
	return took, rtt
}

func (l *link) untilOverdue(now time.Time) time.Duration {
	if !l.owesAnswer() || l.mine.overdue {
		return forever
	}
	wait := max(doubtMin, answerTrips*l.r.rtt())
	if l.mine.walking {
		wait = max(wait, nodesGapMin)
	}
	return wait - now.Sub(l.mine.activeAt)
}

func (m *Machine) markOverdue(r *remote) {
	for _, l := range slices.Clone(r.links) {
		if l.untilOverdue(m.now) <= 0 {
			l.mine.overdue = true
			m.seek(l.d)
		}
	}
}

func (m *Machine) expireCancels(r *remote) {
	for _, l := range r.links {
		for _, a := range slices.Clone(l.asks) {
			if !a.Expired(m.now, &r.src) {
				continue
			}
			if r.src.Partial == 0 {
				r.record.faults++
			}

			// Peers whose answers are lost would take the leaf from each other for ever, and none would stall.
			if a.revived && r.src.Partial == 0 && !r.src.Path.Busy {
				m.takeBack(l, a)
				continue
			}
			m.lapse(l, a)
			if l.lapsed[a.leaf] && r.crawl.periods > 0 && l.d.fetch.need.has(a.leaf) { // it is in a race, which endRaces decides
				m.ask(l, a.leaf)
			}
		}
	}
}

// progress records that the peer has sent something that it owed.
func (m *Machine) progress(r *remote) {
	// On a slow line the backoff may end before the first data arrives, and the lapsed leaves still follow.
	hasReturned := r.src.IsStalled() || !r.suspicion.since.IsZero()

	r.src.Progress(m.now)
	r.record.silence = 0
	r.suspicion = suspicion{}
	if hasReturned {
		m.revive(r)
		m.seekAll()
	}
	m.watch(r)
}

// becomeStalled frees everything that the peer owes for others, and starts its backoff.
func (m *Machine) becomeStalled(r *remote) {
	r.src.BecomeStalled(m.now, m.rng)
	r.record.faults++
	r.noteSilence(m.now)
	for _, l := range slices.Clone(r.links) {
		owedNodes := l.owesNodes()
		if l.owesAnswer() && !m.mayStillAnswer(l) {
			m.closeMine(l)
		}
		if r.suspicion.writtenOff {
			m.takeBackAll(l)
		}
		for _, a := range slices.Clone(l.asks) {
			m.lapse(l, a)
		}
		l.asking = l.asking[:0]
		if owedNodes {
			m.seek(l.d)
		} else {
			m.settle(l.d)
		}
	}
}

// mayStillAnswer reports whether an Open outlasts a stall. That needs a sign that the peer has the DAG.
func (m *Machine) mayStillAnswer(l *link) bool {
	likely := l.mine.state == channelOpen || l.d.fetch.isSender(l.r)
	isCutOff := l.r.probe.awaiting && l.r.suspicion.since.Before(m.now) // an earlier stall has sent the Ping
	return likely && !l.r.suspicion.writtenOff && (isCutOff || l.untilAbandoned(m.now) > 0)
}
