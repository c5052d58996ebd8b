package swarm

import (
	"slices"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/leafset"
	"github.com/p2pnode/p2pnode/internal/exchange/skeleton"
)

// This file applies permissions: which blocks of a DAG a peer may see.

// refusalsMax is how many refused Opens of a peer are remembered. The oldest are evicted, and the peer repeats those by itself.
const refusalsMax = 64

// refusal is an Open that was ended for lack of permission.
type refusal struct {
	channel uint32
	key     skeleton.Key
	cause   cid.Cid // the block that the peer could not see
}

func (m *Machine) mayServe(r *remote, c cid.Cid) bool {
	return m.o.MayServe == nil || m.o.MayServe(r.id, c)
}

// forbiddenBlock returns a block because of which the DAG must look absent to the peer, or cid.Undef. That is any block
// that a walk must read and the peer may not have, or the root while only a download that excludes the peer knows of it.
func (m *Machine) forbiddenBlock(r *remote, key skeleton.Key) cid.Cid {
	d := m.dags[key]
	if !m.mayServe(r, key.Root) {
		return key.Root
	}
	if d != nil && d.state == dagAsked && d.download != nil && !d.download.Permits(r.source) {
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
		if d.have.Has(i) && c.Type() != cid.Raw && !m.mayServe(r, c) {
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
	r, x := l.r, refusal{l.theirs.number, l.d.key.Masked(false), cause}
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
	if d := m.dags[x.key]; d != nil && d.download != nil && d.download.Permits(r.source) {
		m.inviteReopen(r, Checked{Channel: x.channel})
	} else {
		m.Do(Check{Peer: r.id, Channel: x.channel, Cid: x.cause})
	}
	return true
}

// inviteReopen tells the peer to repeat a refused Open, by a Have on the ended channel.
func (m *Machine) inviteReopen(r *remote, e Checked) {
	if r.byTheirs(e.Channel) == nil {
		m.send(r, frame.Have{Channel: e.Channel})
	}
}

// shown returns the stored leaves that the peer may see.
func (l *link) shown() leafset.Set {
	if l.hidden == nil {
		return l.d.have
	}
	shown := slices.Clone(l.d.have)
	shown.RemoveAll(l.hidden)
	return shown
}

func (l *link) shows(i int) bool { return l.d.have.Has(i) && (l.hidden == nil || !l.hidden.Has(i)) }

func (l *link) hide(i int) {
	if l.hidden == nil {
		l.hidden, l.queue.Shows = leafset.New(len(l.d.leaves)), l.shows
	}
	l.hidden.Add(i)
}

// updateHidden recomputes which stored leaves are hidden from the peer.
func (m *Machine) updateHidden(l *link) {
	if m.o.MayServe == nil {
		return
	}
	l.hidden, l.queue.Shows = nil, nil
	for i, c := range l.d.leaves {
		if l.d.have.Has(i) && !m.mayServe(l.r, c) {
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

// ReconsiderPeers applies new answers of Options.MayServe and of the downloads, for these peers or for any if there are none.
func (m *Machine) ReconsiderPeers(peers []peer.ID) {
	for _, r := range m.order {
		if len(peers) > 0 && !slices.Contains(peers, r.id) {
			continue
		}
		r.refusals = slices.DeleteFunc(r.refusals, func(x refusal) bool { return m.liftRefusal(r, x) })
		for _, l := range slices.Clone(r.links) {
			m.reconsiderLink(l)
		}
	}
}

// reconsiderLink ends the peer's channel if it has lost its permission, and otherwise updates which leaves it sees.
func (m *Machine) reconsiderLink(l *link) {
	if l.theirs.state == channelClosed || l.theirs.state == channelOpening || m.refuseIfForbidden(l) || l.theirs.state != channelOpen {
		return
	}
	before := l.hidden
	m.updateHidden(l)
	m.miss(l, frame.MissGone, l.queue.Remove(func(i int) bool { return m.shownTail(l, i) == 0 }))
	var fresh []int
	for i := range before.All() {
		if l.shows(i) {
			fresh = append(fresh, i)
		}
	}
	if len(fresh) > 0 {
		m.announceTo(l, rangesOf(fresh))
		m.uploads.Restocked()
	}
}
