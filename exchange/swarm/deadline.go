package swarm

import (
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/exchange/internal/source"
	"github.com/p2pnode/p2pnode/exchange/internal/upload"
)

// A peer has one timer, set to the earliest of four deadlines:
//
//	stall    it owes something and is silent        it is reported and backed off
//	doubt    it is new, and far slower than others  it is backed off
//	overdue  its answer to an Open is late          others are asked as well
//	cancel   its answer to a Cancel is late         the leaf is asked of another
const (
	// walkTimeMax is how long a live peer may leave an Open unanswered or send no nodes: the stream
	// that carried them may have broken.
	walkTimeMax = time.Minute
	// A new peer is doubted if 1/doubtShare of its first leaf has not arrived in doubtFactor times
	// what proven peers need for a leaf, and at least doubtMin. Nobody is doubted when those need
	// more than doubtUsualMax: on slow uplinks long queues are normal.
	doubtShare    = 16
	doubtFactor   = 3
	doubtMin      = 200 * time.Millisecond
	doubtUsualMax = time.Second
	// An answer is overdue after answerTrips round trips and at least doubtMin, or at least
	// nodesGapMin once some nodes have arrived.
	answerTrips = 4
	nodesGapMin = time.Second
)

// watch sets the peer's timer.
func (m *Machine) watch(r *remote) {
	switch {
	case m.peers[r.id] != r: // just banned
	case r.src.IsStalled():
		m.alarms.Set(&r.src.Timer, r.src.RetryAt())
	case !r.owes():
		m.alarms.Stop(&r.src.Timer)
	default:
		due := r.nextDeadline()
		if !due.After(m.now) {
			due = m.now.Add(time.Millisecond)
		}
		m.alarms.Set(&r.src.Timer, due)
	}
}

// checkDeadlines runs when the peer's timer fires.
func (m *Machine) checkDeadlines(r *remote) {
	doubtAt, doubted := r.doubtAt()
	switch {
	case r.src.IsStalled():
		r.src.BecomeActive(m.now)
		m.seekAll()
	case r.owes() && !m.now.Before(r.stallAt()):
		m.do(Report{Peer: r.id, Fault: FaultStall})
		m.becomeStalled(r)
	case doubted && !m.now.Before(doubtAt):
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

func (r *remote) nextDeadline() time.Time {
	due := r.stallAt()
	if at, ok := r.doubtAt(); ok {
		due = earlier(due, at)
	}
	for _, l := range r.links {
		if l.owesAnswer() && !l.mine.overdue {
			due = earlier(due, l.overdueAt())
		}
		for _, a := range l.asks {
			if a.IsCancelled() {
				due = earlier(due, a.Deadline())
			}
		}
	}
	return due
}

func (r *remote) stallAt() time.Time {
	due := r.src.HeardAt().Add(r.src.Patience())
	if r.asked > 0 {
		due = earlier(due, r.src.ProgressAt().Add(upload.WaitMax))
	}
	for _, l := range r.links {
		if l.owesAnswer() {
			due = earlier(due, l.mine.activeAt.Add(walkTimeMax))
		}
	}
	return due
}

// doubtAt returns when a new peer has had long enough. ok is false if there is no reason for
// doubt, or no proven peer to compare it with.
func (r *remote) doubtAt() (at time.Time, ok bool) {
	if r.src.State() != source.New || r.bitswap {
		return at, false
	}
	for _, l := range r.links {
		if len(l.asks) == 0 || r.src.Partial > l.asks[0].Size/doubtShare {
			continue
		}
		if usual, rtt := l.d.usualLeafTime(); usual > 0 && usual <= doubtUsualMax {
			due := l.asks[0].Since.Add(max(rtt, r.rtt()) + max(doubtMin, doubtFactor*usual))
			if !ok || due.Before(at) {
				at, ok = due, true
			}
		}
	}
	return at, ok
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

func (l *link) overdueAt() time.Time {
	wait := max(doubtMin, answerTrips*l.r.rtt())
	if l.mine.walking {
		wait = max(wait, nodesGapMin)
	}
	return l.mine.activeAt.Add(wait)
}

func (m *Machine) markOverdue(r *remote) {
	for _, l := range slices.Clone(r.links) {
		if l.owesAnswer() && !l.mine.overdue && !m.now.Before(l.overdueAt()) {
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
			m.cancelDelay.Unanswered(&a.Ask, &r.src)
			m.takeBack(l, a)
		}
	}
}

// progress records that the peer has sent something that it owed.
func (m *Machine) progress(r *remote) {
	r.src.Progress(m.now)
	r.record.silence = 0
	m.watch(r)
}

// becomeStalled takes back everything that the peer owes and starts its backoff.
func (m *Machine) becomeStalled(r *remote) {
	r.src.BecomeStalled(m.now, m.rng)
	r.record.faults++
	r.noteSilence(m.now)
	for _, l := range slices.Clone(r.links) {
		owedNodes := l.owesNodes()
		if l.owesAnswer() {
			m.close(l)
		}
		m.takeBackAll(l)
		if owedNodes {
			m.seek(l.d)
		} else {
			m.settle(l.d)
		}
	}
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}
