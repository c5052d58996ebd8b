package bitswap

import (
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

const (
	// junkMax is how many bytes of junk a peer is forgiven.
	junkMax = 4 << 20
	// strikesMax is how many blocks of junk a peer is forgiven; one is forgotten each strikeTime.
	strikesMax = 3
	strikeTime = time.Minute
)

// junk records the blocks that a peer has sent unasked.
type junk struct {
	size    int // bytes
	strikes int
	struck  time.Time // when strikes were last forgiven
}

func (j *junk) isTooMuch() bool { return j.strikes >= strikesMax || j.size > junkMax }

// received handles a peer's message: first its answers to our wants, and then its own wantlist.
func (m *Machine) received(r *remote, e Received) {
	if e.JunkSize > 0 {
		m.takeJunk(r, e.JunkSize)
	}
	for _, b := range e.Blocks {
		if !r.junk.isTooMuch() {
			m.block(r, b)
		}
	}
	if r.junk.isTooMuch() {
		m.Do(machine.Ban{Peer: r.id})
		return
	}
	if n := len(e.Blocks); n > 0 {
		m.sendReceipt(r, e.Blocks[n-1].Cid())
	}

	for _, c := range e.Haves {
		m.presence(r, c, true)
	}
	for _, c := range e.DontHaves {
		m.presence(r, c, false)
	}
	if e.Full || len(e.Entries) > 0 {
		m.receiveWantlist(r, e)
	}
}

func (m *Machine) receiving(r *remote, e Receiving) { r.source.Receiving(e.Size, e.Left) }

// block takes a verified block from a peer. One that is not wanted is a duplicate if the peer may have been asked for it,
// and junk otherwise.
func (m *Machine) block(r *remote, b block.Block) {
	c := b.Cid()
	e := r.wantlist.entries[c]
	if e != nil {
		r.answered(e, false)
		r.endRequest(e)
		m.answerAskers(r, e, true)
		for _, channel := range r.channels {
			channel.presence(c, true)
		}
	}

	switch {
	case r.source.Deliver(b):
		r.blocksIn++
		m.stats.BlocksIn++
		m.stats.BytesIn += int64(b.Size())
	case e != nil || m.unanswered.has(m.Now, c):
		m.stats.DupBlocks++
		m.stats.DupBytes += int64(b.Size())
		r.source.Late(c)
	default:
		m.takeJunk(r, b.Size())
	}

	if e != nil {
		r.release(e)
	}
}

// presence takes a HAVE or a DONT_HAVE.
func (m *Machine) presence(r *remote, c cid.Cid, has bool) {
	if e := r.wantlist.entries[c]; e != nil {
		r.answered(e, !has || e.wantsBlock)
		m.answerAskers(r, e, has)
		if !has && e.wantsBlock {
			r.endRequest(e)
		}
		for _, channel := range r.channels {
			channel.presence(c, has)
		}
		r.release(e)
	}

	if has {
		r.source.Has(c)
	} else {
		r.source.Lacks(c)
	}
}

// endRequest notes that a WANT_BLOCK has its answer.
func (r *remote) endRequest(e *entry) {
	e.wantsBlock, e.isDue = false, false
	for _, channel := range r.channels {
		if leaf, ok := channel.supplier.Download().Number(e.cid); ok {
			delete(channel.requests, leaf)
		}
	}
}

func (m *Machine) answerAskers(r *remote, e *entry, has bool) {
	if e.askers > 0 {
		m.Do(Answer{Peer: r.id, Cid: e.cid, Has: has})
	}
}

// takeJunk charges a peer for unrequested bytes.
func (m *Machine) takeJunk(r *remote, size int) {
	j := &r.junk
	if gone := m.Now.Sub(j.struck); gone > strikeTime {
		j.strikes = max(0, j.strikes-int(gone/strikeTime))
		j.struck = m.Now
	}
	j.strikes++
	j.size += size

	m.stats.JunkBytes += int64(size)
	m.Do(machine.Report{Peer: r.id, Fault: fault.ExchangeJunk})
	r.source.Junk()
}

// Held takes blocks that the store has from now on.
func (m *Machine) Held(blocks []machine.Sized) {
	for _, r := range m.order {
		for _, channel := range r.channels {
			for _, b := range blocks {
				channel.arrived(b.Cid, true)
			}
		}
	}
	m.answerKept(blocks)
}

// Dropped takes blocks that were delivered, and that the store has refused.
func (m *Machine) Dropped(cids []cid.Cid) {
	for _, r := range m.order {
		for _, channel := range r.channels {
			for _, c := range cids {
				channel.arrived(c, false)
			}
		}
	}
}
