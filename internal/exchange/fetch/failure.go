package fetch

import (
	"slices"
	"time"
)

// This file decides when a search has failed.

// lingerTime is how long a want survives after the last source that might have answered: another may still connect.
const lingerTime = 2 * time.Second

// giveUp ends a want that no source is asked about, unless something may still come of waiting.
func (s *Scheduler) giveUp(w *want) {
	ps, hasSilence := w.search, s.hasSilentSources(w)
	if hasSilence && ps.silentSince.IsZero() {
		ps.silentSince = s.Now // their time runs during lookups too
	}

	switch {
	case s.awaitsProviders(w), s.Now.Sub(later(ps.openAt, ps.expectedAt)) < lingerTime:
		return
	case hasSilence && s.toleratesSilence(w):
		return
	case s.Now.Sub(ps.began) < 2*promiseTime && s.screened(w, Pending) > 0:
		return
	case slices.ContainsFunc(w.needs, s.mayComeOnChannel):
		return
	}

	s.failed++
	s.Do(Fail{Cid: w.cid, Reason: s.reason(w, hasSilence)})
	for _, n := range slices.Clone(w.needs) {
		n.download.hunt.justFailed = true
		for _, ses := range slices.Clone(n.sessions) {
			s.removeWaiter(ses, n)
		}
	}
}

// mayComeOnChannel reports whether a need's DAG may still bring it. A leaf may as long as new ones keep appearing in
// the crowd: one of its peers has a source that we cannot reach, and may have to wait there.
func (s *Scheduler) mayComeOnChannel(n *need) bool {
	d := n.download
	switch {
	case len(n.sessions) == 0:
		return false
	case n.isHeldBack() || !n.byCID:
		return true
	case n.leaf == ByCID:
		return false
	}
	hasCrowd := slices.ContainsFunc(d.suppliers, func(u *Supplier) bool {
		return u.isLeecher && !u.source.isStalled() && d.Permits(u.source)
	})
	return s.isOffered(d, n.leaf) || (hasCrowd && s.Now.Sub(d.dag.shortage.appearedAt) < promiseTime)
}

// awaitsComing reports whether a source may send the block without a further request: it is stalled and owes it, or its
// channel covers it. When a long wait of that kind ends, the lookups begin anew: their results are old, and the peer
// may need another dial.
func (s *Scheduler) awaitsComing(w *want) bool {
	ps := w.search
	isComing := slices.ContainsFunc(s.sources, func(src *Source) bool {
		isOwed := src.isStalled() && !src.isMute() && w.requestAt(src) != nil
		return isOwed || w.isCovered(src)
	})
	if ps.wasComing && !isComing && w.isFree() && s.Now.Sub(ps.began) >= UndialableTime {
		ps.began, ps.lookups = s.Now, 0
	}
	ps.wasComing = isComing
	return isComing
}

// expectsAnswer reports whether a source may still answer, or is busy with other wants. A stalled source counts again
// only once it has answered something, or its retries would add to promiseTime.
func (w *want) expectsAnswer() bool {
	if slices.ContainsFunc(w.requests, func(r *Request) bool { return !r.source().isOnProbation() }) {
		return true
	}
	return slices.ContainsFunc(w.hints, func(h hint) bool {
		isBusy := h.isLikely() && h.source.requests > 0
		return !h.source.isOnProbation() && (isBusy || h.state == inquired)
	})
}

// followsFailure reports whether another want of the same downloads has just been given up. This one has waited as
// long for the same sources, so it is given up as soon as it is clear that no other has it.
func (w *want) followsFailure() bool {
	return !slices.ContainsFunc(w.needs, func(n *need) bool { return !n.download.hunt.justFailed })
}

// hasSilentSources reports whether a source that may have the block has neither sent nor denied it, or could not be
// asked yet because it is stalled or busy.
func (s *Scheduler) hasSilentSources(w *want) bool {
	return slices.ContainsFunc(s.sources, func(src *Source) bool {
		if src.isWrittenOff() || src.traits.Blocks == nil {
			return false
		}
		if h := w.hintOf(src); h != nil {
			return h.isLikely() || h.state == requested
		}
		return (src.isOnProbation() || !src.takesInquiry()) && w.mayGuessAt(src) && s.permits(w, src)
	})
}

// toleratesSilence reports whether silent sources still have time. They have promiseTime, counted from the last block
// of the want's downloads, and twice that however many new ones promise the block.
func (s *Scheduler) toleratesSilence(w *want) bool {
	var lastBlockAt time.Time
	for _, n := range w.needs {
		lastBlockAt = later(lastBlockAt, n.download.lastBlockAt)
	}
	ps := w.search
	return s.Now.Sub(later(ps.expectedAt, lastBlockAt)) < promiseTime && s.Now.Sub(later(ps.silentSince, lastBlockAt)) < 2*promiseTime
}

// reason explains why a search has failed.
func (s *Scheduler) reason(w *want, hasSilence bool) Reason {
	ps := w.search
	r := Reason{Phase: PhaseNoProviders, Providers: len(ps.providers), Undialable: ps.count(undialable)}
	for k, p := range ps.providers {
		if p.state == undialable && (k == 0 || ps.providers[0].state != undialable) { // the first may be a ticket's issuer
			r.DialErr = p.err
		}
	}
	r.Asked = s.screened(w, Withheld) // they were asked whether they know the CID
	r.Asked += count(w.hints, func(h hint) bool { return h.state != named && h.source.isPeer() })

	switch {
	case hasSilence:
		r.Phase = PhaseStalled
	case ps.isAllUndialable():
		r.Phase = PhaseUndialable
	case r.Providers > 0:
		r.Phase = PhaseRefused
	case r.Asked == 0 && !s.o.Search:
		r.Phase = PhaseNoPeers
	}
	return r
}
