package swarm

import "github.com/p2pnode/p2pnode/exchange/frame"

// loadsMax is how many DAGs are walked at a time on behalf of other peers.
const loadsMax = 4

// opened takes an Open.
func (m *Machine) opened(r *remote, f frame.Open) bool {
	if r.byTheirs(f.Channel) != nil {
		return false
	}
	refuse := func(reason frame.EndReason) bool {
		m.send(r, frame.End{Channel: f.Channel, Reason: reason})
		return true
	}
	if r.channels() >= channelsMax {
		return refuse(frame.EndBusy)
	}
	if m.dags[f.Root] == nil && m.loads() >= loadsMax {
		return refuse(frame.EndBusy)
	}
	known := m.dags[f.Root] != nil
	d := m.dag(f.Root)
	l := m.link(r, d)
	if l.theirs.state != channelNone {
		m.closed(l)
		l = m.link(r, d)
	}
	l.open, l.theirs, l.waits = f, channel{f.Channel, channelWaits}, false
	switch {
	case d.state == dagKnown:
		m.admit(l)
	case d.state == dagLoading:
	case !known || d.fetch == nil:
		m.load(d, nil)
	default: // what there is comes when the leaves are known
		l.waits = true
		m.send(r, frame.Have{Channel: f.Channel})
	}
	return true
}

// channels is how many the peer has opened.
func (r *remote) channels() (n int) {
	for _, l := range r.links {
		if l.theirs.state != channelNone {
			n++
		}
	}
	return n
}

// loads is how many DAGs are being walked.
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
	d, f := l.d, l.open
	if !f.Nodes && f.Leaves != 0 && f.Leaves != len(d.leaves) {
		m.end(l, frame.EndWrong)
		return
	}
	l.theirs.state = channelOpen
	m.takes(l)
	if f.Nodes {
		m.serveNodes(l)
	}
	list := d.have.ranges(len(d.leaves), len(d.leaves))
	m.send(l.r, frame.Have{Channel: f.Channel, Ranges: list[:min(len(list), frame.RangesMax)]})
	for len(list) > frame.RangesMax {
		list = list[frame.RangesMax:]
		m.send(l.r, frame.Have{Channel: f.Channel, Ranges: list[:min(len(list), frame.RangesMax)]})
	}
	m.uploads.Rotate()
	if l.mine.state == channelNone && d.fetch != nil && d.fetch.left > 0 && m.mayOpen(l.r, d) {
		m.open(l, false)
	}
	m.seekLeaves(d) // guests too, now that it is shared
}

// end ends a channel that the peer has opened.
func (m *Machine) end(l *link, reason frame.EndReason) {
	if l.theirs.state != channelNone {
		m.send(l.r, frame.End{Channel: l.theirs.number, Reason: reason})
		m.closed(l)
	}
}

// closed ends a channel that the peer has opened, and has closed.
func (m *Machine) closed(l *link) {
	m.uploads.Clear(l.queue)
	l.theirs = channel{}
	if l.mine.state == channelNone {
		m.unlink(l)
	}
}
