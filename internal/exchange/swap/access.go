package swap

import (
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/exchange/machine"
)

// This file applies permissions: which peers may be asked for a block, and which may be served one.

// permits reports whether the session may name its blocks to the peer. Unless it is secret, each needs a clearance too.
func (s *session) permits(r *remote) bool {
	if s.may == nil {
		return !r.outsider
	}
	return s.may(r.id)
}

func (m *Machine) isOutsider(r *remote) bool { return m.o.Outsider != nil && m.o.Outsider(r.id) }

// permits reports whether any session of the want may name it to the peer.
func (w *want) permits(r *remote) bool {
	return slices.ContainsFunc(w.sessions, func(s *session) bool { return s.permits(r) && s.clearance(r, w.cid).Allows() })
}

// clearance returns the session's clearance to name a block to a peer that it permits.
func (s *session) clearance(r *remote, c cid.Cid) machine.Clearance {
	if s.secret || r.screen == nil {
		return machine.Trusted
	}
	return r.screen(r.id, c)
}

// screened counts the peers that a session of the want would ask, and that have a certain clearance.
func (m *Machine) screened(w *want, c machine.Clearance) (n int) {
	if m.o.Clearance == nil {
		return 0
	}
	for _, r := range m.order {
		if slices.ContainsFunc(w.sessions, func(s *session) bool { return s.permits(r) && s.clearance(r, w.cid) == c }) {
			n++
		}
	}
	return n
}

// askCleared asks peers at once for the blocks that are being searched, as far as they have been cleared for them.
func (m *Machine) askCleared(peers []*remote) {
	for _, r := range peers {
		m.introduce(r)
		m.touchSessions(r)
	}

	var searching []*want
	for _, w := range m.wants {
		if w.state() == wantSearching {
			searching = append(searching, w)
		}
	}
	slices.SortFunc(searching, byAge)
	for _, w := range searching {
		isNew := func(r *remote) bool { return w.ask(r) == nil && w.permits(r) }
		if w.search != nil && slices.ContainsFunc(peers, isNew) {
			w.search.roundEnd = m.now
			m.advanceSearch(w)
		}
	}
}

// wantFrom returns the want for a block that the peer has mentioned, or nil if the peer must not
// learn that there is one.
func (m *Machine) wantFrom(r *remote, c cid.Cid) *want {
	if w := m.wants[c]; w != nil && (w.permits(r) || w.ask(r) != nil) {
		return w
	}
	return nil
}

func (m *Machine) mayServe(r *remote, c cid.Cid) bool {
	return m.o.MayServe == nil || m.o.MayServe(r.id, c)
}

func (m *Machine) restrict(e Restrict) {
	s := m.session(e.Session)
	s.may = e.May
	s.secret = e.May != nil && !e.Public
	for _, r := range m.order {
		m.reconsiderAsking(r, []*session{s})
	}
}

func (m *Machine) reconsider(e Reconsider) {
	restricted := slices.DeleteFunc(m.inOrder(), func(s *session) bool { return s.may == nil })
	var changed []*remote
	for _, r := range m.order {
		if len(e.Peers) == 0 || slices.Contains(e.Peers, r.id) {
			changed = append(changed, r)
			sessions := restricted
			if is := m.isOutsider(r); is != r.outsider {
				r.outsider, sessions = is, m.inOrder()
			}
			m.reconsiderAsking(r, sessions)
			m.reconsiderServing(r)
		}
	}
	if m.o.Clearance != nil {
		m.askCleared(changed)
	}
}

// reconsiderAsking introduces the peer to those of the sessions that permit it, and removes it
// from the others.
func (m *Machine) reconsiderAsking(r *remote, sessions []*session) {
	excluded := false
	for _, s := range sessions {
		if s.permits(r) {
			m.introduceTo(s, r)
		} else {
			excluded = true
			s.removeMember(r)
			m.touch(s)
		}
	}
	if excluded {
		m.retract(r)
	}
}

// retract withdraws the wants that may no longer be named to the peer. A cancel would name them once more, so the
// peer gets a full wantlist without them.
func (m *Machine) retract(r *remote) {
	queued := len(r.outbox.entries)
	r.outbox.entries = slices.DeleteFunc(r.outbox.entries, func(e Entry) bool {
		w := m.wants[e.Cid]
		return w == nil || !w.permits(r) // a want that has ended may have been restricted too
	})
	if len(r.outbox.entries) < queued {
		m.replaceWantlist(r)
	}
	for _, w := range inOrder(r.asked) {
		if w.ask(r) != nil && !w.permits(r) {
			m.replaceWantlist(r)
			m.unask(w, r)
		}
	}
}

// narrow cancels a want at the peers that only a departed session permitted, as if that session had been alone.
func (m *Machine) narrow(w *want) {
	for _, a := range slices.Clone(w.asks) {
		if w.ask(a.r) == nil || w.permits(a.r) {
			continue
		}
		if a.isOnWantlist() {
			m.cancel(a.r, w.cid, a.again)
		}
		m.unask(w, a.r)
	}
}

// unask forgets that the peer was asked for a want. Its block may be on the way, and is no junk.
func (m *Machine) unask(w *want, r *remote) {
	m.unanswered.add(m.now, w.cid)
	m.release(w, r)
	w.forget(r)
	m.watch(r)
	m.requeue(w)
}

// reconsiderServing withholds the blocks that the peer may no longer have, and asks the driver to look for the
// withheld blocks that it may have now.
func (m *Machine) reconsiderServing(r *remote) {
	if m.o.MayServe == nil {
		return
	}

	// Answers that have not left yet are changed to those for an absent block.
	l := &r.ledger
	r.outbox.haves = slices.DeleteFunc(r.outbox.haves, func(c cid.Cid) bool {
		lost := !m.mayServe(r, c)
		if lost {
			r.outbox.dontHaves = append(r.outbox.dontHaves, c)
		}
		return lost
	})
	for _, i := range l.queue.Remove(func(i int) bool { return !m.mayServe(r, m.catalog.cids[i]) }) {
		o := l.wants[m.catalog.cids[i]]
		o.withheld = true
		m.answerWant(o, -1)
	}

	// A want does not remember the size of its withheld block, so the store has to be asked again.
	var released []cid.Cid
	for e := l.missing.Front(); e != nil; e = e.Next() {
		if o := e.Value.(*inWant); o.withheld && m.mayServe(r, o.cid) {
			o.withheld = false
			released = append(released, o.cid)
		}
	}
	if len(released) > 0 {
		m.do(Recheck{Cids: released})
	}
	m.startLook(r)
}
