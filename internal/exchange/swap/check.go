package swap

import (
	"fmt"
	"slices"
)

// Invariants returns an error that names a broken invariant of the package comment, or nil. It is slow,
// and meant for tests.
func (m *Machine) Invariants() error {
	for _, w := range m.wants {
		if err := m.checkWant(w); err != nil {
			return fmt.Errorf("want %s: %w", w.cid, err)
		}
	}

	// The ledgers, inWantCount and the index m.inWants must all count the same wants.
	inWants := 0
	for _, r := range m.order {
		if err := m.checkRemote(r); err != nil {
			return fmt.Errorf("peer %s: %w", r.id, err)
		}
		if err := m.checkLedger(&r.ledger); err != nil {
			return fmt.Errorf("ledger of %s: %w", r.id, err)
		}
		inWants += len(r.ledger.wants)
	}
	if inWants != m.inWantCount {
		return fmt.Errorf("7: %d wants are kept, %d are accounted for", inWants, m.inWantCount)
	}
	for _, list := range m.inWants {
		inWants -= len(list)
	}
	switch {
	case inWants != 0:
		return fmt.Errorf("5: the index of what is owed is off by %d", inWants)
	case len(m.order) != len(m.peers):
		return fmt.Errorf("7: %d peers are in order, %d are known", len(m.order), len(m.peers))
	}
	return m.uploads.Check()
}

// checkWant checks a want against the peers and sessions that refer to it. Here and below, an error's number is that of
// the invariant in the package comment.
func (m *Machine) checkWant(w *want) error {
	assignees := 0
	for _, r := range m.order {
		if slices.Contains(r.assigned, w) {
			assignees++
		}
	}
	switch {
	case assignees > 1 || (w.state() == wantAssigned) != (assignees == 1):
		return fmt.Errorf("1: assigned to %d peers", assignees)
	case w.assignee != nil && !m.isConnected(w.assignee):
		return fmt.Errorf("1: assigned to a peer that is gone")
	case len(w.sessions) == 0:
		return fmt.Errorf("no session wants it")
	case w.search != nil && !w.search.timer.IsSet():
		return fmt.Errorf("2: the search has come to a halt")
	}

	if w.state() == wantReady && !slices.ContainsFunc(w.sessions, func(s *session) bool {
		return slices.Contains(s.ready, w) || slices.Contains(s.retry, w)
	}) {
		return fmt.Errorf("2: it is forgotten")
	}

	for _, a := range w.asks {
		if _, known := a.r.asked[w]; !known || !m.isConnected(a.r) {
			return fmt.Errorf("7: an ask of a peer that does not know it")
		}
		if a.promised && (a.state == silent || a.state == saidDont) {
			return fmt.Errorf("6: a broken promise still counts")
		}
	}
	return nil
}

func (m *Machine) checkRemote(r *remote) error {
	// Recount the peer's pending bytes and open requests from the wants, and compare them with its running totals.
	out, open := 0, 0
	for _, w := range r.assigned {
		out += w.size
		if a := w.ask(r); w.assignee != r || m.wants[w.cid] != w || a == nil || a.state != openBlock {
			return fmt.Errorf("1: it is to deliver what it is not asked for")
		}
	}
	for w := range r.asked {
		a := w.ask(r)
		if a == nil || m.wants[w.cid] != w {
			return fmt.Errorf("7: it is remembered for a want that is gone")
		}
		if a.state.open() {
			open++
		}
	}

	switch {
	case out != r.src.Pending:
		return fmt.Errorf("3: %d bytes are asked of it, %d are accounted for", out, r.src.Pending)
	case open != r.open || open > entriesMax+1:
		return fmt.Errorf("3: %d questions are open, %d are accounted for", open, r.open)
	case len(r.assigned) > 0 && !r.src.Timer.IsSet():
		return fmt.Errorf("2: it owes blocks and has no deadline")
	case r.outbox.isDue() && !r.outbox.IsSending() && !r.outbox.flushAt.IsSet():
		return fmt.Errorf("5: it has mail that nobody sends")
	case r.outbox.answers() > answersMax:
		return fmt.Errorf("7: %d answers are kept for it", r.outbox.answers())
	}
	return r.src.Check()
}

// checkLedger is the part of Invariants for the wants that one peer has sent us. An error begins with the number of the
// broken invariant in the package comment.
func (m *Machine) checkLedger(l *ledger) error {
	queued, missing := 0, 0
	for _, o := range l.wants {
		switch o.state {
		case inWaiting:
			if free := l.active() < activeWantsMax || l.missing.Len() > 0; free && !o.to.outbox.IsSending() && !o.to.outbox.isDue() {
				return fmt.Errorf("5: a want waits although there is room")
			}
		case inKept, inTold:
			missing++
		case inLooking:
			if !m.looking[o.to.id] {
				return fmt.Errorf("5: a want waits for a look that nobody takes")
			}
		case inQueued:
			if m.catalog.cids[o.number] != o.cid {
				return fmt.Errorf("5: a queued want has lost its number")
			}
			queued++
		}
	}

	switch {
	case queued != l.queue.Len():
		return fmt.Errorf("5: %d wants are queued, the scheduler knows of %d", queued, l.queue.Len())
	case len(l.wants) > wantsMax || l.active() > activeWantsMax || l.look.Len() > l.active()-queued-missing || l.missing.Len() != missing:
		return fmt.Errorf("7: more is kept for it than may be")
	}
	return nil
}
