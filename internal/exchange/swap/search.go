package swap

import (
	"cmp"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/alarm"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/exchange/source"
)

// Limits of a provider search.
const (
	searchesMax  = 32 // wants of a session that search at a time; the others wait
	searchPeriod = 100 * time.Millisecond
	// A new peer has hesitateTime and hesitateTrips round trips to begin, if others have the block.
	hesitateTime  = 150 * time.Millisecond
	hesitateTrips = 3
	// sparesMax is how many peers are asked for a block beside its assignee, and so how many duplicates may come.
	sparesMax = 3
	// graceTime is how long a want survives after the last peer that might have answered: another may still connect.
	graceTime = 2 * time.Second
	// A want waits for silent peers that should have it for source.PromiseTime, counted from its session's last block.
	// That covers at least five probes. silenceTotalMax bounds the wait, however many new peers promise the block.
	silenceTotalMax = 2 * source.PromiseTime
	// UndialableTime is how long a want waits for another provider when none so far could be reached. A lookup that meets
	// many dead peers ends much later. The driver seeks a provider's new address for as long.
	UndialableTime = 7 * time.Second
)

// search is the provider search of a want. It asks connected peers in growing groups, and starts
// lookups through the driver's Finder.
type search struct {
	began time.Time
	timer alarm.Alarm

	round    int       // groups asked so far
	roundEnd time.Time // when the next group is due
	probed   int       // peers in these groups

	lookups     int // ended
	lookingUp   bool
	nextLookup  time.Time
	providers   map[peer.ID]bool // true if it could not be reached
	lastFoundAt time.Time        // when the last one was found
	first       peer.ID          // the provider that was named first: a ticket's issuer
	dialErr     error            // of the dial of first, or else of the last one that failed
	dialing     map[peer.ID]bool

	spares         int       // see askSpares
	coming         bool      // see awaitsComing
	lastExpectedAt time.Time // when a peer was last expected to answer
	silentSince    time.Time // when only silent peers were first left; zero if never
}

// addProvider notes a provider that is yet to be tried.
func (ps *search) addProvider(id peer.ID, now time.Time) {
	ps.providers[id] = false
	ps.lastFoundAt = now
	ps.first = cmp.Or(ps.first, id)
}

// undialable returns how many providers could not be reached.
func (ps *search) undialable() (n int) {
	for _, failed := range ps.providers {
		if failed {
			n++
		}
	}
	return n
}

// allUndialable reports whether providers were found and none could be reached.
func (ps *search) allUndialable() bool {
	return len(ps.providers) > 0 && ps.undialable() == len(ps.providers)
}

// becomeSearching starts the provider search of a Ready want.
func (m *Machine) becomeSearching(w *want) {
	ps := &search{began: m.now, providers: make(map[peer.ID]bool), dialing: make(map[peer.ID]bool), lastExpectedAt: m.now, nextLookup: w.createdAt}
	if w.followsFailure() {
		ps.lastExpectedAt = w.createdAt
	}
	ps.timer.Fire = func() { m.advanceSearch(w) }
	w.search = ps
	for _, s := range w.sessions {
		s.searching++
		s.leader = cmp.Or(s.leader, w)
	}
	m.advanceSearch(w)
}

// leads reports whether the want may ask many peers: it is its session's first search, or the session has members
// and they lack the block.
func (w *want) leads() bool {
	return slices.ContainsFunc(w.sessions, func(s *session) bool {
		return s.leader == w || s.leader == nil || len(s.members) > 0
	})
}

// advanceSearch takes the next step of a search. It runs whenever something is learnt about the want, and every
// searchPeriod until the want ends. The search goes on while the want is assigned, since that peer may fail.
func (m *Machine) advanceSearch(w *want) {
	ps := w.search
	if ps == nil {
		return
	}
	if m.assigneeHesitates(w) {
		m.takeBack(w, w.assignee) // this requeues the want for another peer
		m.askSpares(w)
		return
	}

	// Ask a known peer for the block, if one probably has it and has room.
	anyCandidate := false
	if w.assignee == nil {
		var r *remote
		r, anyCandidate = m.pick(w)
		if r != nil {
			m.becomeAssigned(w, r)
		}
	}

	// open counts the peers that may still answer, and fresh lists the connected ones that were not asked yet.
	open := m.openAsks(w)
	var fresh []*remote
	if anyCandidate && w.assignee == nil {
		open++ // a candidate is only busy, and will be asked
	} else {
		fresh = m.unasked(w)
	}
	if anyCandidate || w.expectsAnswer() {
		ps.lastExpectedAt = m.now
	}

	// Ask the next group of them, once the last group has answered or its time is up.
	left := len(fresh)
	if left > 0 && (open == 0 || !m.now.Before(ps.roundEnd)) {
		left = m.probe(w, fresh)
		open = m.openAsks(w)
	}

	// Look for further providers, and give up if nothing is left to wait for.
	if m.awaitsComing(w) {
		open++
	}
	m.maybeLookUp(w, open, left)
	if m.maybeFail(w, open, left) {
		return
	}
	m.alarms.Set(&ps.timer, m.now.Add(searchPeriod))
}

// awaitsComing reports whether a peer may send an unassigned block without a further request. When a long wait of that
// kind ends, the lookups begin anew: their results are old, and the peer may need another dial.
func (m *Machine) awaitsComing(w *want) bool {
	ps, was := w.search, w.search.coming
	ps.coming = w.assignee == nil && slices.ContainsFunc(m.order, func(r *remote) bool { return m.isComing(w, r) })
	switch {
	case ps.coming:
		ps.lastExpectedAt = m.now
	case was && w.assignee == nil && m.now.Sub(ps.began) >= UndialableTime:
		ps.began, ps.lookups = m.now, 0
	}
	return ps.coming
}

// assigneeHesitates reports whether a session's first want should move to another peer: its assignee has never sent
// anything, has not begun within hesitateTime, and another peer has sent HAVE. Later wants are not moved, because
// they queue at the peer, and a repeated want loses its position there.
func (m *Machine) assigneeHesitates(w *want) bool {
	h := w.assignee
	if h == nil || h.src.Blocks() > 0 || h.src.Partial > 0 {
		return false
	}
	hasTime := m.now.Sub(w.assignedAt) < max(hesitateTime, hesitateTrips*h.src.Window.RTT)
	if hasTime || !w.lastBlockAt().IsZero() {
		return false
	}
	return slices.ContainsFunc(w.asks, func(a ask) bool { return a.r != h && a.isUntriedHolder() })
}

// askSpares asks further peers that have sent HAVE for the block itself, after an assignee has hesitated. The number of asked
// peers doubles each time, or each liar would cost a round. Nothing is expected of a spare, so it counts as silent at once.
func (m *Machine) askSpares(w *want) {
	ps := w.search
	if ps == nil || w.assignee == nil {
		return
	}
	ps.spares = min(2*ps.spares+1, sparesMax)
	left := ps.spares

	for i := range w.asks {
		if a := &w.asks[i]; left > 0 && a.isUntriedHolder() && w.permits(a.r) && !m.isComing(w, a.r) {
			left--
			w.note(a.r, m.now, openBlock)
			w.note(a.r, m.now, silent)
			a.failures++
			m.ask(a.r, Entry{Cid: w.cid})
		}
	}
}

// isUntriedHolder reports whether the peer has sent HAVE, and can be asked for the block for the first time.
func (a *ask) isUntriedHolder() bool {
	return a.state == saidHave && a.failures == 0 && !a.r.src.IsStalled() && a.r.hasRoom(false)
}

// openAsks counts the peers that may still answer, and records the others as silent.
func (m *Machine) openAsks(w *want) int {
	open := 0
	for i := range w.asks {
		a := &w.asks[i]
		switch {
		case !a.state.open():
		case a.state == openHave && m.now.Sub(a.at) > a.r.src.IdleTimeout():
			w.note(a.r, m.now, silent)
		default:
			open++
		}
	}
	return open
}

// unasked lists the connected peers that were not asked yet, best first.
func (m *Machine) unasked(w *want) []*remote {
	var list []*remote
	for _, r := range m.order {
		if !r.src.IsStalled() && r.open < entriesMax && w.ask(r) == nil && w.permits(r) && !m.isComing(w, r) {
			list = append(list, r)
		}
	}
	slices.SortStableFunc(list, func(a, b *remote) int {
		return cmp.Or(a.rank()-b.rank(), cmp.Compare(a.src.Window.RTT, b.src.Window.RTT))
	})
	return list
}

// expectsAnswer reports whether a peer may still answer, or is busy with other wants. A stalled peer counts again
// only once it has answered something. If probing it counted, the pauses between probes would add to source.PromiseTime.
func (w *want) expectsAnswer() bool {
	return slices.ContainsFunc(w.asks, func(a ask) bool {
		if a.r.src.OnProbation() {
			return false
		}
		busy := a.state != saidDont && len(a.r.assigned) > 0
		return busy || a.state.open()
	})
}

// followsFailure reports whether another want of the same sessions has just been given up. This one has waited as
// long for the same peers, so it is given up as soon as it is clear that no other peer has it.
func (w *want) followsFailure() bool {
	return !slices.ContainsFunc(w.sessions, func(s *session) bool { return !s.justFailed })
}

// lastBlockAt returns when any of the want's sessions last received a block.
func (w *want) lastBlockAt() (last time.Time) {
	for _, s := range w.sessions {
		last = later(last, s.lastBlockAt)
	}
	return last
}

// probe asks the best of the peers for the block and a group of others whether
// they have it, so that a good guess costs no extra round trip. It returns how
// many of the group are still to be asked, because they are busy now.
func (m *Machine) probe(w *want, fresh []*remote) (busy int) {
	ps := w.search
	group := min(source.GuessesMin<<min(ps.round, 3), source.GuessesMax-ps.probed, len(fresh))
	if !w.leads() {
		group = min(group, 1)
	}
	for _, r := range fresh[:max(group, 0)] {
		switch {
		case w.assignee == nil && r.hasRoom(false):
			m.becomeAssigned(w, r)
		case w.leads() && !r.caps.BlocksOnly:
			m.askHave(w, r)
		default:
			busy++
			continue
		}
		ps.probed++
		ps.roundEnd = later(ps.roundEnd, m.now.Add(max(searchPeriod, 2*r.src.Window.RTT)))
	}
	ps.round++
	return busy
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// maybeFail gives the want up if nothing is left to try, and reports whether it did. open peers
// may still answer, and unasked ones were too busy to be asked.
func (m *Machine) maybeFail(w *want, open, unasked int) bool {
	if w.state() == wantAssigned || open > 0 {
		return false
	}
	ps, silence := w.search, m.hasSilentPeers(w)
	if silence && ps.silentSince.IsZero() {
		ps.silentSince = m.now // their time runs during lookups too
	}
	switch {
	case unasked > 0, m.awaitsProviders(w), m.now.Sub(ps.lastExpectedAt) < graceTime:
		return false
	case silence && m.toleratesSilence(w):
		return false
	case m.now.Sub(ps.began) < silenceTotalMax && m.screened(w, machine.Pending) > 0:
		return false
	}
	m.stats.Failed++
	m.do(Fail{Cid: w.cid, Reason: m.reason(w, silence)})
	for _, s := range w.sessions {
		s.justFailed = true
	}
	m.endWant(w, nil)
	return true
}

// hasSilentPeers reports whether a peer that may have the block has neither sent nor denied it.
func (m *Machine) hasSilentPeers(w *want) bool {
	return m.hasUnaskedBusyPeer(w) || slices.ContainsFunc(w.asks, func(a ask) bool {
		return !a.r.writtenOff() && (a.state == silent || a.state == provider || a.state == saidHave)
	})
}

// hasUnaskedBusyPeer reports whether a connected peer could not be asked yet because it is
// stalled or busy.
func (m *Machine) hasUnaskedBusyPeer(w *want) bool {
	return slices.ContainsFunc(m.order, func(r *remote) bool {
		return (r.src.OnProbation() || r.open >= entriesMax) && !r.writtenOff() && w.ask(r) == nil && w.permits(r)
	})
}

// toleratesSilence reports whether silent peers still have time.
func (m *Machine) toleratesSilence(w *want) bool {
	ps, lastBlock := w.search, w.lastBlockAt()
	return m.now.Sub(later(ps.lastExpectedAt, lastBlock)) < source.PromiseTime && m.now.Sub(later(ps.silentSince, lastBlock)) < silenceTotalMax
}

// awaitsProviders reports whether a dial or a lookup is still worth waiting for.
func (m *Machine) awaitsProviders(w *want) bool {
	ps := w.search
	if len(ps.dialing) > 0 {
		return true
	}
	futile := ps.allUndialable() && m.now.Sub(ps.lastFoundAt) >= UndialableTime
	return !futile && (ps.lookingUp || m.mayLookUp(w))
}

// reason explains why a search has failed.
func (m *Machine) reason(w *want, silence bool) Reason {
	ps := w.search
	r := Reason{Phase: PhaseNoProviders, Providers: len(ps.providers), Undialable: ps.undialable(), DialErr: ps.dialErr}
	r.Asked = m.screened(w, machine.Withheld) // they were asked whether they know the CID
	for _, a := range w.asks {
		if a.state != provider {
			r.Asked++
		}
	}
	switch {
	case silence:
		r.Phase = PhaseStalled
	case ps.allUndialable():
		r.Phase = PhaseUndialable
	case r.Providers > 0:
		r.Phase = PhaseRefused
	case r.Asked == 0 && !m.o.Search:
		r.Phase = PhaseNoPeers
	}
	return r
}
