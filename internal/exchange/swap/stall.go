package swap

import (
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/exchange/source"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// probeWants is how many wants probe a peer after its backoff. One alone might be lost although
// the peer is fine.
const probeWants = 3

// policy returns the timeouts for a peer. The longest backoff is well below source.PromiseTime, so a peer
// that comes back is noticed before its wants fail.
func policy() source.Policy {
	return source.Policy{IdleTimeoutMin: time.Second, IdleTrips: 4, BackoffMin: time.Second, BackoffMax: pauseMax}
}

// watch sets the peer's timer.
func (m *Machine) watch(r *remote) {
	r.src.Watch(&m.alarms, m.now, len(r.assigned) > 0, func() time.Duration {
		left := r.src.IdleTimeout() - m.now.Sub(r.src.ProgressAt())
		if m.mayCome(r) {
			return left
		}
		return min(left, r.deadline(r.assigned[0]).Sub(m.now))
	})
}

// checkDeadlines runs when the peer's timer fires, at a deadline or at the end of its backoff.
func (m *Machine) checkDeadlines(r *remote) {
	r.src.Survey(m.now)
	switch {
	case r.src.IsStalled():
		m.tryAgain(r)
	case len(r.assigned) > 0 && m.now.Sub(r.src.ProgressAt()) >= r.src.IdleTimeout():
		m.becomeStalled(r)
	default:
		for _, w := range slices.Clone(r.assigned) {
			if w.assignee == r && !m.mayCome(r) && !m.now.Before(r.deadline(w)) {
				m.giveUp(w, r) // it sends other things, but not this
			}
		}
		m.watch(r)
	}
}

// mayCome reports whether an overdue block may be the one that is arriving now, held up by our
// own download limit.
func (m *Machine) mayCome(r *remote) bool {
	return r.src.Partial > 0 && !r.src.Near && m.o.Appetite.Limited()
}

// giveUp takes an overdue want back. The peer may still deliver it, so it gets a cancel only when another peer is
// asked or has delivered.
func (m *Machine) giveUp(w *want, r *remote) {
	if m.takeBack(w, r) {
		m.penalise(r)
	}
}

// takeBack takes a want back without a penalty, and reports whether a promise was broken.
func (m *Machine) takeBack(w *want, r *remote) (broken bool) {
	a := w.ask(r)
	broken = a.promised
	w.note(r, m.now, silent)
	a.failures++
	m.release(w, r)
	m.requeue(w)
	return broken
}

// penalise charges a peer for a HAVE that was not followed by the block.
func (m *Machine) penalise(r *remote) {
	r.record.credit--
	m.do(Report{Peer: r.id, Fault: fault.ExchangePromise})
}

// becomeStalled takes back all wants from a silent peer and starts its backoff.
func (m *Machine) becomeStalled(r *remote) {
	r.src.BecomeStalled(m.now, m.rng)
	m.watch(r)
	if len(r.assigned) > 0 {
		m.do(Report{Peer: r.id, Fault: fault.ExchangeStall})
	}
	broken := false
	for _, w := range slices.Clone(r.assigned) {
		broken = m.takeBack(w, r) || broken
	}
	if broken { // only once: the peer may just be busy serving others
		m.penalise(r)
	}
}

// tryAgain ends the backoff of a stalled peer with a probe: a few unassigned wants, different ones each time.
func (m *Machine) tryAgain(r *remote) {
	r.src.BecomeActive(m.now)
	probe := slices.DeleteFunc(inOrder(r.asked), func(w *want) bool {
		a := w.ask(r)
		retryable := a.state == silent || a.state == saidHave || a.state == provider
		return w.assignee != nil || !retryable
	})
	if slices.ContainsFunc(probe, func(w *want) bool { return m.isOnPath(w, r) }) {
		m.becomeStalled(r) // a probe would queue behind its own block
		return
	}

	probe = slices.DeleteFunc(probe, func(w *want) bool { return m.isComing(w, r) })
	slices.SortStableFunc(probe, func(a, b *want) int { return a.ask(r).failures - b.ask(r).failures })
	for _, w := range probe[:min(len(probe), probeWants)] {
		m.becomeAssigned(w, r)
	}
	if len(probe) == 0 {
		m.touchSessions(r)
	}
}

// One request may be lost while all others arrive, and the peer may be the only one that has the block.
// So it is asked again.
const (
	// retriesMax is how often a peer is asked again for one block.
	retriesMax = 8
	// The first retry is immediate, since the deadline was generous. Later ones wait pauseMin, doubling up to pauseMax.
	pauseMin = 250 * time.Millisecond
	pauseMax = 8 * time.Second
	// busyMax is how long an overdue block is awaited on a busy path: the time of 1 MiB at 8 kbit/s, and some more.
	busyMax = 20 * time.Minute
)

// refused reports whether r has been asked for the block in vain.
func (w *want) refused(r *remote) bool {
	a := w.ask(r)
	return a != nil && (a.state == saidDont || a.state == silent || a.state == openBlock)
}

// mayAsk reports whether r can be asked for the block now: for the first time, or
// again.
func (m *Machine) mayAsk(w *want, r *remote) bool {
	if m.isComing(w, r) {
		return false
	}
	if !w.refused(r) {
		return true
	}
	a := w.ask(r)
	if a.state != silent || r.src.OnProbation() || a.failures > retriesMax {
		return false // a stalled peer gets probes instead; see tryAgain
	}
	return a.failures < 2 || !m.now.Before(a.at.Add(backoff.Delay(pauseMin, pauseMax, a.failures-2)))
}

// isComing reports whether r may send the block without a further request: through the swarm, or because an earlier
// answer waits on its busy path. Other peers are asked meanwhile, and the want does not fail.
func (m *Machine) isComing(w *want, r *remote) bool {
	if m.isOnPath(w, r) {
		return true
	}
	uncovered := func(s *session) bool { return !m.o.Covers(s.id, r.id, w.cid) }
	return m.o.Covers != nil && !slices.ContainsFunc(w.sessions, uncovered)
}

// isOnPath reports whether an overdue block is probably on its way.
func (m *Machine) isOnPath(w *want, r *remote) bool {
	a := w.ask(r)
	if a == nil || a.state != silent || a.failures == 0 || !a.listed {
		return false
	}

	r.src.Survey(m.now)
	late := m.now.Sub(a.at)
	if r.src.Path.Busy {
		return late < busyMax
	}
	// A muxer hands over only whole frames, so the first bytes of a message show only below it.
	return r.src.Path.Flowing && r.src.OnProbation() && late < source.PromiseTime
}

// lost reports whether the request or its answer may have been lost. A peer without DONT_HAVE
// says no by silence, so that does not count.
func (a *ask) lost() bool { return a.state == silent && !a.r.caps.BlocksOnly }

// doubt orders peers that could be asked: the doubtful, and those that were
// asked in vain, after the others.
func (w *want) doubt(r *remote) int {
	d := 0
	if r.doubtful() {
		d++
	}
	if a := w.ask(r); a != nil && a.failures > 0 {
		d++
	}
	return d
}

// overtake is called when w has arrived. It frees the window from the wants that were assigned to r long before w,
// which are probably lost. Their deadlines stay, since they may only be late.
func (r *remote) overtake(w *want) {
	if w.assignee != r {
		return
	}
	for _, o := range r.assigned {
		if w.assignedAt.Sub(o.assignedAt) < lateMin {
			return
		}
		r.src.Pending -= o.size
		o.size = 0
	}
}
