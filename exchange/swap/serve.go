package swap

import (
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/exchange/flow"
	"github.com/p2pnode/p2pnode/exchange/internal/upload"
)

// Limits on serving.
const (
	// slotFree is how large a reply may be that takes no slot.
	slotFree = 16 << 10
	// stuckTime is how long a reply counts against what the fast may have, and has a
	// slot while nothing of it is written.
	stuckTime = 2 * time.Second
)

// ready reports whether another reply may begin.
func (l *ledger) ready() bool {
	return len(l.replies) < l.pipeline.Depth()
}

// activate puts a peer in line to be served.
func (m *Machine) activate(r *remote) {
	if l := &r.ledger; !l.active && len(l.queue) > 0 && l.ready() {
		l.active = true
		tier := &m.server.tiers[l.tier]
		tier.active = append(tier.active, r)
	}
}

// serve begins replies in deficit round robin: each waiting peer is sent a quantum in turn.
func (m *Machine) serve() {
	for i := range m.server.tiers {
		tier := &m.server.tiers[i]
		for len(tier.active) > 0 && tier.sending < m.o.ServingSizeMax/len(m.server.tiers) {
			i := slices.IndexFunc(tier.active, m.mayReply)
			if i < 0 {
				break
			}
			r := tier.active[i]
			tier.active = slices.Delete(tier.active, i, i+1)
			l := &r.ledger
			l.active = false
			l.deficit += upload.Quantum
			m.reply(r)
			if len(l.queue) == 0 {
				l.deficit = 0
			}
			m.activate(r)
		}
	}
}

// needsSlot reports whether the next reply to a peer may be in others' way. One that is near is
// not if a limit holds for the others.
func (m *Machine) needsSlot(r *remote) bool {
	return !r.ledger.pipeline.IsQuick() && r.ledger.size > slotFree && !(r.src.Near && m.o.Pace.Limited())
}

// mayReply reports whether a reply to the peer may begin now. Slots are for those that are
// in each other's way: a peer that is alone needs none.
func (m *Machine) mayReply(r *remote) bool {
	if !r.src.Near && !m.inPace() {
		return false
	}
	slots := &m.server.slots
	return slots.Free() || !m.needsSlot(r) || slots.Busy() == r.ledger.slots() && m.waiting() == 1
}

// inPace reports whether the upload limit allows another reply, and otherwise sets a timer for
// when it does.
func (m *Machine) inPace() bool {
	at := m.o.Pace.Ready(m.now)
	if at.After(m.now) {
		m.alarms.Set(&m.server.paced, at)
		return false
	}
	return true
}

// slots is how many the peer has.
func (l *ledger) slots() (n int) {
	for _, p := range l.replies {
		if p.slot {
			n++
		}
	}
	return n
}

// reply begins one reply with as much of the queue as the deficit allows.
func (m *Machine) reply(r *remote) {
	l := &r.ledger
	p := &reply{begun: m.now, moved: m.now, tier: l.tier}
	slot := m.needsSlot(r)
	if slot && m.waiting() > 0 {
		slices.SortStableFunc(l.queue, func(a, b *owed) int { return m.server.copies[a.cid] - m.server.copies[b.cid] })
	}
	var cids []cid.Cid
	n, most := 0, upload.ReplySize(m.o.Pace, r.src.Near)
	for ; n < len(l.queue) && len(cids) < upload.ReplyBlocksMax; n++ {
		o := l.queue[n]
		if o.state != owedQueued {
			continue
		}
		if o.size > l.deficit || len(cids) > 0 && p.size+o.size > most {
			break
		}
		l.deficit -= o.size
		p.size += o.size
		p.sent = append(p.sent, o)
		cids = append(cids, o.cid)
		m.server.copies.add(o.cid)
		m.settle(o)
	}
	l.queue = slices.Delete(l.queue, 0, n)
	if len(cids) == 0 {
		return
	}
	if p.slot = slot && p.size > slotFree; p.slot {
		m.server.slots.Take()
	}
	if !r.src.Near {
		m.o.Pace.Begin(m.now, p.size)
	}
	m.server.seq++
	p.seq = m.server.seq
	p.old.Fire = func() { m.age(r, p) }
	m.alarms.Set(&p.old, m.now.Add(stuckTime))
	l.replies = append(l.replies, p)
	m.server.tiers[p.tier].sending += p.size
	m.do(Serve{Peer: r.id, Seq: p.seq, Cids: cids, Pending: l.size})
}

// age takes a reply that has been under way for long off the account of the fast, and
// its slot if it does not get anywhere.
func (m *Machine) age(r *remote, p *reply) {
	m.server.tiers[p.tier].sending -= p.size
	p.tier, r.ledger.tier = slow, slow
	r.ledger.pipeline.Stuck()
	m.server.tiers[p.tier].sending += p.size
	due := p.moved.Add(stuckTime)
	if end := p.begun.Add(flow.SlotTime(p.size)); end.Before(due) {
		due = end
	}
	if p.slot && due.After(m.now) {
		m.alarms.Set(&p.old, due)
		return
	}
	m.vacate(p)
}

func (m *Machine) serving(e Serving) {
	if r := m.peers[e.Peer]; r != nil {
		if p := r.ledger.reply(e.Seq); p != nil {
			p.moved = m.now
			m.left(p, e.Size)
		}
	}
}

// left notes that size more bytes of a reply have gone.
func (m *Machine) left(p *reply, size int) {
	p.left += size
	if p.slot {
		m.server.slots.Sent(size)
	}
}

// reply is that with the number, nil if it has ended, or was to an earlier connection.
func (l *ledger) reply(seq uint64) *reply {
	for _, p := range l.replies {
		if p.seq == seq {
			return p
		}
	}
	return nil
}

// waiting is how many peers wait for a reply to begin.
func (m *Machine) waiting() int {
	return len(m.server.tiers[fast].active) + len(m.server.tiers[slow].active)
}

// vacate gives the slot of a reply back.
func (m *Machine) vacate(p *reply) {
	if p.slot {
		p.slot = false
		m.server.slots.Release(m.now, m.waiting() > 0)
	}
}

// finish ends the account of a reply.
func (m *Machine) finish(p *reply) {
	m.server.tiers[p.tier].sending -= p.size
	m.alarms.Stop(&p.old)
	m.vacate(p)
}

func (m *Machine) served(e Served) {
	r := m.peers[e.Peer]
	if r == nil {
		return
	}
	l := &r.ledger
	p := l.reply(e.Seq)
	if p == nil {
		return
	}
	l.replies = slices.DeleteFunc(l.replies, func(o *reply) bool { return o == p })
	if !e.Failed {
		m.left(p, max(0, e.Size-p.left))
	}
	m.finish(p)
	took := m.now.Sub(p.begun)
	l.tier = fast
	if took > time.Duration(upload.Quanta(p.size))*upload.SlowTime {
		l.tier = slow
	}
	l.pipeline.Wrote(l.tier == slow)
	if e.Failed {
		l.pipeline.Failed()
	} else {
		l.pipeline.Delivered(p.size, took)
		l.sent += int64(e.Size)
		m.stats.BytesOut += int64(e.Size)
		m.stats.BlocksOut += int64(len(p.sent) - len(e.Missing))
		for _, c := range e.Missing {
			m.answer(r, c, false)
		}
	}
	m.activate(r)
}
