package fetch

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
)

// This file looks up the providers of a want, and dials them.

const (
	// lookupDelay is how long connected peers get to answer before a lookup starts.
	lookupDelay = 200 * time.Millisecond
	lookupsMax  = 3
	lookupPause = 500 * time.Millisecond // after the first lookup, and doubled for the next
	// lookupsTime is how long into a search a lookup may still be repeated. In a bad network lookups
	// are slow, and the caller is owed an answer.
	lookupsTime = 30 * time.Second
	// UndialableTime is how long a want waits for another provider when none so far could be reached. A lookup that meets
	// many dead peers ends much later. The driver seeks a provider's new address for as long.
	UndialableTime = 7 * time.Second
	// routersPause is how often a download whose servers are slow or failing asks the public routers for others.
	routersPause = 10 * time.Second

	providersMax = 16 // suppliers with which a download stops looking
	// dialsMax is how many dials are under way; further providers wait. It is also how many providers a want remembers.
	dialsMax = 256
)

// waiters are the wants and sessions that wait for a lookup or a dial. Some may have ended.
type waiters struct {
	wants    []cid.Cid
	sessions []*session
}

// lookup is a Find that is under way.
type lookup struct {
	waiters
	named []peer.ID // its first dialsMax providers
}

func (ps *search) count(state providerState) int {
	return count(ps.providers, func(p *provider) bool { return p.state == state })
}

func (ps *search) provider(id peer.ID) *provider {
	return find(ps.providers, func(p *provider) bool { return p.id == id })
}

// isAllUndialable reports whether providers were found and none could be reached.
func (ps *search) isAllUndialable() bool {
	return len(ps.providers) > 0 && ps.count(undialable) == len(ps.providers)
}

// searching lists the wants for these blocks that have a search.
func (s *Scheduler) searching(cids []cid.Cid) (list []*want) {
	for _, c := range cids {
		if w := s.wants[c]; w != nil && w.search != nil {
			list = append(list, w)
		}
	}
	return list
}

// mayLookUp reports whether the want may start another lookup. One that follows a failure gets only one.
func (s *Scheduler) mayLookUp(w *want) bool {
	ps := w.search
	isLate := ps.lookups > 1 && s.Now.Sub(ps.began) > lookupsTime
	return s.o.Search && !isLate && ps.lookups < lookupsMax && (ps.lookups == 0 || !w.followsFailure())
}

// awaitsProviders reports whether a dial or a lookup is still worth waiting for.
func (s *Scheduler) awaitsProviders(w *want) bool {
	ps := w.search
	if ps.count(dialling)+ps.count(awaitsDial) > 0 {
		return true
	}
	isFutile := ps.isAllUndialable() && s.Now.Sub(ps.foundAt) >= UndialableTime
	return !isFutile && (ps.lookingUp || s.mayLookUp(w))
}

// lookUp starts a lookup if one is due. hasHope says that a connected source may still answer.
func (s *Scheduler) lookUp(w *want, hasHope bool) {
	ps := w.search
	if ps.lookingUp || !s.mayLookUp(w) || s.Now.Before(ps.nextLookup) {
		return
	}
	if hasHope && s.Now.Sub(w.createdAt) < lookupDelay {
		return
	}

	ps.lookingUp = true
	c, sessions := w.target(), w.waiters()
	lk := s.lookups[c]
	if lk == nil {
		lk = new(lookup)
		s.lookups[c] = lk
		key := searchKey(c, sessions)
		s.Do(Find{Cid: c, Key: key, Public: key == c && s.mayAskRouters(w)})
	}
	lk.wants = with(lk.wants, w.cid)
	for _, ses := range sessions {
		lk.sessions = with(lk.sessions, ses)
	}

	// A lookup names each provider once, so a want that joins a running one has missed some.
	for _, id := range lk.named {
		if ps.provider(id) == nil && s.peers[id] == nil {
			s.addProvider(w, id)
		}
	}
	s.dialProviders(w)
}

// target returns the CID to search for: the block itself, and if that has no provider, its session's root. Often
// only the root of a file is provided.
func (w *want) target() cid.Cid {
	if w.search.lookups == 0 || len(w.search.providers) > 0 {
		return w.cid
	}
	sessions := w.waiters()
	public := slices.IndexFunc(sessions, func(ses *session) bool { return !ses.secret })
	return sessions[max(public, 0)].root // an unrestricted session must not publish another's root
}

// searchKey returns the CID that a lookup reveals to strangers: the block's own, unless a session has set another. It is
// undefined if all sessions are secret.
func searchKey(c cid.Cid, sessions []*session) (key cid.Cid) {
	for _, ses := range sessions {
		if ses.by.Defined() {
			return ses.by
		}
		if !ses.secret {
			key = c
		}
	}
	return key
}

// mayAskRouters reports whether a want's lookup goes to the public routers too. A server's outage makes all its wants
// search, and the routers would name the same server for each.
func (s *Scheduler) mayAskRouters(w *want) bool {
	wasLacked := slices.ContainsFunc(w.hints, func(h hint) bool { return h.source.traits.Server && h.state == lacked })
	for _, n := range w.needs {
		d := n.download
		if !slices.ContainsFunc(n.sessions, (*session).isPublic) {
			continue
		}
		hasServer := slices.ContainsFunc(d.suppliers, func(u *Supplier) bool { return u.source.traits.Server })
		if !hasServer || wasLacked || d.peersDeliver() {
			return true
		}
		if s.Now.Sub(d.hunt.routersAskedAt) >= routersPause {
			d.hunt.routersAskedAt = s.Now
			return true
		}
	}
	return false
}

func (s *Scheduler) found(e Found) {
	lk := s.lookups[e.Cid]
	if lk == nil {
		return
	}
	delete(s.lookups, e.Cid)

	for _, w := range s.searching(lk.wants) {
		ps := w.search
		ps.lookingUp = false
		ps.lookups++
		if e.Err != nil && s.Now.Sub(ps.began) >= UndialableTime {
			ps.lookups = lookupsMax // the lookup has waited for a peer to ask, and found none
		}
		ps.nextLookup = s.Now.Add(s.Jitter(lookupPause << (ps.lookups - 1)))
		s.wake(w)
	}
}

// leaveLookups stops the lookups that only this session waited for.
func (s *Scheduler) leaveLookups(ses *session) {
	byBytes := func(a, b cid.Cid) int { return strings.Compare(a.KeyString(), b.KeyString()) }
	for _, c := range slices.SortedFunc(maps.Keys(s.lookups), byBytes) {
		lk := s.lookups[c]
		if len(lk.sessions) == 1 && lk.sessions[0] == ses {
			s.Do(StopFind{Cid: c})
		}
		lk.sessions = without(lk.sessions, ses)
	}
}

// provider handles a peer that a lookup has named. It becomes a candidate for the waiting wants, after a dial if it is
// not connected.
func (s *Scheduler) provider(e Provider) {
	lk := s.lookups[e.Cid]
	if lk == nil {
		return
	}
	if len(lk.named) < dialsMax {
		lk.named = append(lk.named, e.Peer)
	}

	// Lookups are repeated, and name the same peers again. Only one whose connection has ended is dialled again.
	wants, src := s.searching(lk.wants), s.peers[e.Peer]
	var fresh []cid.Cid
	for _, w := range wants {
		if p := w.search.provider(e.Peer); p == nil || (p.state == reached && src == nil) {
			s.addProvider(w, e.Peer)
			fresh = append(fresh, w.cid)
		}
	}
	switch {
	case len(wants) > 0 && len(fresh) == 0:
		return
	case src != nil:
		s.useProvider(src, waiters{fresh, lk.sessions})
	default:
		s.dial(e.Peer, waiters{fresh, lk.sessions})
	}

	needsMore := func(ses *session) bool { return ses.download.shown() < providersMax }
	if len(lk.sessions) > 0 && !slices.ContainsFunc(lk.sessions, needsMore) {
		s.Do(StopFind{Cid: e.Cid})
	}
}

// Provides reports that the running lookup for a block has named a source that needs no dial.
func (src *Source) Provides(c cid.Cid) {
	hasEnough := func(ses *session) bool { return ses.download.hasEnoughServers(src) }
	if lk := src.s.lookups[c]; lk != nil && !slices.ContainsFunc(lk.sessions, hasEnough) {
		src.s.useProvider(src, lk.waiters)
	}
}

// hasEnoughServers reports whether a further server would be one too many.
func (d *Download) hasEnoughServers(src *Source) bool {
	return count(d.suppliers, func(u *Supplier) bool { return u.source.traits.Server && u.source != src }) >= providersMax
}

func (s *Scheduler) addProvider(w *want, id peer.ID) {
	ps := w.search
	if p := ps.provider(id); p != nil {
		p.state = awaitsDial
	} else if len(ps.providers) < dialsMax {
		ps.providers = append(ps.providers, &provider{id: id})
	}
	ps.foundAt = s.Now
}

// dialProviders dials the providers of a want that have had to wait.
func (s *Scheduler) dialProviders(w *want) {
	for _, p := range w.search.providers {
		if p.state != awaitsDial {
			continue
		}
		all := waiters{[]cid.Cid{w.cid}, w.waiters()}
		if src := s.peers[p.id]; src != nil {
			s.useProvider(src, all)
		} else {
			s.dial(p.id, all)
		}
	}
}

func (s *Scheduler) dial(id peer.ID, all waiters) {
	d := s.dials[id]
	if d == nil {
		if len(s.dials) >= dialsMax {
			return
		}
		d = new(waiters)
		s.dials[id] = d
		s.Do(Dial{Peer: id})
	}

	for _, w := range s.searching(all.wants) {
		if p := w.search.provider(id); p != nil {
			p.state = dialling
			d.wants = with(d.wants, w.cid)
		}
	}
	for _, ses := range all.sessions {
		d.sessions = with(d.sessions, ses)
	}
}

func (s *Scheduler) dialFailed(e DialFailed) {
	d := s.dials[e.Peer]
	if d == nil {
		return
	}
	delete(s.dials, e.Peer)

	for _, w := range s.searching(d.wants) {
		if p := w.search.provider(e.Peer); p != nil {
			p.state, p.err = undialable, e.Err
			s.wake(w)
		}
	}
}

// endDial gives a new source to the searches that have dialled it.
func (s *Scheduler) endDial(src *Source) {
	if d := s.dials[src.id]; d != nil && src.traits.Blocks != nil {
		delete(s.dials, src.id)
		s.useProvider(src, *d)
	}
}

// useProvider makes a connected provider a supplier of the sessions, and a candidate for the wants.
func (s *Scheduler) useProvider(src *Source, all waiters) {
	for _, ses := range all.sessions {
		if s.sessions[ses.id] == ses && ses.permits(src) {
			s.noteShown(ses.download, src)
		}
	}

	for _, w := range s.searching(all.wants) {
		if p := w.search.provider(src.id); p != nil {
			p.state = reached
		}
		switch {
		case src.traits.Blocks == nil || !s.permits(w, src):
			w.search.openAt = s.Now // a provider that has just connected needs time to earn its permission
		case w.hintOf(src) == nil:
			w.note(src, named)
		}
		s.wake(w)
	}
}
