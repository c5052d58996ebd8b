package swap

import (
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/source"
)

// Limits of provider lookups.
const (
	// lookupDelay is how long connected peers get to answer before a lookup starts.
	lookupDelay = 200 * time.Millisecond
	lookupsMax  = 3
	lookupPause = 500 * time.Millisecond // after the first lookup, and doubled for the next
	// lookupsTime is how long into a search a lookup may still be repeated. In a bad network lookups
	// are slow, and the caller is owed an answer.
	lookupsTime  = 30 * time.Second
	providersMax = membersMax / 2 // members with which a session stops searching
	dialsMax     = 256            // dials under way or waiting
)

// waiters are the wants and sessions that wait for a Find or a Dial.
type waiters struct {
	wants    []cid.Cid
	sessions []*session
	named    []peer.ID // the first dialsMax providers of a Find
}

// searching yields the wants for these blocks that have a provider search.
func (m *Machine) searching(cids []cid.Cid) iter.Seq[*want] {
	return func(yield func(*want) bool) {
		for _, c := range cids {
			if w := m.wants[c]; w != nil && w.search != nil && !yield(w) {
				return
			}
		}
	}
}

// mayLookUp reports whether the want may start another lookup. One that follows a failure gets only one.
func (m *Machine) mayLookUp(w *want) bool {
	ps := w.search
	late := ps.lookups > 1 && m.now.Sub(ps.began) > lookupsTime
	return m.o.Search && !late && ps.lookups < lookupsMax && (ps.lookups == 0 || !w.followsFailure())
}

// maybeLookUp starts a lookup if one is due.
func (m *Machine) maybeLookUp(w *want, open, fresh int) {
	ps := w.search
	if ps.lookingUp || !m.mayLookUp(w) || m.now.Before(ps.nextLookup) {
		return
	}
	if open+fresh > 0 && m.now.Sub(w.createdAt) < lookupDelay {
		return
	}
	ps.lookingUp = true
	c := w.target()
	lk := m.lookups[c]
	if lk == nil {
		lk = &waiters{}
		m.lookups[c] = lk
		find := Find{Cid: c}
		for _, s := range w.sessions {
			find.Sessions = append(find.Sessions, s.id)
		}
		m.do(find)
	}
	lk.wants = appendNew(lk.wants, w.cid)
	lk.sessions = appendNew(lk.sessions, w.sessions...)

	// A lookup names each provider once, so a want that joins a running one has missed some.
	for _, id := range lk.named {
		if _, known := ps.providers[id]; !known && m.peers[id] == nil {
			ps.addProvider(id, m.now)
			m.dial(id, []cid.Cid{w.cid}, lk)
		}
	}
}

// target returns the CID to search for: the block itself, and if that has no provider, its session's root. Often
// only the root of a file is provided.
func (w *want) target() cid.Cid {
	if w.search.lookups > 0 && len(w.search.providers) == 0 {
		public := slices.IndexFunc(w.sessions, func(s *session) bool { return !s.secret })
		return w.sessions[max(public, 0)].root // an unrestricted session must not publish another's root
	}
	return w.cid
}

func (m *Machine) found(e Found) {
	lk := m.lookups[e.Cid]
	if lk == nil {
		return
	}
	delete(m.lookups, e.Cid)
	for w := range m.searching(lk.wants) {
		w.search.lookingUp = false
		w.search.lookups++
		if e.Err != nil && m.now.Sub(w.search.began) >= UndialableTime {
			w.search.lookups = lookupsMax // the lookup has waited for a peer to ask, and found none
		}
		w.search.nextLookup = m.now.Add(source.Jitter(m.rng, lookupPause<<(w.search.lookups-1)))
		m.advanceSearch(w)
	}
}

// leaveLookups stops the lookups that only this session waited for.
func (m *Machine) leaveLookups(s *session) {
	var stop []cid.Cid
	for c, lk := range m.lookups {
		lk.sessions = slices.DeleteFunc(lk.sessions, func(o *session) bool { return o == s })
		if len(lk.sessions) == 0 {
			stop = append(stop, c)
		}
	}
	slices.SortFunc(stop, func(a, b cid.Cid) int { return strings.Compare(a.KeyString(), b.KeyString()) })
	for _, c := range stop {
		m.do(StopFind{Cid: c})
	}
}

// provider handles a peer that a lookup has named. It becomes a candidate for the waiting wants, after a dial if it is
// not connected.
func (m *Machine) provider(e Provider) {
	lk := m.lookups[e.Cid]
	if lk == nil {
		return
	}
	if len(lk.named) < dialsMax {
		lk.named = append(lk.named, e.Peer)
	}

	// Lookups are repeated, and name the same peers again. A search skips one that it knows to be connected, being
	// dialled or unreachable.
	var fresh []cid.Cid // wants for which the peer was not named yet
	stale := false
	for _, c := range lk.wants {
		w := m.wants[c]
		if w == nil {
			continue
		}
		if w.search != nil {
			// A provider whose connection has ended is dialled again.
			undialable, known := w.search.providers[e.Peer]
			if known && (undialable || m.peers[e.Peer] != nil || m.dials[e.Peer] != nil) {
				stale = true
				continue
			}
			w.search.addProvider(e.Peer, m.now)
		}
		fresh = append(fresh, c)
	}
	if stale && len(fresh) == 0 {
		return
	}

	if r := m.peers[e.Peer]; r != nil {
		m.useProvider(r, fresh, lk.sessions)
	} else {
		m.dial(e.Peer, fresh, lk)
	}

	// The lookup can end once each of its sessions has enough members.
	needsMembers := func(s *session) bool { return len(s.members) < providersMax }
	if len(lk.sessions) > 0 && !slices.ContainsFunc(lk.sessions, needsMembers) {
		m.do(StopFind{Cid: e.Cid})
	}
}

func (m *Machine) dial(id peer.ID, cids []cid.Cid, lk *waiters) {
	d := m.dials[id]
	if d == nil {
		if len(m.dials) >= dialsMax {
			return
		}
		d = &waiters{}
		m.dials[id] = d
		m.do(Dial{Peer: id})
	}
	for w := range m.searching(cids) {
		w.search.dialing[id] = true
		d.wants = appendNew(d.wants, w.cid)
	}
	d.sessions = appendNew(d.sessions, lk.sessions...)
}

func (m *Machine) dialFailed(e DialFailed) {
	d := m.dials[e.Peer]
	if d == nil {
		return
	}
	delete(m.dials, e.Peer)
	for w := range m.searching(d.wants) {
		delete(w.search.dialing, e.Peer)
		w.search.providers[e.Peer] = true
		if ps := w.search; e.Peer == ps.first || !ps.providers[ps.first] {
			ps.dialErr = e.Err
		}
		m.advanceSearch(w)
	}
}

// useProvider adds a connected provider to the sessions, and makes it a candidate for the wants.
func (m *Machine) useProvider(r *remote, cids []cid.Cid, sessions []*session) {
	for _, s := range sessions {
		if m.sessions[s.id] == s {
			m.join(s, r)
		}
	}
	for _, c := range cids {
		w := m.wants[c]
		if w == nil {
			continue
		}
		switch a := w.ask(r); {
		case !w.permits(r):
			if w.search != nil {
				w.search.lastExpectedAt = m.now // a provider that has just connected needs time to earn its permission
			}
		case a == nil, a.state == silent && !r.src.IsStalled():
			w.note(r, m.now, provider)
		}
		m.advanceSearch(w)
	}
}

// introduce offers a new peer to the searches that dialled it, and to the sessions that permit it.
func (m *Machine) introduce(r *remote) {
	if d := m.dials[r.id]; d != nil {
		delete(m.dials, r.id)
		for w := range m.searching(d.wants) {
			delete(w.search.dialing, r.id)
		}
		m.useProvider(r, d.wants, d.sessions)
	}
	for _, s := range m.inOrder() {
		if s.permits(r) {
			m.introduceTo(s, r)
		}
	}
}

// introduceTo finds out whether a peer is of use to a session that permits it.
func (m *Machine) introduceTo(s *session, r *remote) {
	w := s.sample()
	if w == nil || s.member(r) != nil || len(s.members) >= providersMax {
		return
	}
	if w.search != nil {
		w.search.roundEnd = m.now // ask the newcomer at once
		m.advanceSearch(w)
	} else if w.ask(r) == nil && !r.caps.BlocksOnly && r.open < entriesMax && w.permits(r) {
		m.askHave(w, r)
	}
}

// appendNew appends the items that the list does not have yet.
func appendNew[T comparable](list []T, items ...T) []T {
	for _, x := range items {
		if !slices.Contains(list, x) {
			list = append(list, x)
		}
	}
	return list
}
