package fetch

import (
	"errors"
	"fmt"
	"slices"
)

// Invariants returns an error if an invariant of the package is broken. The error begins with its number. It is slow,
// and meant for tests.
func (s *Scheduler) Invariants() error {
	for _, src := range s.sources {
		if err := src.check(); err != nil {
			return fmt.Errorf("source %q: %w", string(src.id), err)
		}
	}
	for _, w := range s.wants {
		if err := w.check(); err != nil {
			return fmt.Errorf("want %s: %w", w.cid, err)
		}
	}

	sessions, tails := 0, 0
	for _, d := range s.downloads {
		if err := d.check(); err != nil {
			return fmt.Errorf("download %d: %w", d.seq, err)
		}
		sessions += len(d.sessions)
		if d.dag != nil {
			tails += len(d.dag.parts.tails)
		}
	}
	if sessions != len(s.sessions) || tails != s.tails || tails > TailsMax {
		return fmt.Errorf("7: the downloads have %d of %d sessions, and %d of %d tails", sessions, len(s.sessions), tails, s.tails)
	}
	return nil
}

func (src *Source) check() error {
	var requests, swarmRequests, pending int
	for _, u := range src.suppliers {
		if err := u.check(); err != nil {
			return err
		}
		requests, pending = requests+len(u.requests), pending+u.pending
		swarmRequests += count(u.requests, func(r *Request) bool { return r.viaSwarm })
	}

	inquiries := 0
	for w := range src.hinted {
		if w.ended || w.hintOf(src) == nil {
			return errors.New("7: it is remembered for a want that has ended")
		}
		if w.hintOf(src).state == inquired {
			inquiries++
		}
	}

	switch {
	case requests != src.requests || swarmRequests != src.swarmRequests || pending != src.pending || inquiries != src.inquiries:
		return fmt.Errorf("3: it owes %d blocks of %d bytes, and %d of %d are accounted for", requests, pending, src.requests, src.pending)
	case (src.owes() || src.isStalled()) && !src.timer.IsSet():
		return errors.New("2: it owes something and has no deadline")
	}
	return nil
}

func (u *Supplier) check() error {
	pending, onChannel := 0, 0
	for _, r := range u.requests {
		pending += r.size
		if r.Leaf != ByCID {
			onChannel++
		}
		if r.from != u || !slices.Contains(r.want.requests, r) || (r.want.ended && !r.isCancelled()) {
			return errors.New("7: it is asked for what nobody wants")
		}
	}

	switch {
	case pending != u.pending || onChannel != len(u.byLeaf):
		return fmt.Errorf("3: a supplier owes %d bytes, and %d are accounted for", pending, u.pending)
	case len(u.download.sessions) == 0 || !slices.Contains(u.download.suppliers, u):
		return errors.New("7: it supplies a download that has ended")
	case u.isClosed() && (onChannel > 0 || u.channel.carrier != nil):
		return errors.New("7: leaves are expected on a closed channel")
	case !u.isClosed() && !u.download.Permits(u.source):
		return errors.New("6: a channel outlives its permission")
	}
	return nil
}

func (w *want) check() error {
	for _, r := range w.requests {
		if w.requestAt(r.source()) != r {
			return errors.New("1: a source is asked twice")
		}
	}
	for _, h := range w.hints {
		r := w.requestAt(h.source)
		if (h.state == requested) != (r != nil && r.Leaf == ByCID) {
			return fmt.Errorf("1: a hint in state %d disagrees with the requests", h.state)
		}
	}
	for _, n := range w.needs {
		switch {
		case n.leaf != ByCID && n.download.dag.taken.Has(n.leaf) == w.isFree():
			return fmt.Errorf("4: leaf %d is misjudged as free or taken", n.leaf)
		case (n.place != nil) != (n.byCID && w.isFree()):
			return errors.New("5: it is forgotten")
		}
	}

	switch {
	case len(w.requests) == 0 && len(w.waiters()) == 0:
		return errors.New("7: nobody wants it")
	case w.search != nil && !w.search.timer.IsSet():
		return errors.New("5: the search has come to a halt")
	}
	return nil
}

func (d *Download) check() error {
	searching := 0
	for n := range d.needs {
		if n.want.ended || n.want.needIn(d) != n {
			return errors.New("7: it needs a want that has ended")
		}
		if n.searches {
			searching++
		}
	}
	if searching != d.hunt.searching {
		return fmt.Errorf("5: %d wants search, and %d are accounted for", searching, d.hunt.searching)
	}
	if !d.isKnown() {
		return nil
	}

	g := d.dag
	for leaf, c := range g.leaves {
		if holders := count(d.suppliers, func(u *Supplier) bool { return u.has.Has(leaf) }); holders != int(g.holders[leaf]) {
			return fmt.Errorf("3: %d suppliers have leaf %d, and %d are accounted for", holders, leaf, g.holders[leaf])
		}
		if g.taken.Has(leaf) && d.s.needOf(d, c) == nil {
			return fmt.Errorf("4: leaf %d is asked of nobody", leaf)
		}
	}
	return nil
}
