package swarm

import (
	"slices"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
)

// This file applies permissions: which peers may be asked about a DAG, and which of its blocks a peer may see.

const (
	// refusalsMax is how many refused Opens of a peer are remembered. The oldest are evicted, and the peer repeats
	// those after refuseTime.
	refusalsMax = 64
	// reopensMax is how often a peer may invite us to repeat an Open of one DAG before refuseTime is over.
	reopensMax = 8
)

// refusal is an Open that was ended for lack of permission.
type refusal struct {
	channel uint32
	key     Key
	cause   cid.Cid // the block that the peer could not see
}

// permits reports whether any session of the fetch may name the DAG to the peer.
func (f *fetch) permits(id peer.ID) bool {
	return slices.ContainsFunc(f.ids, func(session uint64) bool {
		may := f.may[session]
		if may == nil {
			return (f.outsider == nil || !f.outsider(id)) && f.clearance(id).Allows()
		}
		return may(id) && (!f.public[session] || f.clearance(id).Allows())
	})
}

// clearanceFor returns a function for a peer's least clearance among the CIDs that an Open of the DAG names. The stops
// may be of another DAG. It looks no further than the first that is not cleared, since one proof often clears them all.
func (m *Machine) clearanceFor(key Key) func(peer.ID) machine.Clearance {
	if m.o.Clearance == nil {
		return func(peer.ID) machine.Clearance { return machine.Trusted }
	}
	stops := key.Stops()
	return func(id peer.ID) machine.Clearance {
		least := m.o.Clearance(id, key.Root)
		for _, c := range stops {
			stop := m.o.Clearance(id, c)
			least = min(least, stop)
			if !stop.Allows() {
				break
			}
		}
		return least
	}
}

// MayAsk reports whether a DAG may be named to a peer. One that is not being fetched may.
func (m *Machine) MayAsk(key Key, id peer.ID) bool {
	d := m.dags[key]
	return d == nil || d.fetch == nil || d.fetch.permits(id)
}

func (m *Machine) mayServe(r *remote, c cid.Cid) bool {
	return m.o.MayServe == nil || m.o.MayServe(r.id, c)
}

// forbiddenBlock returns a block because of which the DAG must look absent to the peer, or cid.Undef. That is any block
// that a walk must read and the peer may not have, or the root while only a fetch that excludes the peer knows of it.
func (m *Machine) forbiddenBlock(r *remote, key Key) cid.Cid {
	d := m.dags[key]
	if !m.mayServe(r, key.Root) {
		return key.Root
	}
	if d != nil && d.state == dagAsked && !m.MayAsk(key, r.id) {
		return key.Root
	}
	if d == nil || d.state != dagKnown || m.o.MayServe == nil {
		return cid.Undef
	}
	for _, c := range d.inner {
		if !m.mayServe(r, c) {
			return c
		}
	}
	for i, c := range d.leaves {
		if d.have.has(i) && c.Type() != cid.Raw && !m.mayServe(r, c) {
			return c
		}
	}
	return cid.Undef
}

// refuseIfForbidden ends the peer's channel if the DAG must look absent to it, and reports whether it did.
func (m *Machine) refuseIfForbidden(l *link) bool {
	cause := m.forbiddenBlock(l.r, l.d.key)
	if cause.Defined() {
		m.refuse(l, cause)
	}
	return cause.Defined()
}

// refuse ends the peer's channel as for an absent DAG, and remembers the refusal for liftRefusal.
func (m *Machine) refuse(l *link, cause cid.Cid) {
	r, x := l.r, refusal{l.theirs.number, l.d.key, cause}
	x.key.masked = false
	m.endTheirs(l, frame.EndUnknown)
	r.refusals = slices.DeleteFunc(r.refusals, func(o refusal) bool { return o.key == x.key })
	if !m.liftRefusal(r, x) { // the permission may have come during the Load
		r.refusals = append(r.refusals[max(0, len(r.refusals)+1-refusalsMax):], x)
	}
}

// liftRefusal reports whether the peer has gained the permission that it lacked. If so, it is invited to reopen,
// but only once the DAG turns out to be here: otherwise it would learn that the DAG used to be.
func (m *Machine) liftRefusal(r *remote, x refusal) bool {
	if !m.mayServe(r, x.cause) || m.forbiddenBlock(r, x.key).Defined() {
		return false
	}
	if d := m.dags[x.key]; d != nil && d.fetch != nil && d.fetch.permits(r.id) {
		m.inviteReopen(r, Checked{Channel: x.channel})
	} else {
		m.do(Check{Peer: r.id, Channel: x.channel, Cid: x.cause})
	}
	return true
}

// inviteReopen tells the peer to repeat a refused Open, by a Have on the ended channel.
func (m *Machine) inviteReopen(r *remote, e Checked) {
	if r.byTheirs(e.Channel) == nil {
		m.send(r, frame.Have{Channel: e.Channel})
	}
}

// reopenIfInvited opens a DAG again if a Have is for a channel that the peer has refused.
func (m *Machine) reopenIfInvited(r *remote, channel uint32) {
	l := find(r.links, func(l *link) bool { return l.mine.refused != 0 && l.mine.refused == channel })
	if l != nil && m.forgetRefusal(l) {
		m.seek(l.d)
	}
}

// forgetRefusal lets our channel be opened again at once if the peer has ended it as unknown, and reports whether it did.
func (m *Machine) forgetRefusal(l *link) bool {
	if l.mine.refused == 0 || l.reopens == reopensMax {
		return false
	}
	l.reopens++
	l.mine.refused, l.mine.reopenAt = 0, m.now
	return true
}

// shown returns the stored leaves that the peer may see.
func (l *link) shown() leaves {
	if l.hidden == nil {
		return l.d.have
	}
	shown := slices.Clone(l.d.have)
	for k, w := range l.hidden {
		shown[k] &^= w
	}
	return shown
}

func (l *link) shows(i int) bool { return l.d.have.has(i) && (l.hidden == nil || !l.hidden.has(i)) }

func (l *link) hide(i int) {
	if l.hidden == nil {
		l.hidden, l.queue.Shows = newLeaves(len(l.d.leaves)), l.shows
	}
	l.hidden.add(i)
}

// updateHidden recomputes which stored leaves are hidden from the peer.
func (m *Machine) updateHidden(l *link) {
	if m.o.MayServe == nil {
		return
	}
	l.hidden, l.queue.Shows = nil, nil
	for i, c := range l.d.leaves {
		if l.d.have.has(i) && !m.mayServe(l.r, c) {
			l.hide(i)
		}
	}
}

// splitVisible splits newly stored leaves into those that the peer may see, and those that it may
// not but has sent itself: they need an acknowledgement, which tells it nothing.
func (m *Machine) splitVisible(l *link, fresh []int) (shown, receipts []int) {
	for _, i := range fresh {
		if m.mayServe(l.r, l.d.leaves[i]) {
			shown = append(shown, i)
		} else {
			l.hide(i)
			if l.unstored[i] {
				receipts = append(receipts, i)
			}
		}
		delete(l.unstored, i)
	}
	return shown, receipts
}

func (m *Machine) restrict(e Restrict) {
	d := m.fetches[e.ID]
	if d == nil {
		return
	}
	d.fetch.may[e.ID], d.fetch.public[e.ID] = e.May, e.Public
	if e.May == nil {
		delete(d.fetch.may, e.ID)
	}
	m.admitAudience(d, e.Audience)
	m.reconsiderFetch(d)
}

// admitAudience keeps the bytes of earlier and later senders apart, unless they belong to one audience.
func (m *Machine) admitAudience(d *dag, audience string) {
	f := d.fetch
	if audience != "" && audience == f.audience {
		return
	}
	f.unmixed, f.slicing = true, false
	m.closeTails(d)
}

// reconsiderFetch applies a change of the sessions that fetch a DAG, or of their restrictions.
func (m *Machine) reconsiderFetch(d *dag) {
	for _, l := range slices.Clone(d.links) {
		m.reconsiderLink(l)
	}
	for _, r := range m.order {
		r.refusals = slices.DeleteFunc(r.refusals, func(x refusal) bool { return x.key == d.key && m.liftRefusal(r, x) })
	}
	m.seek(d)
}

func (m *Machine) reconsider(e Reconsider) {
	for _, r := range m.order {
		if len(e.Peers) > 0 && !slices.Contains(e.Peers, r.id) {
			continue
		}
		r.refusals = slices.DeleteFunc(r.refusals, func(x refusal) bool { return m.liftRefusal(r, x) })
		for _, l := range slices.Clone(r.links) {
			if f := l.d.fetch; len(e.Peers) > 0 && f != nil && len(f.may) > 0 && l.mine.refused != 0 {
				l.mine.reopenAt = m.now // its own view of us has probably changed too
			}
			m.reconsiderLink(l)
		}
	}
	for _, d := range m.inOrder() {
		if d.fetch != nil && (len(d.fetch.may) > 0 || m.o.Outsider != nil || m.o.Clearance != nil) {
			m.seek(d)
		}
	}
}

// reconsiderLink closes the channels that have lost their permission, and updates which leaves the peer sees on one
// that stays open.
func (m *Machine) reconsiderLink(l *link) {
	if f := l.d.fetch; f != nil && !f.permits(l.r.id) {
		m.closeMine(l)
		m.watch(l.r)
		if l.theirs.state == channelClosed {
			m.unlink(l)
		}
	}
	if l.theirs.state == channelClosed || l.theirs.state == channelOpening || m.refuseIfForbidden(l) || l.theirs.state != channelOpen {
		return
	}
	before := l.hidden
	m.updateHidden(l)
	m.miss(l, frame.MissGone, l.queue.Remove(func(i int) bool { return m.shownTail(l, i) == 0 }))
	var fresh []int
	for w, word := range before {
		for i := range inWord(w, word) {
			if l.shows(i) {
				fresh = append(fresh, i)
			}
		}
	}
	if len(fresh) > 0 {
		m.announceTo(l, rangesOf(fresh))
		m.uploads.Restocked()
	}
}
