package bitswap

import (
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/exchange/flow"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
)

// This file translates between wants and the upload scheduler, which makes the decisions.

// catalog numbers the blocks that peers have recently wanted, since the scheduler knows blocks by number. The
// numbers outlive the wants, so that it remembers how often each block was sent.
type catalog struct {
	stock   upload.Stock
	numbers map[cid.Cid]int
	cids    []cid.Cid // by number
	oldest  int
}

// number returns the number of a wanted block. A full catalog reuses the oldest that is not wanted.
func (m *Machine) number(wanted cid.Cid, size int) int {
	c := &m.catalog
	if i, known := c.numbers[wanted]; known {
		return i
	}
	i := len(c.cids)
	if i < max(recentMax, 2*m.inWantCount) {
		c.cids = append(c.cids, wanted)
	} else {
		for i = c.oldest; len(m.inWants[inWantKey(c.cids[i])]) > 0; {
			i = (i + 1) % len(c.cids)
		}
		delete(c.numbers, c.cids[i])
		c.cids[i], c.oldest = wanted, (i+1)%len(c.cids)
	}
	c.numbers[wanted] = i
	c.stock.Reuse(i, size)
	return i
}

// write is a Serve that the driver has not finished.
type write struct {
	reply  *upload.Reply
	blocks int
}

// receipt is the cancel by which a peer would show that a reply has arrived.
type receipt struct {
	last  cid.Cid
	reply *upload.Reply
}

// receiptsMax is how many replies to a peer can be confirmed: those that fill the largest window.
const receiptsMax = flow.WindowMax / upload.Quantum

func (m *Machine) newLedger(r *remote) ledger {
	up := m.uploads.AddBitswap(func() { m.serve(r) })
	return ledger{wants: make(map[cid.Cid]*inWant), writes: make(map[uint64]write), up: up, queue: up.Open(&m.catalog.stock)}
}

// becomeQueued hands a want for a stored block to the scheduler.
func (m *Machine) becomeQueued(o *inWant, size int) {
	o.become(inQueued)
	o.number = m.number(o.cid, size)
	if leaf, ok := m.o.Shared(o.cid); ok {
		o.to.ledger.queue.AddAs(o.number, leaf)
	} else {
		o.to.ledger.queue.Add(o.number)
	}
}

// serve takes the peer's turn.
func (m *Machine) serve(r *remote) {
	l := &r.ledger
	reply, _ := m.uploads.Begin(l.queue)
	m.serves++
	a := Serve{Peer: r.id, Seq: m.serves, Pending: l.up.Queued()}
	for _, i := range reply.Leaves() {
		a.Cids = append(a.Cids, m.catalog.cids[i])
		m.removeInWant(l.wants[m.catalog.cids[i]])
	}
	l.writes[a.Seq] = write{reply, len(a.Cids)}
	l.receipts = append(l.receipts[max(0, len(l.receipts)+1-receiptsMax):], receipt{a.Cids[len(a.Cids)-1], reply})
	m.Do(a)
	m.startLook(r)
}

// confirm tells the scheduler if a cancel is the receipt of a reply.
func (m *Machine) confirm(r *remote, c cid.Cid) {
	l := &r.ledger
	if k := slices.IndexFunc(l.receipts, func(x receipt) bool { return x.last == c }); k >= 0 {
		m.uploads.Confirm(l.receipts[k].reply, r.source.RTT())
		l.receipts = slices.Delete(l.receipts, k, k+1)
	}
}

func (m *Machine) served(r *remote, e Served) {
	l := &r.ledger
	w, ok := l.writes[e.Seq]
	if !ok {
		return // it went to an earlier connection
	}
	delete(l.writes, e.Seq)
	m.uploads.Written(w.reply, nil, e.Failed || len(e.Missing) > 0) // then no receipt is sure to come
	if e.Failed {
		return
	}
	l.sent += int64(e.Size)
	m.stats.BytesOut += int64(e.Size)
	m.stats.BlocksOut += int64(w.blocks - len(e.Missing))
	for _, c := range e.Missing {
		m.sendPresence(r, c, false)
	}
}
