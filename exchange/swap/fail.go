package swap

import "slices"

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
	case unasked > 0, m.awaitsProviders(w), m.now.Sub(ps.lastHope) < graceTime:
		return false
	case silence && m.toleratesSilence(w):
		return false
	}
	m.fail(w, m.reason(w, silence))
	return true
}

// hasSilentPeers reports whether a peer that may have the block has neither sent nor denied it.
func (m *Machine) hasSilentPeers(w *want) bool {
	return m.unheard(w) || slices.ContainsFunc(w.asks, func(a ask) bool {
		return !a.r.hopeless() && (a.state == silent || a.state == provider || a.state == saidHave)
	})
}

// unheard reports whether a connected peer could not be asked yet because it is
// stalled or busy.
func (m *Machine) unheard(w *want) bool {
	for _, r := range m.order {
		if (r.src.OnProbation() || r.open >= entriesMax) && !r.hopeless() && w.ask(r) == nil {
			return true
		}
	}
	return false
}

// toleratesSilence reports whether silent peers still have time.
func (m *Machine) toleratesSilence(w *want) bool {
	ps, fed := w.search, w.fed()
	return m.now.Sub(later(ps.lastHope, fed)) < silenceMax && m.now.Sub(later(ps.silentSince, fed)) < silenceTotalMax
}

// awaitsProviders reports whether a dial or a lookup is still worth waiting for.
func (m *Machine) awaitsProviders(w *want) bool {
	ps := w.search
	futile := ps.allUndialable() && m.now.Sub(ps.named) >= undialableTime
	return len(ps.dialing) > 0 || !futile && (ps.lookingUp || m.mayLookUp(w))
}

// reason explains why a search has failed.
func (m *Machine) reason(w *want, silence bool) Reason {
	ps := w.search
	r := Reason{Phase: PhaseNoProviders, Providers: len(ps.providers), Undialable: ps.undialable(), DialErr: ps.dialErr}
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
