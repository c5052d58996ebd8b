package upload

import "fmt"

// Check returns an error if an invariant of the package is broken. It is slow, and meant for tests.
func (s *Scheduler) Check() error {
	writing, stuck := 0, 0
	for _, p := range s.peers {
		if err := p.check(); err != nil {
			return err
		}
		for _, r := range p.replies {
			if !r.isConsistent() {
				return fmt.Errorf("upload 1: reply in state %d: write ended %t, timeout set %t, %d leaves unacknowledged",
					r.state, r.writeEnded, r.timeout.IsSet(), len(r.unacked))
			}
			if !r.writeEnded {
				writing, stuck = writing+r.size, stuck+r.stuck
			}
		}
	}
	if writing != s.writing || stuck != s.stuck {
		return fmt.Errorf("upload 2: %d bytes are unwritten and %d stuck, %d and %d are accounted for", writing, stuck, s.writing, s.stuck)
	}
	return nil
}

func (p *Peer) check() error {
	queued := int64(0)
	for _, q := range p.queues {
		if len(q.leaves) != len(q.set) {
			return fmt.Errorf("upload 2: %d leaves are queued, %d are accounted for", len(q.leaves), len(q.set))
		}
		for _, leaf := range q.leaves {
			queued += int64(q.stock.Size(leaf))
		}
	}
	if queued != p.queued {
		return fmt.Errorf("upload 2: %d bytes are queued, %d are accounted for", queued, p.queued)
	}
	return nil
}

// isConsistent reports whether a reply that is still tracked matches its state.
func (r *Reply) isConsistent() bool {
	switch r.state {
	case Writing:
		return r.timeout.IsSet() && !r.writeEnded
	case Written:
		return r.timeout.IsSet() && r.writeEnded && len(r.unacked) > 0
	case Arrived:
		return !r.writeEnded && len(r.unacked) == 0
	}
	return !r.timeout.IsSet()
}
