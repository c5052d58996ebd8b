package fetch

import (
	"cmp"
	"slices"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/skeleton"
)

// session is one caller's interest in blocks.
type session struct {
	id       uint64
	download *Download
	root     cid.Cid // a peer that has it probably has the rest, which often has no provider records

	hasDAG bool
	order  Order
	at     int   // the leaf that a Forward reader has reached
	older  Older // see Reuse

	may      func(peer.ID) bool // see Restrict
	audience string
	secret   bool    // it is restricted, and not public
	by       cid.Cid // see SearchBy
}

// session returns the session with an ID. A new one has a download of its own.
func (s *Scheduler) session(id uint64) *session {
	ses := s.sessions[id]
	if ses == nil {
		ses = &session{id: id, download: s.newDownload()}
		ses.download.sessions = []*session{ses}
		s.sessions[id] = ses
	}
	return ses
}

func (s *Scheduler) want(e Want) {
	ses := s.session(e.Session)
	for _, c := range e.Cids {
		ses.root = cmp.Or(ses.root, c)
		s.addWaiter(ses, c, e.Awaited)
	}
}

// addWaiter makes a session wait for a block.
func (s *Scheduler) addWaiter(ses *session, c cid.Cid, awaited bool) {
	n := s.need(ses.download, c)
	isRepeated := slices.Contains(n.sessions, ses)
	n.sessions = with(n.sessions, ses)
	n.awaited = n.awaited || awaited
	s.place(n)

	if isRepeated && n.place != nil {
		n.download.queue.MoveToFront(n.place)
		n.download.hunt.urgent = n
	}
}

func (s *Scheduler) drop(e Drop) {
	ses := s.sessions[e.Session]
	if ses == nil {
		return
	}
	for _, c := range e.Cids {
		if n := s.needOf(ses.download, c); n != nil {
			s.removeWaiter(ses, n)
		}
	}
}

// removeWaiter ends a session's wait for a block. A leaf may still be fetched as a part of its DAG.
func (s *Scheduler) removeWaiter(ses *session, n *need) {
	if !slices.Contains(n.sessions, ses) {
		return
	}
	n.sessions = without(n.sessions, ses)
	switch {
	case len(n.sessions) > 0:
	case n.leaf == ByCID:
		s.removeNeed(n)
		return
	default:
		n.byCID, n.awaited = false, false
	}
	s.narrow(n.want)
	s.refresh(n.want)
}

// fetchDAG gives a session its DAG. If other sessions fetch that already, it joins their download.
func (s *Scheduler) fetchDAG(e DAG) {
	ses, key := s.session(e.Session), skeleton.NewKey(e.Root, e.Stops)
	if ses.hasDAG {
		if ses.order == OnDemand && e.Order == Rarest && s.dags[key] == ses.download {
			ses.order = Rarest
			s.touch(ses.download)
		}
		return
	}

	ses.hasDAG, ses.root, ses.order = true, e.Root, e.Order
	if d := s.dags[key]; d != nil {
		s.join(ses, d)
	} else {
		s.beginDAG(ses.download, key)
	}
	g := ses.download.dag
	g.eager = g.eager || e.Eager
	s.touch(ses.download)
}

// join moves a session to a download, with the wants and the suppliers of its own.
func (s *Scheduler) join(ses *session, d *Download) {
	old := ses.download
	ses.download, old.sessions = d, nil
	d.sessions = append(d.sessions, ses)
	d.hunt.justFailed = false

	for _, u := range old.suppliers {
		if u.hasShown {
			s.noteShown(d, u.source)
		}
	}
	for _, n := range old.needsByAge() {
		s.addWaiter(ses, n.want.cid, n.awaited)
		s.removeNeed(n)
	}
	s.endDownload(old)

	if slices.ContainsFunc(d.sessions, (*session).isRestricted) {
		s.admitAudience(d, ses.audience)
		s.reconsiderDownload(d)
	}
}

func (s *Scheduler) closeSession(id uint64) {
	ses := s.sessions[id]
	if ses == nil {
		return
	}
	delete(s.sessions, id)

	d := ses.download
	if len(d.sessions) == 1 {
		s.endDAG(d)
	}
	for _, n := range d.needsByAge() {
		s.removeWaiter(ses, n)
	}
	d.sessions = without(d.sessions, ses)
	s.leaveLookups(ses)

	if len(d.sessions) == 0 {
		s.endDownload(d)
	} else if slices.ContainsFunc(d.sessions, (*session).isRestricted) {
		s.reconsiderDownload(d)
	}
}

// isRead reports whether a session of the download has a reader, which gives it priority over bulk downloads.
func (d *Download) isRead() bool {
	return slices.ContainsFunc(d.sessions, func(ses *session) bool { return ses.order != Rarest })
}

// IsOnDemand reports whether the download fetches only the leaves that its sessions name.
func (d *Download) IsOnDemand() bool {
	return !slices.ContainsFunc(d.sessions, func(ses *session) bool { return ses.order != OnDemand })
}
