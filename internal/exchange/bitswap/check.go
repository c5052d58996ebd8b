package bitswap

import "fmt"

// Invariants returns an error that names a broken invariant of the package comment, or nil. It is slow,
// and meant for tests.
func (m *Machine) Invariants() error {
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
		return fmt.Errorf("4: %d wants are kept, %d are accounted for", inWants, m.inWantCount)
	}
	for _, list := range m.inWants {
		inWants -= len(list)
	}
	switch {
	case inWants != 0:
		return fmt.Errorf("3: the index of what is owed is off by %d", inWants)
	case len(m.order) != len(m.peers):
		return fmt.Errorf("4: %d peers are in order, %d are known", len(m.order), len(m.peers))
	}
	return nil
}

func (m *Machine) checkRemote(r *remote) error {
	open := 0
	for _, e := range r.wantlist.entries {
		if !e.isNeeded() && !e.isChanged {
			return fmt.Errorf("1: the entry for %s is never cancelled", e.cid)
		}
		open += min(e.unanswered, 1)
	}

	switch {
	case open != r.wantlist.open:
		return fmt.Errorf("4: %d entries are open, %d are accounted for", open, r.wantlist.open)
	case r.hasMail() && !r.outbox.IsSending() && !r.outbox.flushAt.IsSet():
		return fmt.Errorf("3: it has mail that nobody sends")
	case r.outbox.answers() > answersMax:
		return fmt.Errorf("4: %d answers are kept for it", r.outbox.answers())
	}
	return nil
}

// checkLedger is the part of Invariants for the wants that one peer has sent us. An error begins with the number of the
// broken invariant in the package comment.
func (m *Machine) checkLedger(l *ledger) error {
	queued, missing := 0, 0
	for _, o := range l.wants {
		switch o.state {
		case inWaiting:
			if free := l.active() < activeWantsMax || l.missing.Len() > 0; free && !o.to.outbox.IsSending() && !o.to.hasMail() {
				return fmt.Errorf("3: a want waits although there is room")
			}
		case inKept, inTold:
			missing++
		case inLooking:
			if !m.looking[o.to.id] {
				return fmt.Errorf("3: a want waits for a look that nobody takes")
			}
		case inQueued:
			if m.catalog.cids[o.number] != o.cid {
				return fmt.Errorf("3: a queued want has lost its number")
			}
			queued++
		}
	}

	switch {
	case queued != l.queue.Len():
		return fmt.Errorf("3: %d wants are queued, the scheduler knows of %d", queued, l.queue.Len())
	case len(l.wants) > wantsMax || l.active() > activeWantsMax || l.look.Len() > l.active()-queued-missing || l.missing.Len() != missing:
		return fmt.Errorf("4: more is kept for it than may be")
	}
	return nil
}
