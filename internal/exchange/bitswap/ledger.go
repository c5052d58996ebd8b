package bitswap

import (
	"container/list"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// Limits on a peer's ledger.
const (
	// activeWantsMax is how many wants of a peer are being answered, or kept for blocks that are not here.
	activeWantsMax = 1024
	// wantsMax includes those that wait in the backlog. Boxo and Helia ask for all links of a block
	// at once, up to 2¹⁶, and do not ask again after a DONT_HAVE.
	wantsMax = 1 << 16
	// wantsTotalMax is the number of wants of all peers, about 300 bytes each, beyond which no
	// peer gets more than activeWantsMax.
	wantsTotalMax = 1 << 18
	lookMax       = 256 // CIDs in one Look
	// answersMax is how many presences may wait for a peer that asks but does
	// not read. At half of it the backlog stops.
	answersMax = 8 * activeWantsMax
	// inlineMax is the block size in bytes up to which a WANT_HAVE is answered with the block, which is about as
	// short as a HAVE.
	inlineMax = 1 << 10
)

// ledger holds one peer's wants, and the replies that it has been sent.
type ledger struct {
	wants    map[cid.Cid]*inWant
	backlog  list.List // wants that are Waiting, oldest first
	look     list.List // wants that are Looking, and wait for a Look
	missing  list.List // wants that are Kept or Told, oldest first
	up       *upload.Peer
	queue    *upload.Queue    // found, and to be sent
	writes   map[uint64]write // by Seq
	receipts []receipt        // oldest first
	sent     int64            // bytes
}

// active returns the number of wants that count against activeWantsMax.
func (l *ledger) active() int { return len(l.wants) - l.backlog.Len() }

// inWant is one want that a peer has sent us.
type inWant struct {
	cid      cid.Cid
	to       *remote
	conn     string // the connection on which it came last
	have     bool   // WANT_HAVE instead of WANT_BLOCK
	sendDont bool
	withheld bool // the block was here, and the peer was not permitted
	state    inState
	number   int           // in the catalog, while it is queued
	place    *list.Element // in one of the ledger's lists, or nil
}

type inState uint8

const (
	inWaiting inState = iota // in the backlog, for one of the activeWantsMax slots
	inLooking                // the store is being asked for the block
	inKept                   // the block is missing; answered when it arrives
	inTold                   // DONT_HAVE was sent; answered again when the block arrives
	inQueued                 // the block is to be sent
)

// become changes the want's state, and moves it to the ledger's list for that state.
func (o *inWant) become(state inState) {
	o.unlist()
	o.state = state
	switch l := &o.to.ledger; state {
	case inWaiting:
		o.place = l.backlog.PushBack(o)
	case inLooking:
		o.place = l.look.PushBack(o)
	case inKept, inTold:
		o.place = l.missing.PushBack(o)
	}
}

func (o *inWant) unlist() {
	if l := &o.to.ledger; o.place != nil { // a list ignores the elements of another
		l.backlog.Remove(o.place)
		l.look.Remove(o.place)
		l.missing.Remove(o.place)
		o.place = nil
	}
}

// inWantKey is the key of Machine.inWants. The store knows a block by its multihash, so a block that is added under
// one CID also answers the wants for another version or codec.
func inWantKey(c cid.Cid) string { return string(c.Hash()) }

// receiveWantlist applies the entries of a message to the peer's ledger.
func (m *Machine) receiveWantlist(r *remote, e Received) {
	if e.Full {
		m.keepOnly(r, e.Entries)
	}

	for _, entry := range e.Entries {
		o := r.ledger.wants[entry.Cid]
		switch {
		case entry.Cancel:
			m.confirm(r, entry.Cid)
			if o != nil {
				m.removeInWant(o)
			}
		case o == nil:
			m.stats.WantsIn++
			m.addInWant(r, entry)
		case o.state == inKept || o.state == inTold: // asked again, so answered again
			o.have, o.sendDont = entry.Have, entry.SendDontHave
			o.become(inLooking)
		default: // not answered yet, so the two merge into the stronger request
			o.have = o.have && entry.Have
			o.sendDont = o.sendDont || entry.SendDontHave
		}

		// The want ends with the connection on which it came last: see connDown.
		o = r.ledger.wants[entry.Cid]
		if o != nil {
			o.conn = e.Conn
		}
	}

	m.startLook(r)
}

func (m *Machine) connDown(r *remote, e ConnDown) {
	for _, o := range r.ledger.wants {
		if o.conn == e.Conn {
			m.removeInWant(o)
		}
	}
	m.startLook(r)
}

// keepOnly cancels all wants that are not among the entries.
func (m *Machine) keepOnly(r *remote, entries []Entry) {
	keep := make(map[cid.Cid]bool, len(entries))
	for _, e := range entries {
		keep[e.Cid] = !e.Cancel
	}
	for c, o := range r.ledger.wants {
		if !keep[c] {
			m.removeInWant(o)
		}
	}
}

// addInWant puts a new want into the backlog. If the ledger is full, it answers DONT_HAVE rather than staying silent.
func (m *Machine) addInWant(r *remote, e Entry) {
	l := &r.ledger
	limit := wantsMax
	if m.inWantCount >= wantsTotalMax {
		limit = activeWantsMax
	}
	full := len(l.wants) >= limit
	if full && !m.evict(l) {
		m.sendPresence(r, e.Cid, false)
		return
	}
	o := &inWant{cid: e.Cid, to: r, have: e.Have, sendDont: e.SendDontHave}
	key := inWantKey(e.Cid)
	l.wants[e.Cid] = o
	m.inWants[key] = append(m.inWants[key], o)
	m.inWantCount++
	o.become(inWaiting)
}

// admit moves wants from the backlog to the free slots, as long as the peer reads its answers.
func (m *Machine) admit(r *remote) {
	l := &r.ledger
	for l.backlog.Len() > 0 && r.outbox.answers() < answersMax/2 {
		full := l.active() >= activeWantsMax
		if full && !m.evict(l) {
			return
		}
		l.backlog.Front().Value.(*inWant).become(inLooking)
	}
}

// evict forgets the oldest want for a block that is not here, and reports whether there was one.
// Helia never cancels a want, so such wants would otherwise fill its ledger for good.
func (m *Machine) evict(l *ledger) bool {
	if l.missing.Len() == 0 {
		return false
	}
	o := l.missing.Front().Value.(*inWant)
	if o.state == inKept {
		m.sendPresence(o.to, o.cid, false)
	}
	m.removeInWant(o)
	return true
}

// removeInWant forgets a want that was answered or cancelled.
func (m *Machine) removeInWant(o *inWant) {
	l := &o.to.ledger
	if o.state == inQueued && l.queue.Has(o.number) {
		l.queue.Remove(func(i int) bool { return i == o.number })
	}
	o.unlist()
	delete(l.wants, o.cid)
	m.inWantCount--
	key := inWantKey(o.cid)
	if rest := slices.DeleteFunc(m.inWants[key], func(x *inWant) bool { return x == o }); len(rest) == 0 {
		delete(m.inWants, key)
	} else {
		m.inWants[key] = rest
	}
}

// sendPresence queues a presence for the peer.
func (m *Machine) sendPresence(r *remote, c cid.Cid, have bool) {
	switch o := &r.outbox; {
	case o.answers() >= answersMax:
		m.Do(machine.Report{Peer: r.id, Fault: fault.ExchangeFlood})
	case have:
		o.haves = append(o.haves, c)
	default:
		o.dontHaves = append(o.dontHaves, c)
	}
	m.Outboxes.Touch(&r.outbox.Outbox)
}

// startLook starts the peer's next Look. It must be called after adding a want or freeing a slot.
func (m *Machine) startLook(r *remote) {
	m.admit(r)
	l := &r.ledger
	if m.looking[r.id] || l.look.Len() == 0 {
		return
	}
	var cids []cid.Cid
	for range min(l.look.Len(), lookMax) {
		o := l.look.Front().Value.(*inWant)
		o.unlist()
		cids = append(cids, o.cid)
	}
	m.looking[r.id] = true
	m.Do(Look{Peer: r.id, Cids: cids})
}

// looked answers the wants of a Look. One that was made again meanwhile waits for the next.
func (m *Machine) looked(e Looked) {
	delete(m.looking, e.Peer)
	r := m.peers[e.Peer]
	if r == nil {
		return
	}
	for _, b := range e.Blocks {
		if o := r.ledger.wants[b.Cid]; o != nil && o.state == inLooking && o.place == nil {
			m.answerWant(o, b.Size)
		}
	}
	m.startLook(r)
}

// answerWant answers a want, given the block's size, which is -1 if the store lacks it.
func (m *Machine) answerWant(o *inWant, size int) {
	r := o.to
	if size >= 0 && !m.mayServe(r, o.cid) {
		o.withheld, size = true, -1
	}
	switch {
	case size >= 0 && o.have && size > inlineMax:
		m.sendPresence(r, o.cid, true)
		m.removeInWant(o)
	case size >= 0:
		m.becomeQueued(o, size)
	case o.sendDont:
		o.become(inTold)
		m.sendPresence(r, o.cid, false)
	default:
		o.become(inKept)
	}
}

// answerKept answers the wants for blocks that we have now. A peer that was told DONT_HAVE may be
// getting the block elsewhere, so it is sent HAVE, if it will then ask again.
func (m *Machine) answerKept(blocks []machine.Sized) {
	if len(m.inWants) == 0 {
		return
	}
	for _, b := range blocks {
		for _, o := range slices.Clone(m.inWants[inWantKey(b.Cid)]) {
			switch {
			case !m.mayServe(o.to, o.cid):
				o.withheld = true
			case o.state == inTold && !o.to.caps.AsksOnce:
				m.sendPresence(o.to, o.cid, true)
				m.removeInWant(o)
			case o.state != inWaiting && o.state != inQueued:
				m.answerWant(o, b.Size)
			}
		}
	}
	for _, r := range m.order {
		m.startLook(r)
	}
}

// forgetLedger frees a peer's ledger.
func (m *Machine) forgetLedger(r *remote) {
	r.ledger.queue.RemoveAll()
	for _, o := range r.ledger.wants {
		m.removeInWant(o)
	}
	m.uploads.Remove(r.ledger.up)
	r.ledger = ledger{}
}
