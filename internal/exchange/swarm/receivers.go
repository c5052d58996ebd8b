package swarm

import (
	"maps"
	"slices"
	"strings"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/leafset"
	"github.com/p2pnode/p2pnode/internal/exchange/skeleton"
)

// receiversMax is how many peers' progress is remembered for a DAG. Beyond it, the oldest that have left are evicted.
const receiversMax = 128

// receiverState is the progress of a peer that fetches a DAG from us. It outlives the link.
type receiverState struct {
	id      peer.ID
	has     leafset.Set // announced by it; a leaf that was only written may still be in our socket
	hasLost bool        // it has not kept all of those, like a reader whose store is smaller than the DAG
}

// Receiver is the progress of a peer that fetches a DAG.
type Receiver struct {
	Peer   peer.ID
	Leaves int // that it has confirmed
	Of     int // leaves of the DAG
}

// Receivers lists the peers that fetch a DAG from us, or lately did.
func (m *Machine) Receivers(root cid.Cid) (list []Receiver) {
	d := m.dags[skeleton.Key{Root: root}]
	if d == nil {
		return nil
	}
	for _, t := range d.receivers {
		list = append(list, Receiver{t.id, t.has.Count(), len(d.leaves)})
	}
	return list
}

// Served returns the roots that have Receivers, in the order of their bytes.
func (m *Machine) Served() (roots []cid.Cid) {
	for key, d := range m.dags {
		if len(d.receivers) > 0 && key == (skeleton.Key{Root: key.Root}) {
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
		m.evictReceivers(d)
		l.receiver = &receiverState{id: l.r.id, has: leafset.New(len(d.leaves))}
		d.receivers = append(d.receivers, l.receiver)
	}
	l.receiver.has.AddAll(l.has)
}

// evictReceivers makes room for a receiver, among those that have no link.
func (m *Machine) evictReceivers(d *dag) {
	excess := len(d.receivers) + 1 - receiversMax
	d.receivers = slices.DeleteFunc(d.receivers, func(t *receiverState) bool {
		r := m.peers[t.id]
		isEvicted := excess > 0 && (r == nil || r.linkTo(d) == nil)
		if isEvicted {
			excess--
		}
		return isEvicted
	})
}

// noteReceived notes that the peer of a link has a leaf.
func (l *link) noteReceived(i int) {
	if l.receiver != nil {
		l.receiver.has.Add(i)
	}
}

// confirm is the last word of a download to a peer, which counts only the leaves that we acknowledge. A download may end
// before its last leaves are stored. A complete one names all that both sides have, since an acknowledgement may have
// been lost with an earlier connection. Neither names a leaf that the store has refused.
func (m *Machine) confirm(l *link) {
	d := l.d
	got := slices.Collect(maps.Keys(l.unstored))
	if l.mine.state == channelOpen && d.state == dagKnown && d.download.IsComplete() {
		for i, c := range d.leaves {
			if l.has.Has(i) && m.mayServe(l.r, c) {
				got = append(got, i)
			}
		}
	}
	got = slices.DeleteFunc(got, func(i int) bool { return d.dropped[i] && !d.have.Has(i) })
	m.acknowledge(l, rangesOf(got))
}

// Elsewhere returns how many leaves of a DAG its connected receivers have between them, and how
// many there are.
func (m *Machine) Elsewhere(root cid.Cid) (have, of int) {
	d := m.dags[skeleton.Key{Root: root}]
	if d == nil {
		return 0, 0
	}
	all := leafset.New(len(d.leaves))
	for _, t := range d.receivers {
		r := m.peers[t.id]
		if r == nil {
			continue
		}
		switch l := r.linkTo(d); {
		case l != nil:
			all.AddAll(l.has) // not t.has, which keeps leaves that the peer has lost since
		case !t.hasLost && t.has.Count() == len(d.leaves): // a peer that is done confirms nothing more
			all.AddAll(t.has)
		}
	}
	return all.Count(), len(d.leaves)
}
