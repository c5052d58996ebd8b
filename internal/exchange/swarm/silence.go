package swarm

import (
	"maps"
	"slices"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/source"
)

// This file keeps a silent peer from being asked twice. Its streams are reliable, so after an outage the answers still
// come. An ask whose time is up therefore lapses: others may be asked for the leaf, but this peer still owes it.
//
// Each stall sends a Ping. Once pongsMax of them were answered without data in between, the path works and the answers
// are lost, so the requests are repeated. After source.SilenceMax the peer is written off, and asked by CID too.

// pongsMax is two because the first Pong after an outage may overtake the data.
const pongsMax = 2

// suspicion holds the stalls of a peer since its last data.
type suspicion struct {
	since      time.Time // of the first; zero if there was none
	pongs      int
	writtenOff bool
}

// owes reports whether the peer has not answered a request for the leaf.
func (l *link) owes(i int) bool { return l.askFor(i) != nil || l.lapsed[i] }

// lapse is takeBack for an ask whose answer may still come.
func (m *Machine) lapse(l *link, a *ask) {
	if !l.r.bitswap && !slices.Contains(l.asking, a.leaf) {
		l.lapsed[a.leaf] = true
	}
	m.takeBack(l, a)
}

// revive expects the lapsed leaves again that no other peer has taken over.
func (m *Machine) revive(r *remote) {
	for _, l := range r.links {
		for _, i := range slices.Sorted(maps.Keys(l.lapsed)) {
			if l.d.fetch.need.has(i) && !l.d.fetch.busy.has(i) {
				m.ask(l, i)
			}
		}
	}
}

// suspect tests the path to a peer that has stalled.
func (m *Machine) suspect(r *remote) {
	s := &r.suspicion
	if s.since.IsZero() {
		s.since = m.now
	}
	s.writtenOff = m.now.Sub(s.since) >= source.SilenceMax
	if !r.bitswap && !r.probe.awaiting && s.pongs < pongsMax {
		r.probe.awaiting, r.probe.sentAt = true, time.Time{}
		m.send(r, frame.Ping{})
	}
}

// noteReachable handles the Pong of a suspected peer, and ends its backoff.
func (m *Machine) noteReachable(r *remote) {
	s := &r.suspicion
	r.src.Survey(m.now)
	if s.since.IsZero() || s.pongs == pongsMax || r.src.Path.Busy { // a frame is held up on another stream
		return
	}

	s.pongs++
	if s.pongs == pongsMax {
		for _, l := range r.links {
			if l.owesAnswer() {
				m.closeMine(l)
			}
			m.takeBackAll(l)
		}
	}
	r.src.BecomeActive(m.now)
	r.src.Expect(m.now)
	m.seekAll()
}

func (m *Machine) noteSender(l *link) { l.d.fetch.sender, l.d.fetch.sentAt = l.r.id, m.now }

// Covers reports whether the machine gets a block of a fetch from a peer, if that peer has it. A request by CID
// should then go only to others: it would bring a second copy, which cannot be resumed.
func (m *Machine) Covers(id uint64, p peer.ID, c cid.Cid) bool {
	d, r := m.fetches[id], m.peers[p]
	if d == nil {
		return false
	}
	f := d.fetch
	i, isLeaf := d.number[c]
	if d.state == dagKnown && (!isLeaf || !f.isDue(i)) {
		return false
	}

	switch {
	case r == nil: // its streams have broken, and it is about to rejoin
		return p == f.sender && m.now.Sub(f.sentAt) < source.OutageMax
	case r.bitswap, r.suspicion.writtenOff:
		return false
	case d.state == dagLoading:
		return true
	}

	l := r.linkTo(d)
	switch {
	case l == nil || l.mine.state == channelClosed:
		return l != nil && l.mine.outrun && m.now.Before(l.mine.reopenAt)
	case l.owesAnswer():
		return !l.seemsMute()
	case d.state != dagKnown:
		return false
	case l.mine.peer == peerUnheard && m.now.Sub(l.mine.activeAt) < r.src.IdleTimeout(): // its Have follows the nodes
		return true
	}
	return l.owes(i) || l.has.has(i)
}

// isDue reports whether a leaf is needed, and is or may be requested.
func (f *fetch) isDue(i int) bool {
	return f.need.has(i) && (f.busy.has(i) || f.hurried.has(i) || len(f.reads) < len(f.ids))
}

// seemsMute reports whether a peer has stalled without any sign that it answers at all. Nothing of it is under way, so a
// request by CID risks little. A peer that a restriction has chosen has given such a sign, as by proving a ticket.
func (l *link) seemsMute() bool {
	unheard := l.mine.state == channelOpening && l.r.id != l.d.fetch.sender
	return unheard && l.r.src.OnProbation() && !l.d.fetch.isRestricted()
}
