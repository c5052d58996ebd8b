package swarm

import (
	"errors"
	"fmt"
)

// Invariants returns an error if an invariant of the package is broken. It is slow, and meant for tests.
func (m *Machine) Invariants() error {
	for _, d := range m.dagOrder {
		if err := d.check(); err != nil {
			return fmt.Errorf("DAG %s: %w", d.key.Root, err)
		}
	}
	for _, r := range m.order {
		if len(r.outbox.frames) > 0 && !r.outbox.IsSending() {
			return fmt.Errorf("peer %s: its outbox is not being sent", r.id)
		}
	}
	return nil
}

func (d *dag) check() error {
	for _, l := range d.links {
		if err := l.check(); err != nil {
			return fmt.Errorf("peer %s: %w", l.r.id, err)
		}
	}
	if d.state != dagKnown {
		return nil
	}

	for i := range d.leaves {
		if peers := count(d.links, func(l *link) bool { return l.has.Has(i) }); peers != d.stock.Holders(i) {
			return fmt.Errorf("3: %d peers have leaf %d, %d are accounted for", peers, i, d.stock.Holders(i))
		}
	}
	return nil
}

func (l *link) check() error {
	known := l.d.state == dagKnown
	switch {
	case known != (l.has != nil), known && l.theirs.isPending(), !known && l.theirs.state == channelOpen:
		return fmt.Errorf("4: its channel is in state %d, the DAG in state %d", l.theirs.state, l.d.state)
	case l.queue.Len() > 0 && l.theirs.state != channelOpen:
		return fmt.Errorf("4: requests are queued on a channel in state %d", l.theirs.state)
	case l.mine.state != channelClosed && (l.d.download == nil || l.supplier == nil):
		return errors.New("4: our channel outlives the download")
	case l.d.download == nil && l.theirs.state == channelClosed:
		return errors.New("3: a link outlives its channels")
	}
	return nil
}
