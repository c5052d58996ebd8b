package swap

import (
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/exchange/internal/source"
)

// probeWants is how many wants probe a peer after its backoff. One alone might be lost although
// the peer is fine.
const probeWants = 3

// policy returns the timeouts for a peer. The longest backoff is well below silenceMax, so a peer
// that comes back is noticed before its wants fail.
func policy() source.Policy {
	return source.Policy{PatienceMin: time.Second, PatienceTrips: 4, BackoffMin: time.Second, BackoffMax: 8 * time.Second}
}

// watch sets the peer's timer.
func (m *Machine) watch(r *remote) {
	r.src.Watch(&m.alarms, m.now, len(r.assigned) > 0, func() time.Duration {
		left := r.src.Patience() - m.now.Sub(r.src.ProgressAt())
		if m.mayCome(r) {
			return left
		}
		return min(left, r.deadline(r.assigned[0]).Sub(m.now))
	})
}

// checkDeadlines runs when a deadline of the peer may be over, or its backoff.
func (m *Machine) checkDeadlines(r *remote) {
	if r.src.IsStalled() {
		m.tryAgain(r)
		return
	}
	if len(r.assigned) == 0 {
		return
	}
	if !m.now.Before(r.src.ProgressAt().Add(r.src.Patience())) {
		m.becomeStalled(r)
		return
	}
	for _, w := range slices.Clone(r.assigned) {
		if w.holder == r && !m.mayCome(r) && !m.now.Before(r.deadline(w)) {
			m.giveUp(w, r) // it sends other things, but not this
		}
	}
	m.watch(r)
}

// mayCome reports whether an overdue block may be the one that is arriving now, held up by our
// own download limit.
func (m *Machine) mayCome(r *remote) bool {
	return r.src.Partial > 0 && !r.src.Near && m.o.Appetite.Limited()
}

// giveUp takes an overdue want back. The peer may still deliver it, so it is
// told to forget it only when somebody else has.
func (m *Machine) giveUp(w *want, r *remote) {
	if m.takeBack(w, r) {
		m.breach(r)
	}
}

// takeBack takes a want back without a penalty, and reports whether a promise was broken.
func (m *Machine) takeBack(w *want, r *remote) (broken bool) {
	a := w.ask(r)
	broken = a != nil && a.promised
	w.note(r, m.now, silent)
	w.ask(r).failures++
	m.release(w, r)
	m.requeue(w)
	return broken
}

// breach charges a peer for a promise that it broke.
func (m *Machine) breach(r *remote) {
	r.record.credit--
	m.do(Report{Peer: r.id, Fault: FaultPromise})
}

// becomeStalled takes back all wants from a silent peer and starts its backoff.
func (m *Machine) becomeStalled(r *remote) {
	r.src.BecomeStalled(m.now, m.rng)
	m.watch(r)
	if len(r.assigned) > 0 {
		m.do(Report{Peer: r.id, Fault: FaultStall})
	}
	broken := false
	for _, w := range slices.Clone(r.assigned) {
		broken = m.takeBack(w, r) || broken
	}
	if broken { // once: it may only have many to serve, and its turn not come yet
		m.breach(r)
	}
}

// tryAgain ends the backoff of a stalled peer with a probe: a few wants that
// nobody else has taken, each time others.
func (m *Machine) tryAgain(r *remote) {
	r.src.BecomeActive(m.now)
	if !r.outbox.greeted { // a message could not be sent
		r.outbox.unsure = true
		m.outboxes.Touch(&r.outbox.Outbox)
	}
	probe := slices.DeleteFunc(r.askedInOrder(), func(w *want) bool {
		a := w.ask(r)
		return w.holder != nil || a.state != silent && a.state != saidHave && a.state != provider
	})
	slices.SortStableFunc(probe, func(a, b *want) int { return a.ask(r).failures - b.ask(r).failures })
	for _, w := range probe[:min(len(probe), probeWants)] {
		m.becomeAssigned(w, r)
	}
	if len(probe) > 0 {
		return
	}
	for _, s := range r.memberOf {
		m.touch(s)
	}
}
