package bitswap

import (
	"math"
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/exchange/alarm"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
)

const (
	// coalesceTime is how long an entry may wait for others to share its message.
	coalesceTime = time.Millisecond
	// resendMax is the longest pause before a wantlist is repeated that could not be sent.
	resendMax = 8 * Patience
)

// outbox gathers a peer's next Send.
type outbox struct {
	machine.Outbox
	receipts         []cid.Cid
	haves, dontHaves []cid.Cid
	sentFull         bool // the peer has been sent a full wantlist
	needsFull        bool // it needs a full wantlist now
	failures         int  // Sends in a row
	lastFlush        time.Time
	flushAt          alarm.Alarm
	resendAt         alarm.Alarm // after a failed Send
}

func (o *outbox) answers() int { return len(o.haves) + len(o.dontHaves) }

// hasMail reports whether there is anything to send to the peer.
func (r *remote) hasMail() bool {
	isNews := func(e *entry) bool { return e.isDue || (e.isListed && !e.isNeeded()) }
	return r.outbox.needsFull || len(r.outbox.receipts)+r.outbox.answers() > 0 || slices.ContainsFunc(r.wantlist.changed, isNews)
}

// sendReceipt cancels the last block of a message, as boxo cancels all. Bitswap has no other way to tell the sender that
// its uplink is free for the next peer.
func (m *Machine) sendReceipt(r *remote, c cid.Cid) {
	if len(r.outbox.receipts) < entriesMax {
		r.outbox.receipts = append(r.outbox.receipts, c)
		m.Outboxes.Touch(&r.outbox.Outbox)
	}
}

// flush sends the outbox, and reports whether it did. While the peer has other wants to answer, messages are at
// least coalesceTime apart.
func (m *Machine) flush(r *remote) bool {
	o := &r.outbox
	if !r.hasMail() {
		return false
	}
	if due := o.lastFlush.Add(coalesceTime); r.wantlist.open > 0 && m.Now.Before(due) {
		m.Alarms.Set(&o.flushAt, due)
		return false
	}
	m.send(r)
	return true
}

// send turns the peer's outbox into one Send. Entries beyond the limit stay for the next.
func (m *Machine) send(r *remote) {
	o, list := &r.outbox, &r.wantlist

	// The first wantlist is a full one. The peer may remember wants from a connection that has ended for us but not
	// yet for it, or from an earlier process.
	s := Send{Peer: r.id, Full: o.needsFull || (!o.sentFull && len(list.changed) > 0)}
	if s.Full {
		o.sentFull, o.needsFull, o.receipts = true, false, nil
		r.queueFullWantlist()
	}

	for _, c := range o.receipts {
		if list.entries[c] == nil {
			s.Entries = append(s.Entries, Entry{Cid: c, Cancel: true})
		}
	}
	n := 0
	for ; n < len(list.changed) && len(s.Entries) < 2*entriesMax; n++ {
		s.Entries = m.appendChange(s.Entries, r, list.changed[n])
	}
	list.changed = slices.Delete(list.changed, 0, n)

	s.Haves, s.DontHaves = o.haves, o.dontHaves
	o.receipts, o.haves, o.dontHaves, o.lastFlush = nil, nil, nil, m.Now
	m.Do(s)
}

// appendChange appends what the peer must be told of an entry, if anything.
func (m *Machine) appendChange(entries []Entry, r *remote, e *entry) []Entry {
	e.isChanged = false
	if e.isListed && !e.isNeeded() {
		r.remove(e)
		return append(entries, Entry{Cid: e.cid, Cancel: true})
	}
	if !e.isDue {
		return entries
	}

	e.isRepeated = e.isRepeated || e.isListed
	e.isDue, e.isListed = false, true
	r.wantlist.setUnanswered(e, e.unanswered+1)
	m.stats.WantsOut++

	// Priorities fall with each want, so that the peer serves them in the order of asking. A peer that knows no HAVE
	// answers with the block, or not at all.
	m.seq++
	sent := Entry{Cid: e.cid, Priority: int32(math.MaxInt32 - 1 - m.seq%(1<<30))}
	sent.Have, sent.SendDontHave = !e.wantsBlock && !r.caps.BlocksOnly, !r.caps.BlocksOnly
	switch {
	case e.wantsBlock:
	case e.priority == first:
		sent.Priority = math.MaxInt32
	case e.priority == last:
		sent.Priority = 0
	}
	return append(entries, sent)
}

// replaceWantlist makes the next Send to the peer a full wantlist.
func (m *Machine) replaceWantlist(r *remote) {
	r.outbox.needsFull = true
	m.Outboxes.Touch(&r.outbox.Outbox)
}

// queueFullWantlist queues every entry that the peer should keep, and no cancels. The scheduler has had its answer for
// a block that the peer lacks, so that entry is left out.
func (r *remote) queueFullWantlist() {
	for _, e := range r.wantlist.inOrder() {
		switch {
		case !e.isNeeded():
			r.remove(e)
		case e.isDue || e.unanswered > 0 || e.wantsBlock || e.probes > 0:
			e.isDue = true
			r.change(e)
		}
	}
}

func (m *Machine) sent(r *remote, e Sent) {
	o := &r.outbox
	m.Outboxes.Sent(&o.Outbox)
	m.startLook(r)
	o.needsFull = o.needsFull || e.Broken
	if !e.Failed {
		o.failures = 0
		return
	}

	// The message may or may not have arrived, so repeat the wantlist later.
	o.sentFull = false
	m.Alarms.Set(&o.resendAt, m.Now.Add(m.Jitter(backoff.Delay(Patience, resendMax, o.failures))))
	o.failures++
}

func (m *Machine) resendNow(r *remote, _ Resend) { m.replaceWantlist(r) }

// resend replaces the peer's wantlist, unless a Send has done so since one failed.
func (m *Machine) resend(r *remote) {
	if !r.outbox.sentFull {
		m.replaceWantlist(r)
	}
}
