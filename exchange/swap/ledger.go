package swap

import (
	"container/list"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/exchange/internal/upload"
)

// Limits on what is kept for a peer.
const (
	owedMax = 1024 // wants
	lookMax = 256  // CIDs in one Look
	// answersMax is how many presences may wait for a peer that asks but does
	// not read.
	answersMax = 8 * owedMax
	// inlineMax is the block size in bytes up to which a question for HAVE is
	// answered with the block: it is as short as the answer.
	inlineMax = 1 << 10
)

// ledger is what one peer wants of us, and has got.
type ledger struct {
	wants    map[cid.Cid]*owed
	told     list.List // wants that are Told, oldest first
	look     list.List // wants that are Looking, and wait for a Look
	up       *upload.Peer
	queue    *upload.Queue    // found, and to be sent
	writes   map[uint64]write // by Seq
	receipts []receipt        // oldest first
	sent     int64            // bytes
}

// owed is one want of a peer.
type owed struct {
	cid      cid.Cid
	to       *remote
	have     bool // wants to know, not to have
	sendDont bool
	state    owedState
	number   int           // in the catalog, while it is queued
	place    *list.Element // in told or look, if it is in one
}

type owedState uint8

const (
	owedLooking owedState = iota // whether we have it
	owedKept                     // we have not; answered when we get it
	owedTold                     // we have not, and said so; told when we get it
	owedQueued                   // the block is to be sent
)

// become changes the want's state, and moves it to the ledger's list for that state.
func (o *owed) become(state owedState) {
	o.unlist()
	o.state = state
	switch state {
	case owedLooking:
		o.place = o.to.ledger.look.PushBack(o)
	case owedTold:
		o.place = o.to.ledger.told.PushBack(o)
	}
}

func (o *owed) unlist() {
	if o.place != nil { // a list ignores the elements of another
		o.to.ledger.look.Remove(o.place)
		o.to.ledger.told.Remove(o.place)
		o.place = nil
	}
}

// wanted takes a wantlist.
func (m *Machine) wanted(r *remote, e Received) {
	if e.Full {
		m.keepOnly(r, e.Entries)
	}
	for _, entry := range e.Entries {
		o := r.ledger.wants[entry.Cid]
		switch {
		case entry.Cancel:
			m.confirm(r, entry.Cid)
			if o != nil {
				m.settle(o)
			}
		case o == nil:
			m.stats.WantsIn++
			m.owe(r, entry)
		case o.state == owedQueued || o.state == owedLooking:
			o.have = o.have && entry.Have
		default: // Kept or Told: asked again, so answered again
			o.have, o.sendDont = entry.Have, entry.SendDontHave
			o.become(owedLooking)
		}
	}
	m.lookUp(r)
}

// keepOnly cancels all wants that are not among the entries.
func (m *Machine) keepOnly(r *remote, entries []Entry) {
	keep := make(map[cid.Cid]bool, len(entries))
	for _, e := range entries {
		keep[e.Cid] = !e.Cancel
	}
	for c, o := range r.ledger.wants {
		if !keep[c] {
			m.settle(o)
		}
	}
}

// owe records a new want. A full ledger forgets its oldest Told want, or else answers DONT_HAVE:
// never silence.
func (m *Machine) owe(r *remote, e Entry) {
	l := &r.ledger
	if len(l.wants) >= owedMax {
		if l.told.Len() == 0 {
			m.answer(r, e.Cid, false)
			return
		}
		m.settle(l.told.Front().Value.(*owed))
	}
	o := &owed{cid: e.Cid, to: r, have: e.Have, sendDont: e.SendDontHave}
	l.wants[e.Cid] = o
	m.owing[e.Cid] = append(m.owing[e.Cid], o)
	o.become(owedLooking)
}

// settle forgets a want that was answered or cancelled.
func (m *Machine) settle(o *owed) {
	l := &o.to.ledger
	if o.state == owedQueued && l.queue.Has(o.number) {
		l.queue.Remove(func(i int) bool { return i == o.number })
	}
	o.unlist()
	delete(l.wants, o.cid)
	rest := slices.DeleteFunc(m.owing[o.cid], func(x *owed) bool { return x == o })
	if len(rest) == 0 {
		delete(m.owing, o.cid)
	} else {
		m.owing[o.cid] = rest
	}
}

// answer queues a presence for the peer.
func (m *Machine) answer(r *remote, c cid.Cid, have bool) {
	switch o := &r.outbox; {
	case o.answers() >= answersMax:
		m.do(Report{Peer: r.id, Fault: FaultFlood})
	case have:
		o.haves = append(o.haves, c)
	default:
		o.dontHaves = append(o.dontHaves, c)
	}
	m.outboxes.Touch(&r.outbox.Outbox)
}

func (m *Machine) lookUp(r *remote) {
	l := &r.ledger
	if m.looking[r.id] || l.look.Len() == 0 {
		return
	}
	var cids []cid.Cid
	for range min(l.look.Len(), lookMax) {
		o := l.look.Front().Value.(*owed)
		o.unlist()
		cids = append(cids, o.cid)
	}
	m.looking[r.id] = true
	m.do(Look{Peer: r.id, Cids: cids})
}

// looked answers the wants of a Look. One that was made again meanwhile waits for the next.
func (m *Machine) looked(e Looked) {
	delete(m.looking, e.Peer)
	r := m.peers[e.Peer]
	if r == nil {
		return
	}
	for _, b := range e.Blocks {
		if o := r.ledger.wants[b.Cid]; o != nil && o.state == owedLooking && o.place == nil {
			m.grant(o, b.Size)
		}
	}
	m.lookUp(r)
}

// grant answers a want, knowing the size of the block, -1 if we have not got it.
func (m *Machine) grant(o *owed, size int) {
	r := o.to
	switch {
	case size >= 0 && o.have && size > inlineMax:
		m.answer(r, o.cid, true)
		m.settle(o)
	case size >= 0:
		m.becomeQueued(o, size)
	case o.sendDont:
		o.become(owedTold)
		m.answer(r, o.cid, false)
	default:
		o.become(owedKept)
	}
}

// held answers those that wait for blocks that we have now. A peer that was
// told that we have not got a block may have it from elsewhere by now: it is
// told, not sent.
func (m *Machine) held(blocks []Sized) {
	for _, b := range blocks {
		for _, o := range slices.Clone(m.owing[b.Cid]) {
			switch o.state {
			case owedKept, owedLooking:
				m.grant(o, b.Size)
			case owedTold:
				m.answer(o.to, o.cid, true)
				m.settle(o)
			}
		}
	}
}

// forgetLedger frees what was kept for a peer.
func (m *Machine) forgetLedger(r *remote) {
	r.ledger.queue.RemoveAll()
	for _, o := range r.ledger.wants {
		m.settle(o)
	}
	m.uploads.Remove(r.ledger.up)
	r.ledger = ledger{}
}
