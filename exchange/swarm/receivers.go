package swarm

import (
	"slices"
	"strings"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
)

// takersMax is how many peers' progress is remembered for a DAG. The oldest make room.
const takersMax = 128

// taker is the progress of a peer that fetches a DAG from us. It outlives the link.
type taker struct {
	id  peer.ID
	has leaves // as it says, or as they were sent
}

// Receiver is the progress of a peer that fetches a DAG.
type Receiver struct {
	Peer   peer.ID
	Leaves int // that it has
	Of     int // leaves of the DAG
}

// Receivers lists the peers that fetch a DAG from us, or lately did.
func (m *Machine) Receivers(root cid.Cid) (list []Receiver) {
	d := m.dags[Key{Root: root}]
	if d == nil {
		return nil
	}
	for _, t := range d.takers {
		list = append(list, Receiver{t.id, t.has.count(), len(d.leaves)})
	}
	return list
}

// Served returns the roots that have Receivers, in the order of their bytes.
func (m *Machine) Served() (roots []cid.Cid) {
	for key, d := range m.dags {
		if len(d.takers) > 0 && key == (Key{Root: key.Root}) {
			roots = append(roots, key.Root)
		}
	}
	slices.SortFunc(roots, func(a, b cid.Cid) int { return strings.Compare(a.KeyString(), b.KeyString()) })
	return roots
}

// takes notes that the peer of a link fetches the DAG, of which the leaves are known.
func (m *Machine) takes(l *link) {
	d := l.d
	if l.taker = find(d.takers, func(t *taker) bool { return t.id == l.r.id }); l.taker == nil {
		if len(d.takers) == takersMax {
			d.takers = slices.Delete(d.takers, 0, 1)
		}
		l.taker = &taker{id: l.r.id, has: newLeaves(len(d.leaves))}
		d.takers = append(d.takers, l.taker)
	}
	l.taker.has.addAll(l.has)
}

// took notes that the peer of a link has a leaf.
func (l *link) took(i int) {
	if l.taker != nil {
		l.taker.has.add(i)
	}
}

// Elsewhere returns how many leaves of a DAG its connected receivers have between them, and how
// many there are.
func (m *Machine) Elsewhere(root cid.Cid) (have, of int) {
	d := m.dags[Key{Root: root}]
	if d == nil {
		return 0, 0
	}
	all := newLeaves(len(d.leaves))
	for _, t := range d.takers {
		r := m.peers[t.id]
		if r == nil {
			continue
		}
		switch l := r.about(d); {
		case l != nil:
			all.addAll(l.has) // what was only sent is lost if this side leaves now
		case t.has.count() == len(d.leaves): // a peer that is done confirms nothing more
			all.addAll(t.has)
		}
	}
	return all.count(), len(d.leaves)
}
