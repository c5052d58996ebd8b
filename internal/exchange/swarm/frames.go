package swarm

import (
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/exchange/skeleton"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// frames handles frames from a peer's control stream.
func (m *Machine) frames(r *remote, e Frames) {
	r.source.Heard()
	for _, f := range e.Frames {
		if r.outbox.isFlooded() && demandsAnswer(f) {
			continue
		}
		if !m.frame(r, f) {
			m.report(r, fault.ExchangeFrame)
		}
	}
}

func (m *Machine) report(r *remote, k fault.Kind) { m.Do(machine.Report{Peer: r.id, Fault: k}) }

// demandsAnswer reports whether each repetition of a frame adds to the outbox.
func demandsAnswer(f frame.Frame) bool {
	switch f.(type) {
	case frame.Open, frame.Request, frame.Resume, frame.Pull, frame.Describe, frame.Fill, frame.Cancel:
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
	case frame.Describe:
		return r.onTheirs(f.Channel, func(l *link) bool { return m.handleQuestion(l, f.Number, f) })
	case frame.Fill:
		return r.onTheirs(f.Channel, func(l *link) bool { return m.handleQuestion(l, f.Number, f) })
	case frame.GotTail:
		return r.onTheirs(f.Channel, func(l *link) bool { m.handleGotTail(l, f); return true })
	case frame.Cancel:
		return r.onTheirs(f.Channel, func(l *link) bool { m.handleCancel(l, f.Ranges); return true })
	case frame.Got:
		return r.onTheirs(f.Channel, func(l *link) bool { m.announced(l, f.Ranges); return true })
	case frame.Lost:
		return r.onTheirs(f.Channel, func(l *link) bool { l.loseLeaves(f.Ranges); return true })
	case frame.Close:
		if l := r.byTheirs(f.Channel); l != nil { // also one that we have not answered yet
			m.forgetTheirs(l)
		}
	case frame.Have:
		m.handleInvitation(r, f.Channel)
		return r.onMine(f.Channel, func(l *link) bool { return m.handleHave(l, f.Ranges) })
	case frame.HaveTail:
		return r.onMine(f.Channel, func(l *link) bool { m.handleHaveTail(l, f); return true })
	case frame.Miss:
		return r.onMine(f.Channel, func(l *link) bool { m.handleMiss(l, f); return true })
	case frame.End:
		return r.onMine(f.Channel, func(l *link) bool { m.handleEnd(l, f.Reason); return true })
	case frame.Features:
		r.deltas = f.Deltas
	case frame.Ping:
		m.handlePing(r)
	case frame.Pong:
		m.handlePong(r, f)
	case frame.Idle:
		r.source.Idle()
	case frame.Allow:
		r.allowance = f.Size
		r.source.LimitsChanged()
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
	m.Outboxes.Touch(&r.outbox.Outbox)
}

// flush sends the outbox and the pending requests, and reports whether there were any.
func (m *Machine) flush(r *remote) bool {
	o := &r.outbox
	for _, l := range r.links {
		l.flushRequests()
	}
	if len(o.frames) == 0 {
		return false
	}
	m.Do(Send{Peer: r.id, Frames: o.frames})
	o.frames, o.size, o.hasPong = nil, 0, false
	return true
}

func (m *Machine) sent(r *remote, _ Sent) { m.Outboxes.Sent(&r.outbox.Outbox) }
