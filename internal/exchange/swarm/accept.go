package swarm

import (
	"slices"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// loadsMax is how many DAGs are walked at a time on behalf of other peers.
const loadsMax = 4

// handleOpen accepts or refuses a peer's new channel. It returns false if the channel's number is in use.
func (m *Machine) handleOpen(r *remote, f frame.Open) bool {
	if r.byTheirs(f.Channel) != nil {
		return false
	}

	// A DAG that the peer may not see gets a masked key, whose Load always fails. The Open then takes the same path as
	// one for an absent DAG, so the answer does not reveal that the DAG is here.
	key := NewKey(f.Root, f.Stops)
	cause := m.forbiddenBlock(r, key)
	key.masked = cause.Defined()

	// Writes outlive their channels, so they need a limit of their own.
	peerBusy := r.channels() >= channelsMax || len(r.writes) >= 2*channelsMax
	storeBusy := m.dags[key] == nil && m.loads() >= loadsMax
	if peerBusy || storeBusy {
		m.send(r, frame.End{Channel: f.Channel, Reason: frame.EndBusy})
		return true
	}

	// A peer has one channel per DAG, so a new one replaces the old. forgetTheirs may remove the link with it.
	d := m.dag(key)
	l := m.link(r, d)
	if l.theirs.state != channelClosed {
		m.forgetTheirs(l)
		l = m.link(r, d)
	}
	l.theirs = inChannel{number: f.Channel, state: channelOpening, open: f, cause: cause, ending: make(map[int]bool)}
	m.forgetRefusal(l) // a peer that did not know the DAG now fetches it too

	// The answer needs the DAG's leaves. Without them, ask the store, unless our own fetch is still seeking the nodes.
	switch {
	case d.state == dagKnown:
		m.admit(l)
	case d.state == dagLoading: // the end of the Load answers
	case d.fetch == nil:
		m.becomeLoading(d, nil)
	default:
		m.becomeDeferred(l)
	}
	return true
}

// channels returns how many channels the peer has opened.
func (r *remote) channels() int {
	return count(r.links, func(l *link) bool { return l.theirs.state != channelClosed })
}

// becomeDeferred answers an Open with an empty Have: the real answer follows once the DAG is known.
func (m *Machine) becomeDeferred(l *link) {
	l.theirs.state = channelDeferred
	m.send(l.r, frame.Have{Channel: l.theirs.number})
}

// loads returns how many DAGs are being loaded.
func (m *Machine) loads() (n int) {
	for _, d := range m.dags {
		if d.state == dagLoading {
			n++
		}
	}
	return n
}

// admit answers an Open now that the leaves are known.
func (m *Machine) admit(l *link) {
	d, f := l.d, l.theirs.open
	if l.countsOtherLeaves() {
		m.endTheirs(l, frame.EndWrong)
		return
	}
	l.theirs.state = channelOpen
	m.trackReceiver(l)
	m.updateHidden(l)
	if f.Nodes {
		m.serveNodes(l)
	}
	list := l.shown().ranges()
	if len(list) == 0 {
		m.send(l.r, frame.Have{Channel: f.Channel})
	}
	for part := range slices.Chunk(list, frame.RangesMax) {
		m.send(l.r, frame.Have{Channel: f.Channel, Ranges: part})
	}
	m.announceTails(l)
	m.touch(d)
	m.uploads.Review()
	if early := l.theirs.early; early != nil && !m.handleRequest(l, early, 0) {
		m.do(Report{Peer: l.r.id, Fault: fault.ExchangeFrame})
	}
	if l.mine.state == channelClosed && d.fetch != nil && d.fetch.left > 0 && m.mayOpen(l.r, d) {
		m.openMine(l, false)
	}
	m.seekLeaves(d) // now that it is shared, bitswap peers qualify
}

// endTheirs closes the peer's channel and tells it why.
func (m *Machine) endTheirs(l *link, reason frame.EndReason) {
	if l.theirs.state != channelClosed {
		m.send(l.r, frame.End{Channel: l.theirs.number, Reason: reason})
		m.forgetTheirs(l)
	}
}

// forgetTheirs forgets the peer's channel.
func (m *Machine) forgetTheirs(l *link) {
	m.uploads.Clear(l.queue)
	l.theirs = inChannel{}
	if l.mine.state == channelClosed {
		m.unlink(l)
	}
}
