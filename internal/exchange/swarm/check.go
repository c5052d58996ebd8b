package swarm

import (
	"errors"
	"fmt"
)

// Invariants returns an error if an invariant of the package is broken. It is slow, and meant
// for tests.
func (m *Machine) Invariants() error {
	tails := 0
	for _, d := range m.dags {
		if d.fetch != nil {
			tails += len(d.fetch.tails)
		}
		if err := m.checkDAG(d); err != nil {
			return fmt.Errorf("DAG %s: %w", d.key.Root, err)
		}
	}
	if tails != m.tails || tails > tailsMax {
		return fmt.Errorf("6: there are %d tails, %d are accounted for", tails, m.tails)
	}

	for _, r := range m.order {
		if err := r.check(); err != nil {
			return fmt.Errorf("peer %s: %w", r.id, err)
		}
	}
	return m.uploads.Check()
}

// check is the part of Invariants for one peer. An error begins with the number of the broken invariant.
func (r *remote) check() error {
	asked, pending := 0, 0
	for _, l := range r.links {
		if err := l.check(); err != nil {
			return err
		}
		for _, a := range l.asks {
			if err := a.Check(); err != nil {
				return err
			}
			asked, pending = asked+1, pending+a.Size
		}
	}
	switch {
	case asked != r.asked || pending != r.src.Pending:
		return fmt.Errorf("3: it owes %d leaves of %d bytes, %d of %d are accounted for", asked, pending, r.asked, r.src.Pending)
	case r.owes() && !r.src.Timer.IsSet():
		return errors.New("2: it owes something and has no deadline")
	case len(r.outbox.frames) > 0 && !r.outbox.IsSending():
		return errors.New("5: its outbox is not being sent")
	}
	return r.src.Check()
}

// check is the part of Invariants for one peer and one DAG: the channels in both directions, and our requests.
func (l *link) check() error {
	known := l.d.state == dagKnown
	switch {
	case known != (l.has != nil), known && l.theirs.isPending(), !known && l.theirs.state == channelOpen:
		return fmt.Errorf("7: its channel is in state %d, the DAG in state %d", l.theirs.state, l.d.state)
	case len(l.byLeaf) != len(l.asks) || l.cancels != count(l.asks, (*ask).IsCancelled):
		return fmt.Errorf("3: it has %d asks, %d by leaf, and counts %d cancels", len(l.asks), len(l.byLeaf), l.cancels)
	case l.queue.Len() > 0 && l.theirs.state != channelOpen:
		return fmt.Errorf("7: requests are queued on a channel in state %d", l.theirs.state)
	case l.mine.state == channelClosed && l.mine.nodes != nodesUnasked:
		return errors.New("7: nodes are expected on a closed channel")
	case l.mine.state != channelClosed && l.d.fetch == nil:
		return errors.New("7: our channel outlives the fetch")
	case l.mine.state != channelClosed && !l.d.fetch.permits(l.r.id):
		return errors.New("8: our channel outlives the permission")
	case l.mine.state == channelClosed && len(l.asks) > 0:
		return errors.New("7: leaves are expected on a closed channel")
	case l.mine.state == channelOpening && l.mine.peer != peerUnheard:
		return errors.New("7: an answered channel is not open")
	}
	return nil
}

func (m *Machine) checkDAG(d *dag) error {
	if f := d.fetch; f != nil {
		knownDiffers := (f.verdict == verdictKnown) != (d.state == dagKnown)
		reloadsNothing := f.verdict == verdictReloading && d.state != dagLoading
		if knownDiffers || reloadsNothing {
			return fmt.Errorf("7: verdict %d in state %d", f.verdict, d.state)
		}
	}
	if d.state != dagKnown {
		return nil
	}

	// Recount each leaf's holders and requests from the links. A needed leaf is busy exactly if it is requested.
	for i := range d.leaves {
		asked, peers := 0, 0
		for _, l := range d.links {
			if a := l.askFor(i); a != nil {
				asked++
			}
			if l.has.has(i) {
				peers++
			}
		}
		switch f := d.fetch; {
		case peers != d.stock.Holders(i):
			return fmt.Errorf("%d peers have leaf %d, %d are accounted for", peers, i, d.stock.Holders(i))
		case f != nil && f.need.has(i) && f.busy.has(i) && asked == 0:
			return fmt.Errorf("1: leaf %d is asked of nobody", i)
		case f != nil && f.need.has(i) && !f.busy.has(i) && asked > 0:
			return fmt.Errorf("1: leaf %d is asked for, and free", i)
		}
	}
	return nil
}
