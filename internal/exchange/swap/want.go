package swap

import (
	"cmp"
	"slices"
	"time"

	"github.com/ipfs/go-cid"
)

// want is a block that sessions wait for.
type want struct {
	cid       cid.Cid
	seq       uint64
	createdAt time.Time
	sessions  []*session

	assignee   *remote // the peer that is to send it, or nil
	assignedAt time.Time
	ahead      int // bytes that the assignee owed when it was assigned, its own included
	size       int // bytes it was estimated at when it was assigned; 0 if overtaken
	moves      int // times that reassignSlowest has moved it
	asks       []ask

	search *search // nil until no known peer could be asked
}

// wantState follows from a want's assignee and search, so it is not stored.
type wantState uint8

const (
	wantReady     wantState = iota // queued in a session until a peer has room
	wantAssigned                   // one peer is to send it; a search may go on meanwhile
	wantSearching                  // no known peer has it
)

func (w *want) state() wantState {
	switch {
	case w.assignee != nil:
		return wantAssigned
	case w.search != nil:
		return wantSearching
	}
	return wantReady
}

// ask is the state of one want at one peer.
type ask struct {
	r        *remote
	at       time.Time
	state    answer
	promised bool // it said that it has the block, and did not send it yet
	again    bool // asked more than once: the answer may be to the first time
	failures int  // times that the block was asked for and did not come in time
	listed   bool // the peer was sent an entry, and no cancel since
}

// answer is a peer's last known state for a want. ask.at says since when.
type answer uint8

const (
	openHave  answer = iota // asked for HAVE
	openBlock               // asked for the block
	saidHave
	saidDont
	silent   // did not answer in time; may still
	provider // was named by a search
)

func (a answer) open() bool { return a == openHave || a == openBlock }

func (w *want) ask(r *remote) *ask {
	for i := range w.asks {
		if w.asks[i].r == r {
			return &w.asks[i]
		}
	}
	return nil
}

// note records a request to r, or its answer.
func (w *want) note(r *remote, now time.Time, state answer) {
	a := w.ask(r)
	if a == nil {
		w.asks = append(w.asks, ask{r: r})
		a = &w.asks[len(w.asks)-1]
		r.asked[w] = struct{}{}
	} else if a.state.open() {
		r.open--
	}
	if state.open() {
		r.open++
		a.again = !a.at.IsZero()
		a.listed = true
	}
	a.state, a.at = state, now
	a.promised = a.promised && state != silent && state != saidDont
}

func (w *want) forget(r *remote) {
	if a := w.ask(r); a != nil {
		if a.state.open() {
			r.open--
		}
		w.asks = slices.DeleteFunc(w.asks, func(a ask) bool { return a.r == r })
	}
	delete(r.asked, w)
}

// want adds blocks to a session. Sessions that need the same block share one want.
func (m *Machine) want(e Want) {
	s := m.session(e.Session)
	for _, c := range e.Cids {
		s.root = cmp.Or(s.root, c)
		w := m.wants[c]
		if w == nil {
			m.seq++
			w = &want{cid: c, seq: m.seq, createdAt: m.now}
			m.wants[c] = w
		}

		if s.holds(w) {
			if w.state() == wantReady { // wanted again, so it goes first
				s.urgent = w
				s.retry = append(s.retry, w)
			}
			continue
		}

		// A want that is assigned already, for another session, needs no place in this one's queue.
		w.sessions = append(w.sessions, s)
		s.wants[w] = struct{}{}
		switch {
		case w.search != nil:
			s.searching++
		case w.assignee == nil:
			s.ready = append(s.ready, w)
		}
	}

	m.beginReview(s)
	m.touch(s)
}

func (m *Machine) drop(e Drop) {
	s := m.sessions[e.Session]
	if s == nil {
		return
	}
	for _, c := range e.Cids {
		if w := m.wants[c]; w != nil && s.holds(w) {
			m.leave(w, s)
		}
	}
	m.touch(s)
}

// leave ends the interest of a session, and the want if it was the last.
func (m *Machine) leave(w *want, s *session) {
	w.sessions = slices.DeleteFunc(w.sessions, func(o *session) bool { return o == s })
	s.remove(w)
	if len(w.sessions) == 0 {
		m.endWant(w, nil)
	} else {
		m.narrow(w)
	}
}

// askHave asks r whether it has the block.
func (m *Machine) askHave(w *want, r *remote) {
	w.note(r, m.now, openHave)
	m.ask(r, Entry{Cid: w.cid, Have: true})
}

// becomeAssigned asks r for the block.
func (m *Machine) becomeAssigned(w *want, r *remote) {
	w.assignee, w.assignedAt = r, m.now
	w.size = w.estimate()
	w.ahead = r.src.Pending + w.size
	if len(r.assigned) == 0 {
		r.src.Window.Begin(m.now)
		r.src.Expect(m.now)
	}
	for i := range w.asks {
		// A peer that was too slow must not send the block as well.
		if a := &w.asks[i]; a.r != r && a.state == silent && a.listed {
			a.listed = false
			m.cancel(a.r, w.cid, a.again)
		}
	}
	r.assigned = append(r.assigned, w)
	r.src.Pending += w.size
	w.note(r, m.now, openBlock)
	m.ask(r, Entry{Cid: w.cid})
	m.watch(r)
}

// deadline returns when r should have delivered the want, if it sends at all. It moves with the
// estimate of the peer's speed.
func (r *remote) deadline(w *want) time.Time {
	return w.assignedAt.Add(r.src.IdleTimeout() + 4*r.src.Window.Finish(w.ahead))
}

// release takes the want back from r, if r has it.
func (m *Machine) release(w *want, r *remote) {
	if r == nil || w.assignee != r {
		return
	}
	w.assignee = nil
	i := slices.Index(r.assigned, w)
	r.assigned = slices.Delete(r.assigned, i, i+1)
	r.src.Pending -= w.size
	m.touchSessions(r)
}

// requeue looks for another peer for an unassigned want.
func (m *Machine) requeue(w *want) {
	if m.wants[w.cid] != w || w.assignee != nil {
		return
	}
	if w.search != nil {
		m.advanceSearch(w)
		return
	}
	for _, s := range w.sessions {
		s.retry = append(s.retry, w) // fill skips duplicates
		m.touch(s)
	}
}

// endWant forgets a want, and cancels it at every peer except from.
func (m *Machine) endWant(w *want, from *remote) {
	delete(m.wants, w.cid)
	m.ended.add(m.now, w.cid)
	m.release(w, w.assignee)

	// The block may still come from a peer that has not answered, or that was asked twice. It must not count as junk.
	mayArrive := func(a ask) bool {
		unanswered := a.r != from && (a.state.open() || a.state == silent)
		return a.again || unanswered
	}
	if slices.ContainsFunc(w.asks, mayArrive) {
		m.unanswered.add(m.now, w.cid)
	}

	for _, a := range slices.Clone(w.asks) {
		if a.r != from && a.isOnWantlist() {
			m.cancel(a.r, w.cid, a.again)
		}
		w.forget(a.r)
	}

	for _, s := range w.sessions {
		if s.leader == w {
			s.probed = w.cid
		}
		s.remove(w)
		m.touch(s)
	}
	if w.search != nil {
		m.alarms.Stop(&w.search.timer)
	}
	w.sessions, w.search = nil, nil
}
