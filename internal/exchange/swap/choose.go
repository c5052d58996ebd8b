package swap

import (
	"math"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/source"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
)

// This file decides which peer is asked for a block.

const (
	// movesMax is how often a want is moved to a faster peer.
	movesMax = 2
	// copyMin is the extra time that a move must save if the block may already be on its way, since it
	// may then arrive twice.
	copyMin = 500 * time.Millisecond
	// lateMin is the smallest delay that is more than jitter. Peers send roughly in order, so a block that is this
	// late, or was overtaken by a want this much younger, is probably not on its way.
	lateMin = 250 * time.Millisecond
)

// pick returns the peer that would deliver a block first among the least doubtful candidates. If those are all busy
// it returns nil: waiting beats trusting a doubtful peer. anyCandidate reports whether there is a candidate at all.
func (m *Machine) pick(w *want) (best *remote, anyCandidate bool) {
	limited := !slices.ContainsFunc(w.sessions, func(s *session) bool { return !m.atLimit(s) })
	proven := slices.ContainsFunc(w.sessions, (*session).hasProvenPeer)
	size, leastDoubt := w.estimate(), math.MaxInt
	var buf [membersMax]*remote // pick runs for every ready want, and should not allocate
	candidates := m.appendCandidates(buf[:0], w)
	for _, r := range candidates {
		leastDoubt = min(leastDoubt, w.doubt(r))
	}
	for _, r := range candidates {
		if limited && !r.src.Near {
			continue
		}
		if !r.hasRoom(proven) || w.doubt(r) > leastDoubt {
			continue
		}
		if best == nil || r.src.Finish(size) < best.src.Finish(size) {
			best = r
		}
	}
	return best, len(candidates) > 0
}

// appendCandidates appends the peers that probably have the block and may be asked for it.
func (m *Machine) appendCandidates(list []*remote, w *want) []*remote {
	for _, a := range w.asks {
		if a.state == saidHave || a.state == provider || a.lost() {
			list = append(list, a.r)
		}
	}
	for _, s := range w.sessions {
		for _, b := range s.members {
			if b.reliable() {
				list = append(list, b.r)
			}
		}
	}
	return slices.DeleteFunc(list, func(r *remote) bool { return r.src.IsStalled() || !m.mayAsk(w, r) || !w.permits(r) })
}

func (s *session) hasProvenPeer() bool {
	return slices.ContainsFunc(s.members, func(b *member) bool { return b.r.src.State() == source.Proven })
}

// atLimit reports whether the download limit forbids more of the session's requests to peers that are not near.
// Every session may have a few blocks in flight.
func (m *Machine) atLimit(s *session) bool {
	if !m.o.Appetite.Limited() {
		return false
	}
	asked, out := 0, 0
	for _, r := range m.order {
		if r.src.Near {
			continue
		}
		out += r.src.Pending
		for _, w := range r.assigned {
			if asked < source.DepthMin && s.holds(w) {
				asked++
			}
		}
	}
	return asked >= source.DepthMin && m.o.Appetite.Sated(m.now, out)
}

// hasRoom reports whether any peer of the session could take another want.
func (m *Machine) hasRoom(s *session) bool {
	atLimit := m.atLimit(s)
	return slices.ContainsFunc(s.members, func(b *member) bool {
		return !b.r.src.IsStalled() && b.r.hasRoom(true) && (b.r.src.Near || !atLimit)
	})
}

// reassignSlowest moves the wants that would arrive last to the fastest peer, as long as that saves much time.
func (m *Machine) reassignSlowest(s *session) {
	size := s.largest() // with a small size, a slow idle peer with a short round trip would seem fastest
	for range lookAheadMax {
		var r *remote
		for _, b := range s.members {
			if b.r.src.State() == source.Proven && b.reliable() &&
				(r == nil || b.r.src.Finish(size) < r.src.Finish(size)) {
				r = b.r
			}
		}
		if r == nil || !r.hasRoom(true) {
			return
		}
		if !r.src.Near && m.atLimit(s) {
			return
		}
		w := m.latest(s, r)
		if w == nil {
			return
		}
		late := w.assignee
		m.release(w, late)
		w.note(late, m.now, silent) // becomeAssigned cancels it
		w.moves++
		m.becomeAssigned(w, r)
	}
}

// latest returns the session's want that will arrive last, if r would deliver it much earlier.
func (m *Machine) latest(s *session, r *remote) *want {
	var worst *want
	var at time.Duration
	for _, h := range m.order {
		w := h.lastOf(s, r)
		if w == nil || m.isComing(w, r) || !w.permits(r) {
			continue
		}
		cost := max(r.src.Finish(w.size), r.src.TimeAtLimit(w.size)) // its assumed rate may exceed the limit
		t, saved := m.arrival(h), 2*cost+source.SavingMin
		if h.sends == w && h.arriving > 0 {
			t = min(t, m.timeLeft(h))
		}
		if m.underWay(w) {
			saved = 2*saved + copyMin
		}
		if t > saved && (worst == nil || t > at) {
			worst, at = w, t
		}
	}
	return worst
}

// lastOf returns the session's last want at r that can be moved to the peer to, or nil.
func (r *remote) lastOf(s *session, to *remote) *want {
	if r == to {
		return nil
	}
	for _, w := range slices.Backward(r.assigned) {
		if w.moves < movesMax && !w.refused(to) && s.holds(w) {
			return w
		}
	}
	return nil
}

// underWay reports whether the block was probably sent already, so that a cancel would come too late: the bytes ahead of
// it fit into the path. If the peer has been silent for twice the block's expected duration, it was not sent.
func (m *Machine) underWay(w *want) bool {
	h := w.assignee
	if m.now.Sub(h.src.ProgressAt()) > max(lateMin, 2*h.src.Window.Finish(w.size)) {
		return false
	}
	path := int(h.src.Window.Rate*h.src.Window.RTT.Seconds()) + 2*upload.Quantum
	return h.src.Pending-w.size < path
}

// arrival estimates when r's last pending block will arrive. A peer that is already late is assumed to
// need as long again.
func (m *Machine) arrival(r *remote) time.Duration {
	gone := m.now.Sub(r.src.ProgressAt())
	if left := r.src.Finish(0) - gone; left > 0 {
		return left
	}
	return gone
}

// timeLeft estimates when the block that r is sending will be complete, from the pace of its own bytes. The peer's rate
// also counts the wait before them, which is long if it serves a crowd. The rest needs at least as long again.
func (m *Machine) timeLeft(r *remote) time.Duration {
	rest := float64(r.sends.size-r.arriving) / float64(r.arriving)
	return time.Duration(max(1, rest) * float64(m.now.Sub(r.beganAt)))
}

// A session's peers may all be slow while a faster one idles, or was never asked because the nearest had the first
// blocks. So a waiting session is reviewed now and then, even if nothing is delivered.
const reviewsMax = 8 // at doubling intervals, so the last is after two minutes

func (m *Machine) beginReview(s *session) {
	if len(s.wants) > 0 && !s.review.IsSet() && s.reviews < reviewsMax {
		m.alarms.Set(&s.review, m.now.Add(source.ReviewTime<<s.reviews))
	}
}

// review asks more peers, and lets fill move wants to faster ones.
func (m *Machine) review(s *session) {
	if len(s.wants) == 0 {
		s.reviews = 0
		return
	}
	if s.leader == nil && len(s.members) < membersMax {
		m.askMorePeers(s)
	}
	s.reviews++
	m.beginReview(s)
	m.touch(s)
}

// askMorePeers asks connected peers that are not members yet.
func (m *Machine) askMorePeers(s *session) {
	w, left := s.sample(), source.GuessesMin
	for _, r := range m.unasked(w) {
		if left > 0 && !r.caps.BlocksOnly && s.member(r) == nil {
			m.askHave(w, r)
			left--
		}
	}
}
