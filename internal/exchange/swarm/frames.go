package swarm

import (
	"slices"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/exchange/skeleton"
	"github.com/p2pnode/p2pnode/internal/exchange/source"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// frames handles frames from a peer's control stream.
func (m *Machine) frames(r *remote, e Frames) {
	r.src.Heard(m.now)
	m.watch(r)
	for _, f := range e.Frames {
		if r.outbox.isFlooded() && demandsAnswer(f) {
			continue
		}
		if !m.frame(r, f) {
			m.do(Report{Peer: r.id, Fault: fault.ExchangeFrame})
		}
	}
	m.watch(r)
}

// demandsAnswer reports whether each repetition of a frame adds to the outbox.
func demandsAnswer(f frame.Frame) bool {
	switch f.(type) {
	case frame.Open, frame.Request, frame.Resume, frame.Pull, frame.Cancel:
		return true
	}
	return false
}

// frame handles one frame, and returns false if it is invalid. Frames for a closed channel are
// ignored, since they may have crossed the close.
func (m *Machine) frame(r *remote, f frame.Frame) bool {
	// The frames up to Close come from a peer that fetches, on its channel. Those up to End answer us, on
	// ours. The others concern the peer as a whole.
	switch f := f.(type) {
	case frame.Open:
		return m.handleOpen(r, f)
	case frame.Numbering:
		m.handleNumbering(r, f)
	case frame.Request:
		if l := r.byTheirs(f.Channel); l != nil && l.theirs.isPending() {
			l.theirs.early = f.Ranges
		}
		return r.onTheirs(f.Channel, func(l *link) bool { return m.handleRequest(l, f.Ranges, 0) })
	case frame.Resume:
		return r.onTheirs(f.Channel, func(l *link) bool { return m.handleRequest(l, []frame.Range{{First: f.Number, Count: 1}}, f.Offset) })
	case frame.Pull:
		return r.onTheirs(f.Channel, func(l *link) bool { return m.handlePull(l, f) })
	case frame.GotTail:
		return r.onTheirs(f.Channel, func(l *link) bool { m.handleGotTail(l, f); return true })
	case frame.Cancel:
		return r.onTheirs(f.Channel, func(l *link) bool { m.handleCancel(l, f.Ranges); return true })
	case frame.Got:
		return r.onTheirs(f.Channel, func(l *link) bool { m.announced(l, f.Ranges); return true })
	case frame.Close:
		if l := r.byTheirs(f.Channel); l != nil { // also one that we have not answered yet
			m.forgetTheirs(l)
		}
	case frame.Have:
		m.reopenIfInvited(r, f.Channel)
		return r.onMine(f.Channel, func(l *link) bool { return m.handleHave(l, f.Ranges) })
	case frame.HaveTail:
		return r.onMine(f.Channel, func(l *link) bool { m.handleHaveTail(l, f); return true })
	case frame.Miss:
		return r.onMine(f.Channel, func(l *link) bool { m.handleMiss(l, f); return true })
	case frame.End:
		return r.onMine(f.Channel, func(l *link) bool { m.handleEnd(l, f.Reason); return true })
	case frame.Ping:
		m.handlePing(r)
	case frame.Pong:
		m.handlePong(r, f)
	case frame.Idle:
		m.liftBars(r)
	case frame.Allow:
		r.allowance = f.Size
		m.touchLinks(r)
	default:
		return false
	}
	return true
}

func (r *remote) onTheirs(number uint32, do func(*link) bool) bool {
	l := r.byTheirs(number)
	return l == nil || l.theirs.state != channelOpen || do(l)
}

func (r *remote) onMine(number uint32, do func(*link) bool) bool {
	l := r.byMine(number)
	return l == nil || do(l)
}

// handleHave records the leaves that the peer announces on our channel. It returns false if the frame is invalid.
func (m *Machine) handleHave(l *link, list []frame.Range) bool {
	// A first empty Have means "I do not know the leaves yet", a second "I have none".
	if len(list) == 0 && l.mine.peer == peerUnheard {
		l.mine.peer = peerSeeks
	} else {
		l.mine.peer = peerKnows
	}
	m.becomeOpen(l)
	if l.d.state == dagKnown {
		m.seekLeaves(l.d) // now that it is shared, bitswap peers qualify
		m.announced(l, list)
		return true
	}
	if l.mine.nodes != nodesUnasked && len(list) == 0 && l.d.state == dagAsked {
		l.mine.nodes = nodesDeferred
		m.seek(l.d)
	}
	if len(l.early)+len(list) > frame.RangesMax {
		return false
	}
	l.early = append(l.early, list...)
	if l.mine.peer == peerKnows {
		m.seek(l.d)
	} else {
		m.settle(l.d)
	}
	return true
}

// becomeOpen records that the peer has answered our Open.
func (m *Machine) becomeOpen(l *link) {
	if l.mine.state == channelOpening {
		l.mine.state = channelOpen
		if !l.mine.walking { // the answer to an Open waits for nothing but the store
			l.r.src.Window.RoundTrip(m.now.Sub(l.mine.activeAt))
		}
	}
}

// handleEnd closes our channel, which the peer has ended, and looks for other peers.
func (m *Machine) handleEnd(l *link, reason frame.EndReason) {
	if reason == frame.EndUnknown { // its leaves would count as offered for ever
		l.mine.refused = l.mine.number
		l.removeLeaves()
	}
	l.mine.becomeClosed()
	l.mine.reopenAt = m.now.Add(source.Jitter(m.rng, refuseTime))
	m.takeBackAll(l)
	d := l.d
	if reason == frame.EndWrong {
		l.r.record.faults++
	}
	if l.theirs.state == channelClosed {
		// The link remains only to remember the refusal.
		l.early = nil
	}
	m.seek(d)
}

// walked notes that the peer goes on sending nodes.
func (m *Machine) walked(r *remote, e Walked) {
	if l := r.byMine(e.Channel); l != nil {
		l.mine.activeAt, l.mine.walking, l.mine.overdue = m.now, true, false
		l.mine.arriving = 0
		m.noteSender(l)
		m.watch(r)
	}
}

// indexed takes the leaves of a DAG from a peer that has sent its nodes.
func (m *Machine) indexed(r *remote, e Indexed) {
	l := r.byMine(e.Channel)
	if l == nil || l.mine.nodes == nodesUnasked || l.d.state != dagAsked {
		return
	}
	m.progress(r)
	if e.Err != nil {
		m.do(Report{Peer: r.id, Fault: fault.ExchangeNodes})
		r.record.faults++
		m.closeMine(l)
		l.mine.reopenAt = m.now.Add(refuseTime)
		m.seek(l.d)
		return
	}
	m.becomeOpen(l)
	d := l.d
	for _, o := range d.links {
		if o != l && o.owesNodes() { // it would push the same leaves
			m.closeMine(o)
		}
	}
	d.leaves, d.inner, d.nodes = e.Leaves, e.Inner, e.Nodes
	l.mine.pushed = min(e.Pushed, len(e.Leaves))
	m.becomeLoading(d, e.Leaves)
}

// expectPushed records asks for the leaves that follow the nodes unrequested.
func (m *Machine) expectPushed(l *link) {
	if f := l.d.fetch; l.mine.pushed > 0 { // all of them fit the credit
		f.leafSize = min(f.leafSize, max(creditSize/l.mine.pushed, source.SizeMin))
	}
	slices.SortFunc(l.mine.missed, func(a, b frame.Range) int { return a.First - b.First })
	for i := range l.mine.pushed {
		if l.d.fetch.need.has(i) && !l.d.fetch.busy.has(i) && !frame.InRanges(l.mine.missed, i) {
			m.ask(l, i)
		}
	}
	l.asking = l.asking[:0] // no Request is needed
	l.mine.pushed = 0
}

// outbox gathers the frames for a peer's next Send.
type outbox struct {
	machine.Outbox
	frames  []frame.Frame
	size    int  // of frames, in frames and ranges
	hasPong bool // among frames
}

func (o *outbox) add(f frame.Frame) {
	o.frames = append(o.frames, f)
	o.size++
	switch f := f.(type) {
	case frame.Have:
		o.size += len(f.Ranges)
	case frame.Miss:
		o.size += len(f.Ranges)
	}
}

// isFlooded reports whether the peer has left more answers unread than the largest DAG has leaves. It gets no further ones.
func (o *outbox) isFlooded() bool { return o.size > skeleton.LeavesMax }

// isBackedUp reports whether the peer has stopped reading. Frames that later ones would replace are then left out.
func (o *outbox) isBackedUp() bool { return len(o.frames) >= frame.RangesMax }

// send puts a frame into the next Send to r.
func (m *Machine) send(r *remote, f frame.Frame) {
	r.outbox.add(f)
	m.outboxes.Touch(&r.outbox.Outbox)
}

// flush sends the outbox and the pending requests, and reports whether there were any.
func (m *Machine) flush(r *remote) bool {
	o := &r.outbox
	for _, l := range r.links {
		l.stateNumbering()
		whole := l.asking[:0]
		for _, i := range l.asking {
			if a := l.askFor(i); a != nil && a.pulls {
				o.add(frame.Pull{Channel: l.mine.number, Number: i, Tail: l.d.tailLen(i)})
			} else if offset := m.resumeOffset(l, i); offset > 0 {
				o.add(frame.Resume{Channel: l.mine.number, Number: i, Offset: offset})
			} else {
				whole = append(whole, i)
			}
		}
		for part := range slices.Chunk(rangesOf(whole), frame.RangesMax) {
			o.add(frame.Request{Channel: l.mine.number, Ranges: part})
		}
		l.asking = l.asking[:0]
	}
	if len(o.frames) == 0 {
		return false
	}
	m.do(Send{Peer: r.id, Frames: o.frames})
	o.frames, o.size, o.hasPong = nil, 0, false
	return true
}

func (m *Machine) sent(r *remote, _ Sent) { m.outboxes.Sent(&r.outbox.Outbox) }
