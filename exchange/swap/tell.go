package swap

import (
	"slices"

	"github.com/ipfs/go-cid"
)

// A peer keeps one wantlist for us, so the driver's entries go through the machine's outbox too.
// In separate messages a want could overtake its cancel.

func (m *Machine) tell(r *remote, e Tell) {
	for _, entry := range e.Entries {
		r.outbox.told = slices.DeleteFunc(r.outbox.told, func(o Entry) bool { return o.Cid == entry.Cid })
		if !entry.Cancel {
			m.late.add(m.now, entry.Cid)
		} else if a := m.kept(r, entry.Cid); a != nil {
			a.again = true // so that it is taken back with what the machine asks, sent or not
			continue
		}
		r.outbox.told = append(r.outbox.told, entry)
	}
	for _, c := range e.Haves {
		if len(r.outbox.haves) < answersMax {
			r.outbox.haves = append(r.outbox.haves, presence{cid: c, have: true})
		}
	}
	m.outboxes.Touch(&r.outbox.Outbox)
}

// kept returns the machine's own entry for the block on the peer's wantlist, or nil.
func (m *Machine) kept(r *remote, c cid.Cid) *ask {
	if w := m.wants[c]; w != nil {
		if a := w.ask(r); a != nil && a.keeps() {
			return a
		}
	}
	return nil
}

// keeps reports whether the peer has the entry on its list.
func (a *ask) keeps() bool {
	return a.state != provider && a.state != saidHave && !a.cancelled
}
