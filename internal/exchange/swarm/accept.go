package swarm

import (
	"slices"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/skeleton"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// channelsMax is how many channels a peer may have open. Further ones are refused as busy, and it asks again.
const channelsMax = 256

// handleOpen accepts or refuses a peer's new channel. It returns false if the channel's number is in use.
func (m *Machine) handleOpen(r *remote, f frame.Open) bool {
	if r.byTheirs(f.Channel) != nil {
		return false
	}

	// A DAG that the peer may not see gets a masked key, whose Load always fails. The Open then takes the same path as
	// one for an absent DAG, so the answer does not reveal that the DAG is here.
	key := skeleton.NewKey(f.Root, f.Stops)
	cause := m.forbiddenBlock(r, key)
	key = key.Masked(cause.Defined())

	// Writes outlive their channels, so they need a limit of their own.
	peerBusy := r.channels() >= channelsMax || len(r.writes) >= 2*channelsMax
	if peerBusy || (m.dags[key] == nil && !m.makeRoom()) {
		m.send(r, frame.End{Channel: f.Channel, Reason: frame.EndBusy})
		return true
	}

	// A peer has one channel per DAG, so a new one replaces the old. forgetTheirs may remove the link with it.
	if old := r.linkTo(m.dags[key]); old != nil && old.theirs.state != channelClosed {
		m.forgetTheirs(old)
	}
	d := m.dag(key)
	l := m.link(r, d)
	l.theirs = inChannel{number: f.Channel, state: channelOpening, open: f, cause: cause, ending: make(map[int]bool)}
	if l.mine.refused != 0 { // a peer that did not know the DAG now fetches it too
		l.supplier.Invited()
	}

	// The answer needs the DAG's leaves. Without them, ask the store, unless our own download is still seeking the nodes.
	switch {
	case d.state == dagKnown:
		m.admit(l)
	case d.state == dagLoading: // the end of the Load answers
	case d.download == nil:
		d.state = dagWaiting
		m.startLoads()
	default:
		m.becomeDeferred(l)
		d.reportLack()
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

// admit answers an Open now that the leaves are known.
func (m *Machine) admit(l *link) {
	f := l.theirs.open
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
	list := rangesOfSet(l.shown())
	if len(list) == 0 {
		m.send(l.r, frame.Have{Channel: f.Channel})
	}
	for part := range slices.Chunk(list, frame.RangesMax) {
		m.send(l.r, frame.Have{Channel: f.Channel, Ranges: part})
	}
	m.announceTails(l)
	l.reportLeecher()
	m.uploads.Review()
	if early := l.theirs.early; early != nil && !m.handleRequest(l, early, 0) {
		m.report(l.r, fault.ExchangeFrame)
	}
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
	if l.supplier != nil {
		l.supplier.Leeches(false)
	}
	if l.mine.state != channelClosed || l.mine.refused != 0 {
		return
	}

	m.unlink(l)
	if l.d.state == dagWaiting && len(l.d.links) == 0 && m.dags[l.d.key] == l.d {
		m.forget(l.d)
	}
}
