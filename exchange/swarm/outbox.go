package swarm

import (
	"slices"

	"github.com/p2pnode/p2pnode/exchange/frame"
	"github.com/p2pnode/p2pnode/exchange/internal/machine"
)

// outbox gathers the frames for a peer's next Send.
type outbox struct {
	machine.Outbox
	frames  []frame.Frame
	hasPong bool // among frames
}

// send puts a frame into the next Send to r.
func (m *Machine) send(r *remote, f frame.Frame) {
	r.outbox.frames = append(r.outbox.frames, f)
	m.outboxes.Touch(&r.outbox.Outbox)
}

// flush sends what has gathered, and reports whether there was anything.
func (m *Machine) flush(r *remote) bool {
	o := &r.outbox
	for _, l := range r.links {
		for part := range slices.Chunk(rangesOf(l.asking), frame.RangesMax) {
			o.frames = append(o.frames, frame.Request{Channel: l.mine.number, Ranges: part})
		}
		l.asking = l.asking[:0]
	}
	if len(o.frames) == 0 {
		return false
	}
	m.do(Send{Peer: r.id, Frames: o.frames})
	o.frames, o.hasPong = nil, false
	return true
}

func (m *Machine) sent(r *remote, _ Sent) { m.outboxes.Sent(&r.outbox.Outbox) }
