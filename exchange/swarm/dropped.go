package swarm

import (
	"github.com/ipfs/go-cid"
)

// Dropped is the Event of blocks that were delivered, and that the store has refused.
type Dropped struct{ Cids []cid.Cid }

// apply acknowledges the leaves to the peers that have them, without offering them to anybody: a
// sender counts a reply against its uplink until it is acknowledged.
func (e Dropped) apply(m *Machine) {
	for _, d := range m.inOrder() {
		if d.state != dagKnown {
			continue
		}
		for _, l := range d.links {
			var got []int
			for _, c := range e.Cids {
				if i, ok := d.number[c]; ok && l.has.has(i) {
					got = append(got, i)
				}
			}
			m.acknowledge(l, rangesOf(got))
		}
	}
}
