package swarm

import (
	"maps"
	"slices"
	"strings"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
)

// receiversMax is how many peers' progress is remembered for a DAG. The oldest are evicted.
const receiversMax = 128

// receiverState is the progress of a peer that fetches a DAG from us. It outlives the link.
type receiverState struct {
	id  peer.ID
	has leaves // announced by it; a leaf that was only written may still be in our socket
}

// Receiver is the progress of a peer that fetches a DAG.
type Receiver struct {
	Peer   peer.ID
	Leaves int // that it has confirmed
	Of     int // leaves of the DAG
}

// Receivers lists the peers that fetch a DAG from us, or lately did.
func (m *Machine) Receivers(root cid.Cid) (list []Receiver) {
	d := m.dags[Key{Root: root}]
	if d == nil {
		return nil
	}
	for _, t := range d.receivers {
		list = append(list, Receiver{t.id, t.has.count(), len(d.leaves)})
	}
	return list
}

// Served returns the roots that have Receivers, in the order of their bytes.
func (m *Machine) Served() (roots []cid.Cid) {
	for key, d := range m.dags {
		if len(d.receivers) > 0 && key == (Key{Root: key.Root}) {
			roots = append(roots, key.Root)
		}
	}
	slices.SortFunc(roots, func(a, b cid.Cid) int { return strings.Compare(a.KeyString(), b.KeyString()) })
	return roots
}

// trackReceiver starts or resumes tracking the progress of a link's peer. The DAG's leaves must be known.
func (m *Machine) trackReceiver(l *link) {
	d := l.d
	l.receiver = find(d.receivers, func(t *receiverState) bool { return t.id == l.r.id })
	if l.receiver == nil {
		if len(d.receivers) == receiversMax {
			d.receivers = slices.Delete(d.receivers, 0, 1)
		}
		l.receiver = &receiverState{id: l.r.id, has: newLeaves(len(d.leaves))}
		d.receivers = append(d.receivers, l.receiver)
	}
	l.receiver.has.addAll(l.has)
}

// noteReceived notes that the peer of a link has a leaf.
func (l *link) noteReceived(i int) {
	if l.receiver != nil {
		l.receiver.has.add(i)
	}
}

// confirm is the last word of a fetch to a peer, which counts only the leaves that we acknowledge. A fetch may end
// before its last leaves are stored. A complete one names all that both sides have, since an acknowledgement may have
// been lost with an earlier connection. Neither names a leaf that the store has refused.
func (m *Machine) confirm(l *link) {
	d := l.d
	got := slices.Collect(maps.Keys(l.unstored))
	if l.mine.state == channelOpen && d.state == dagKnown && d.fetch.left == 0 {
		for i, c := range d.leaves {
			if l.has.has(i) && m.mayServe(l.r, c) {
				got = append(got, i)
			}
		}
	}
	got = slices.DeleteFunc(got, func(i int) bool { return d.fetch.dropped[i] && !d.have.has(i) })
	m.acknowledge(l, rangesOf(got))
}

// Elsewhere returns how many leaves of a DAG its connected receivers have between them, and how
// many there are.
func (m *Machine) Elsewhere(root cid.Cid) (have, of int) {
	d := m.dags[Key{Root: root}]
	if d == nil {
		return 0, 0
	}
	all := newLeaves(len(d.leaves))
	for _, t := range d.receivers {
		r := m.peers[t.id]
		if r == nil {
			continue
		}
		switch l := r.linkTo(d); {
		case l != nil:
			all.addAll(l.has) // not t.has, which keeps leaves that the peer has lost since
		case t.has.count() == len(d.leaves): // a peer that is done confirms nothing more
			all.addAll(t.has)
		}
	}
	return all.count(), len(d.leaves)
}
