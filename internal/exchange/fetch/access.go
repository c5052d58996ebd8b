package fetch

import (
	"slices"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
)

// This file decides to which sources a block or a DAG may be named. What several sessions want may be named to the
// sources that any of them permits, since that session reveals it anyway.

func (ses *session) isRestricted() bool { return ses.may != nil }

// isPublic reports whether a session hides nothing from strangers.
func (ses *session) isPublic() bool { return !ses.secret && !ses.by.Defined() }

// permits reports whether the session may name its blocks to a source. Unless it is secret, each needs a clearance too.
func (ses *session) permits(src *Source) bool {
	switch {
	case !src.isPeer():
		return ses.isPublic()
	case ses.may == nil:
		return !src.outsider
	}
	return ses.may(src.id)
}

func (s *Scheduler) isOutsider(id peer.ID) bool { return s.o.Outsider != nil && s.o.Outsider(id) }

// clearance returns the clearance to name a block to a source, for a session that is no secret.
func (s *Scheduler) clearance(src *Source, c cid.Cid) Clearance {
	if s.o.Clearance == nil || !src.isPeer() {
		return Trusted
	}
	return s.o.Clearance(src.id, c)
}

// hasWaiter reports whether a session that waits for the want permits the source, and has a matching clearance.
func (s *Scheduler) hasWaiter(w *want, src *Source, match func(Clearance) bool) bool {
	for _, n := range w.needs {
		for _, ses := range n.sessions {
			switch {
			case !ses.permits(src):
			case ses.secret && match(Trusted), !ses.secret && match(s.clearance(src, w.cid)):
				return true
			}
		}
	}
	return false
}

// permits reports whether a want may be named to a source by its CID.
func (s *Scheduler) permits(w *want, src *Source) bool { return s.hasWaiter(w, src, Clearance.Allows) }

// screened counts the peers that a session of the want would ask, and that have a certain clearance.
func (s *Scheduler) screened(w *want, c Clearance) int {
	if s.o.Clearance == nil {
		return 0
	}
	return count(s.sources, func(src *Source) bool { return s.hasWaiter(w, src, func(has Clearance) bool { return has == c }) })
}

// Permits reports whether the DAG may be named to a source.
func (d *Download) Permits(src *Source) bool {
	return slices.ContainsFunc(d.sessions, func(ses *session) bool {
		return ses.permits(src) && (ses.secret || d.clearance(src).Allows())
	})
}

// clearance returns a source's least clearance among the CIDs that name the DAG. The stops may be of another DAG. It
// looks no further than the first stop that is not cleared, since one proof often clears them all.
func (d *Download) clearance(src *Source) Clearance {
	least := d.s.clearance(src, d.dag.key.Root)
	for _, c := range d.dag.stops {
		if _, isInline := block.Inline(c); isInline { // no walk visits it
			continue
		}
		stop := d.s.clearance(src, c)
		least = min(least, stop)
		if !stop.Allows() {
			break
		}
	}
	return least
}

func (s *Scheduler) restrict(e Restrict) {
	ses := s.session(e.Session)
	ses.may, ses.audience, ses.secret = e.May, e.Audience, e.May != nil && !e.Public
	s.admitAudience(ses.download, e.Audience)
	s.reconsiderDownload(ses.download)
}

func (s *Scheduler) searchBy(e SearchBy) {
	ses := s.session(e.Session)
	ses.by = e.Root
	s.reconsiderDownload(ses.download)
}

// Reconsider says that Options.Outsider, Options.Clearance or a session's May has new answers for these peers, or for any
// if there are none.
func (s *Scheduler) Reconsider(peers []peer.ID) {
	var changed []*Source
	for _, src := range s.sources {
		if src.isPeer() && (len(peers) == 0 || slices.Contains(peers, src.id)) {
			src.outsider = s.isOutsider(src.id)
			changed = append(changed, src)
		}
	}

	for _, src := range changed {
		for _, u := range slices.Clone(src.suppliers) {
			if len(peers) > 0 && u.channel.isUnknown && slices.ContainsFunc(u.download.sessions, (*session).isRestricted) {
				u.channel.reopenAt = s.Now // its own view of us has probably changed too
			}
			s.reconsiderSupplier(u)
		}
		s.retract(src)
	}
	for _, d := range s.downloads {
		s.askPermitted(d, changed)
	}
}

// reconsiderDownload applies a change of a download's sessions, or of their restrictions.
func (s *Scheduler) reconsiderDownload(d *Download) {
	for _, u := range slices.Clone(d.suppliers) {
		s.reconsiderSupplier(u)
	}
	for _, src := range s.sources {
		s.retract(src)
	}
	if d.dag != nil {
		s.Catalog.Reconsider(d)
	}
	s.askPermitted(d, s.sources)
}

// reconsiderSupplier stops using a supplier that has lost its permission.
func (s *Scheduler) reconsiderSupplier(u *Supplier) {
	d, src := u.download, u.source
	u.trust = trustUnknown
	if !u.isClosed() && !d.Permits(src) {
		s.closeChannel(u)
		src.conceal()
	}
	if !slices.ContainsFunc(d.sessions, func(ses *session) bool { return ses.permits(src) }) {
		u.hasShown = false
		src.conceal() // a want that has just ended may have been a secret too
	}
	if d.dag != nil {
		d.dag.shortage.stale = true
	}
}

// retract withdraws the wants that may no longer be named to a source, without naming them once more.
func (s *Scheduler) retract(src *Source) {
	for _, w := range byAge(src.hinted) {
		if !s.permits(w, src) {
			s.unask(w, src)
			src.conceal()
		}
	}
}

func (src *Source) conceal() {
	if src.traits.Blocks != nil {
		src.traits.Blocks.Conceal()
	}
}

// narrow withdraws a want from the sources that only a departed session permitted, as if that session had been alone.
func (s *Scheduler) narrow(w *want) {
	if !slices.ContainsFunc(w.needs, func(n *need) bool { return n.searches && len(n.sessions) > 0 }) {
		s.endSearch(w)
	}
	for _, h := range slices.Clone(w.hints) {
		if !w.ended && !s.permits(w, h.source) {
			s.unask(w, h.source)
		}
	}
}

// unask forgets that a source was asked for a want by CID.
func (s *Scheduler) unask(w *want, src *Source) {
	if r := w.requestAt(src); r != nil && r.Leaf == ByCID {
		r.carrier.Cancel(r)
		s.end(r)
	}
	s.forgetHint(w, src)
	s.refresh(w)
}

// askPermitted has a download turn at once to sources that it may have been permitted to ask.
func (s *Scheduler) askPermitted(d *Download, sources []*Source) {
	s.seek(d)
	for _, src := range sources {
		s.inquireOfNewcomer(d, src)
	}
	if d.hunt.searching == 0 {
		return
	}

	for _, n := range d.needsByAge() {
		isNew := func(src *Source) bool { return n.want.hintOf(src) == nil && s.permits(n.want, src) }
		if n.searches && slices.ContainsFunc(sources, isNew) {
			n.want.search.roundEnd = s.Now
			s.wake(n.want)
		}
	}
}
