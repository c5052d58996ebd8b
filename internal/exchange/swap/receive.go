package swap

import (
	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/flow"
	"github.com/p2pnode/p2pnode/internal/exchange/source"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// received handles a peer's bitswap message: first its answers to our wants, and then its own wantlist.
func (m *Machine) received(r *remote, e Received) {
	if e.JunkSize > 0 {
		m.junk(r, e.JunkSize)
	}
	before := m.stats.BytesIn
	for _, b := range e.Blocks {
		if m.isConnected(r) {
			m.block(r, b)
		}
	}
	if len(e.Blocks) > 1 {
		r.batch = int(m.stats.BytesIn - before)
	}
	if !m.isConnected(r) {
		return // banned for junk
	}
	for _, c := range e.Haves {
		m.have(r, c)
	}
	for _, c := range e.DontHaves {
		m.dontHave(r, c)
	}
	m.watch(r)
	if e.Full || len(e.Entries) > 0 {
		m.receiveWantlist(r, e)
	}
}

// receiving counts the bytes of an incomplete message, so that a peer that sends a large block over a slow link is
// neither silent nor of unknown speed.
func (m *Machine) receiving(r *remote, e Receiving) {
	if r.arriving == 0 && len(r.assigned) > 0 {
		r.sends = r.assigned[0]
		r.beganAt = m.now
	}
	if r.sends != nil {
		r.arriving = min(r.arriving+e.Size, block.SizeMax)
	}
	if len(r.assigned) == 0 {
		return
	}
	r.progress(m.now)
	r.src.Receiving(m.now, e.Size)
	r.src.Partial = min(r.src.Partial, flow.WindowMax) // not every message turns out to hold blocks

	// Until its first block, only these bytes show that a peer is slow, and the next review may be seconds away.
	if r.src.Blocks() == 0 {
		m.touchSessions(r)
	}
}

// block takes a verified block from a peer. One that is not wanted is a duplicate if its want has ended lately, and
// junk otherwise.
func (m *Machine) block(r *remote, b block.Block) {
	r.arriving, r.sends = 0, nil
	w := m.wantFrom(r, b.Cid())
	if w == nil {
		if m.ended.has(m.now, b.Cid()) || m.unanswered.has(m.now, b.Cid()) {
			m.stats.DupBlocks++
			m.stats.DupBytes += int64(b.Size())
			m.joinProbed(r, b.Cid())
			m.noteUseful(r)
			return
		}
		m.junk(r, b.Size())
		return
	}

	// A kept promise earns back lost credit. The measurements come before endWant, which forgets the request.
	m.stats.BlocksIn++
	m.stats.BytesIn += int64(b.Size())
	if a := w.ask(r); a != nil && a.promised && r.record.credit < 0 {
		r.record.credit++
	}
	m.sampleRTT(r, w)
	r.overtake(w)
	m.noteUseful(r)
	r.src.Delivered(m.now, b.Size())
	for _, s := range w.sessions {
		s.noteDelivery(m, r, b)
	}

	m.do(Deliver{Block: b, From: r.id})
	m.endWant(w, r)
}

// noteUseful records that the peer has sent a block. If it was on probation, it may be asked again for the wants
// that it left unanswered.
func (m *Machine) noteUseful(r *remote) {
	if r.src.OnProbation() {
		for _, w := range inOrder(r.asked) {
			if a := w.ask(r); a.state == silent && a.failures == 0 {
				if a.isOnWantlist() {
					m.cancel(r, w.cid, a.again)
				}
				w.forget(r)
			}
		}
		m.touchSessions(r)
	}
	r.progress(m.now)
	m.watch(r)
}

// sampleRTT takes a round trip sample from an answer about w.
func (m *Machine) sampleRTT(r *remote, w *want) {
	if a := w.ask(r); a != nil && a.state.open() && !a.again {
		r.src.Window.RoundTrip(m.now.Sub(a.at))
	}
}

// have handles a peer's HAVE. The peer joins the sessions that want the block, and the want is queued again, so that
// the block can be requested from it.
func (m *Machine) have(r *remote, c cid.Cid) {
	w := m.wantFrom(r, c)
	if w == nil {
		m.joinProbed(r, c)
		return
	}
	a := w.ask(r)
	if a == nil || a.failures > retriesMax {
		return // it was not asked, or has failed too often
	}
	m.sampleRTT(r, w)
	if a.state == openBlock && w.assignee == r {
		return // it has been asked for the block already
	}
	w.note(r, m.now, saidHave)
	a.promised = true
	for _, s := range w.sessions {
		m.join(s, r)
	}
	m.requeue(w)
}

// joinProbed adds a peer to the sessions whose probe it has answered after the block had already arrived.
func (m *Machine) joinProbed(r *remote, c cid.Cid) {
	for _, s := range m.inOrder() {
		if s.probed == c {
			m.join(s, r)
		}
	}
}

// dontHave handles a DONT_HAVE, and looks for another peer.
func (m *Machine) dontHave(r *remote, c cid.Cid) {
	w := m.wantFrom(r, c)
	if w == nil {
		return
	}
	a := w.ask(r)
	if a == nil { // forgotten by noteUseful, or never asked
		if len(r.outbox.entries) < entriesMax {
			m.cancel(r, c, false)
		}
		return
	}

	// A peer that denies a block after its HAVE has broken a promise. The sessions count a miss only if the peer
	// was asked for the block itself or had fallen silent, not for a timely answer to a WANT_HAVE.
	m.sampleRTT(r, w)
	if a.promised {
		a.failures++
		m.penalise(r)
	}
	asked := a.state == openBlock || a.state == silent
	w.note(r, m.now, saidDont)
	r.progress(m.now)
	for _, s := range w.sessions {
		if b := s.member(r); b != nil && asked {
			b.hits, b.misses = 0.95*b.hits, 0.95*b.misses+1
		}
	}

	m.release(w, r)
	m.requeue(w)
	m.advanceSearch(w)
}

// junk charges a peer for unrequested bytes.
func (m *Machine) junk(r *remote, size int) {
	m.stats.JunkBytes += int64(size)
	if gone := m.now.Sub(r.record.struck); gone > strikeTime {
		r.record.strikes = max(0, r.record.strikes-int(gone/strikeTime))
		r.record.struck = m.now
	}
	r.record.strikes++
	r.record.junk += size
	r.record.credit--
	m.do(Report{Peer: r.id, Fault: fault.ExchangeJunk})
	if r.record.strikes >= strikesMax || r.record.junk > junkMax {
		m.do(Ban{Peer: r.id, For: source.BanTime})
		m.peerDown(r.id)
		return
	}
	if len(r.assigned) > 0 {
		// Most likely a corrupt copy of the oldest: do not wait for more.
		m.giveUp(r.assigned[0], r)
	}
}
