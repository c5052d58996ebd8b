package swarm

import (
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/partial"
)

// receiving reports the bytes of an unfinished frame.
func (m *Machine) receiving(r *remote, e Receiving) {
	switch head := e.Head.(type) {
	case frame.Nodes:
		if l := r.byMine(head.Channel); l != nil {
			l.supplier.ReceivingNodes(e.Size)
		}
	case frame.Part:
		if l := r.byMine(head.Channel); l != nil {
			l.supplier.Begins(head)
		}
	}
	r.source.Receiving(e.Size, e.Left)
}

// leaf reports a leaf that a peer has sent. If the download does not lack it, its bytes count as duplicates.
func (m *Machine) leaf(r *remote, e Leaf) {
	l, size := r.byMine(e.Channel), e.Block.Size()-e.Offset
	r.traffic.in += int64(size)
	if l == nil || e.Number >= len(l.d.leaves) || l.d.state == dagAsked {
		m.countDuplicate(r, size)
		return
	}

	l.mine.state = channelOpen // the answer to an early Request may overtake the Have
	r.up.Earn(m.Now)
	if l.d.state == dagKnown {
		l.addLeaf(e.Number)
	} else {
		l.d.load.pushed = append(l.d.load.pushed, e.Number)
	}

	if l.supplier.Deliver(fetch.Arrival{Leaf: e.Number, Block: e.Block, Offset: e.Offset, Mixed: e.Mixed}) {
		m.countLeaf(l, e.Number, e.Block.Size())
	} else {
		m.countDuplicate(r, size)
	}
}

// surplus ends the request that a useless Part has answered.
func (m *Machine) surplus(r *remote, e Surplus) {
	r.traffic.in += int64(e.Size)
	m.countDuplicate(r, e.Size)
	if l := r.byMine(e.Channel); l != nil {
		l.supplier.EndsWithoutLeaf(e.Number)
	}
}

// corrupt reports a wrong leaf.
func (m *Machine) corrupt(r *remote, e Corrupt) {
	if !e.Joined.IsMixed() {
		m.o.Downloads.BanForger(r.id)
	} else if l := r.byMine(e.Channel); l != nil {
		l.supplier.Dispute(e.Number, e.Joined)
	}
}

// Base returns the bytes that a peer's Part continues. They are empty unless it was asked to resume the leaf.
func (m *Machine) Base(id peer.ID, channel uint32, leaf int) partial.Prefix {
	if r := m.peers[id]; r != nil {
		if l := r.byMine(channel); l != nil {
			return l.supplier.Beginning(leaf)
		}
	}
	return partial.Prefix{}
}

// countLeaf counts a leaf that the peer has completed.
func (m *Machine) countLeaf(l *link, leaf, size int) {
	l.unstored[leaf] = true
	m.stats.LeavesIn++
	m.stats.BytesIn += int64(size)
}

func (m *Machine) countDuplicate(r *remote, size int) {
	m.stats.DupLeaves++
	m.countDuplicateBytes(r, size)
}

func (m *Machine) countDuplicateBytes(r *remote, size int) {
	r.traffic.duplicate += int64(size)
	m.stats.DupBytes += int64(size)
}
