package swarm

import (
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/partial"
	"github.com/p2pnode/p2pnode/internal/exchange/source"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// This file continues leaves that have partly arrived, and finds the liar among the senders of a corrupt one.

func (l *link) partKey(leaf int) partial.Key {
	return partial.Key{Fetch: l.d.fetch.seq, Leaf: leaf, Peer: l.r.id}
}

// awaitsPart reports whether a peer owes the leaf of a key.
func (m *Machine) awaitsPart(k partial.Key) bool {
	r := m.peers[k.Peer]
	return r != nil && find(r.links, func(l *link) bool { return l.owes(k.Leaf) && l.partKey(k.Leaf) == k }) != nil
}

// noteHead records the beginning of a frame, if the peer owes it.
func (m *Machine) noteHead(r *remote, e Receiving) {
	switch head := e.Head.(type) {
	case frame.Nodes:
		if l := r.byMine(head.Channel); l != nil && l.owesNodes() {
			l.mine.arriving = min(l.mine.arriving+e.Size, frame.SizeMax)
			m.noteSender(l)
		}
	case frame.Part:
		if l := r.byMine(head.Channel); l != nil && l.owes(head.Number) && l.d.fetch.need.has(head.Number) {
			m.parts.Extend(l.partKey(head.Number), head)
			m.noteSender(l)
		}
	}
}

// resumeOffset returns the offset from which to ask the peer for a leaf. A peer that may not have the leaf neither
// builds on the bytes of others nor they on its: the outcome would confirm its guess at a part.
func (m *Machine) resumeOffset(l *link, i int) int {
	if l.r.bitswap {
		return 0
	}
	mayHave := func(id peer.ID) bool { return m.o.MayServe == nil || m.o.MayServe(id, l.d.leaves[i]) }
	return m.parts.Resume(l.partKey(i), func(sender peer.ID) bool {
		mixes := !l.d.fetch.unmixed && mayHave(sender) && mayHave(l.r.id)
		return sender != l.r.id && !mixes
	})
}

// Base returns the bytes that a peer's Part continues. They are empty unless it was asked to resume the leaf.
func (m *Machine) Base(id peer.ID, channel uint32, leaf int) partial.Prefix {
	if r := m.peers[id]; r != nil {
		if l := r.byMine(channel); l != nil && l.owes(leaf) {
			return m.parts.Base(l.partKey(leaf))
		}
	}
	return partial.Prefix{}
}

// corrupt bans the sender of a wrong leaf. Of several senders, only the true leaf can show which has lied.
func (m *Machine) corrupt(r *remote, e Corrupt) {
	if !e.Joined.IsMixed() {
		m.ban(r.id)
		return
	}
	l := r.byMine(e.Channel)
	if l == nil || !l.owes(e.Number) {
		return
	}

	f := l.d.fetch
	f.unmixed = true
	f.disputed[e.Number] = e.Joined.Evidence()
	m.parts.Drop(func(k partial.Key) bool { return k == l.partKey(e.Number) })
	m.endWithoutLeaf(l, e.Number)
}

// settleDispute bans the peers that have sent wrong parts of a leaf which is now verified.
func (m *Machine) settleDispute(f *fetch, i int, leaf block.Block) {
	for _, id := range f.disputed[i].Liars(leaf.RawData()) {
		m.ban(id)
	}
	delete(f.disputed, i)
}

// ban ends everything with a peer that has sent wrong bytes. It need not be connected.
func (m *Machine) ban(id peer.ID) {
	m.do(Report{Peer: id, Fault: fault.ExchangeLeaf})
	m.do(Ban{Peer: id, For: source.BanTime})
	m.bannedAt = m.now
	m.parts.Drop(func(k partial.Key) bool { return k.Peer == id })
	m.peerDown(id)
}
