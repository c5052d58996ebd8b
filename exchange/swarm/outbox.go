package swarm

import (
	"slices"

	"github.com/p2pnode/p2pnode/exchange/frame"
)

// outbox gathers the frames for a peer's next Send.
type outbox struct {
	frames  []frame.Frame
	hasPong bool // among frames
	dirty   bool // in Machine.dirtyPeers
	sending bool // a Send has not ended yet
}

// send puts a frame into the next Send to r.
func (m *Machine) send(r *remote, f frame.Frame) {
	r.outbox.frames = append(r.outbox.frames, f)
	m.flushSoon(r)
}

// flushSoon schedules a flush of the peer's outbox before the Step ends.
func (m *Machine) flushSoon(r *remote) {
	if !r.outbox.dirty {
		r.outbox.dirty = true
		m.dirtyPeers = append(m.dirtyPeers, r)
	}
}

// flush sends what has gathered.
func (m *Machine) flush() {
	for _, r := range m.dirtyPeers {
		r.outbox.dirty = false
		if m.peers[r.id] != r || r.outbox.sending {
			continue
		}
		for _, l := range r.links {
			if len(l.asking) == 0 {
				continue
			}
			slices.Sort(l.asking)
			list := rangesOf(l.asking)
			for part := range slices.Chunk(list, frame.RangesMax) {
				r.outbox.frames = append(r.outbox.frames, frame.Request{Channel: l.mine.number, Ranges: part})
			}
			l.asking = l.asking[:0]
		}
		if len(r.outbox.frames) > 0 {
			r.outbox.sending = true
			m.do(Send{Peer: r.id, Frames: r.outbox.frames})
			r.outbox.frames, r.outbox.hasPong = nil, false
		}
	}
	clear(m.dirtyPeers)
	m.dirtyPeers = m.dirtyPeers[:0]
}

func (m *Machine) sent(e Sent) {
	r := m.peers[e.Peer]
	if r == nil {
		return
	}
	r.outbox.sending = false
	m.flushSoon(r)
}
