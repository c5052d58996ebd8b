package bitswap

import (
	"slices"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
)

// This file applies permissions: which peers may be served a block.

func (m *Machine) mayServe(r *remote, c cid.Cid) bool {
	return m.o.MayServe == nil || m.o.MayServe(r.id, c)
}

// Reconsider applies new answers of Options.MayServe, for these peers or for any if there are none.
func (m *Machine) Reconsider(peers []peer.ID) {
	for _, r := range m.order {
		if len(peers) == 0 || slices.Contains(peers, r.id) {
			m.reconsiderServing(r)
		}
	}
}

// reconsiderServing withholds the blocks that the peer may no longer have, and asks the driver to look for the
// withheld blocks that it may have now.
func (m *Machine) reconsiderServing(r *remote) {
	if m.o.MayServe == nil {
		return
	}

	// Answers that have not left yet are changed to those for an absent block.
	l := &r.ledger
	r.outbox.haves = slices.DeleteFunc(r.outbox.haves, func(c cid.Cid) bool {
		lost := !m.mayServe(r, c)
		if lost {
			r.outbox.dontHaves = append(r.outbox.dontHaves, c)
		}
		return lost
	})
	for _, i := range l.queue.Remove(func(i int) bool { return !m.mayServe(r, m.catalog.cids[i]) }) {
		o := l.wants[m.catalog.cids[i]]
		o.withheld = true
		m.answerWant(o, -1)
	}

	// A want does not remember the size of its withheld block, so the store has to be asked again.
	var released []cid.Cid
	for e := l.missing.Front(); e != nil; e = e.Next() {
		if o := e.Value.(*inWant); o.withheld && m.mayServe(r, o.cid) {
			o.withheld = false
			released = append(released, o.cid)
		}
	}
	if len(released) > 0 {
		m.Do(Recheck{Cids: released})
	}
	m.startLook(r)
}
