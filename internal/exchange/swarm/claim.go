package swarm

import (
	"slices"
	"time"

	"github.com/ipfs/go-cid"
)

// Claim says whether the machine fetches a block that a session needs.
type Claim uint8

// The claims.
const (
	Unclaimed Claim = iota // it does not: the block must be requested by CID
	Undecided              // that is not known yet; Settled follows when it is
	Claimed                // it does
)

// Claim reports whether the machine fetches a block for the fetch with the given ID.
func (m *Machine) Claim(id uint64, c cid.Cid) Claim {
	d := m.fetches[id]
	switch {
	case d == nil:
		return Unclaimed
	case c.Equals(d.key.Root) && d.state != dagKnown && m.hasBitswapPeers():
		return Unclaimed // asking for the root is the only way to learn which of them has the DAG
	case d.state != dagKnown && d.fetch.verdict != verdictUnknown:
		return Undecided
	case d.state != dagKnown:
		return Unclaimed
	}
	if i, ok := d.number[c]; ok && d.fetch.need.has(i) && !d.fetch.shortage.handedOver.has(i) {
		return Claimed
	}
	return Unclaimed
}

// hasBitswapPeers reports whether any peer speaks only bitswap.
func (m *Machine) hasBitswapPeers() bool {
	return slices.ContainsFunc(m.order, func(r *remote) bool { return r.bitswap })
}

// Seeks reports whether a DAG is being fetched and no peer has sent its nodes yet.
func (m *Machine) Seeks(root cid.Cid) bool {
	d := m.dags[Key{Root: root}]
	return d != nil && d.fetch != nil && d.state == dagAsked
}

// ExpectsNodes reports whether the DAG of a fetch is about to become known.
func (m *Machine) ExpectsNodes(id uint64) bool {
	d := m.fetches[id]
	if d == nil || d.state == dagKnown {
		return false
	}
	return d.state == dagLoading || slices.ContainsFunc(d.links, m.answersInTime)
}

// answersInTime reports whether the peer owes the answer to an Open, or nodes, and is not late for its path.
func (m *Machine) answersInTime(l *link) bool {
	src := &l.r.src
	earned := time.Duration(l.mine.arriving) * time.Second / slowLineRate // a reader tries others by CID if nodes trickle
	return l.owesAnswer() && !src.IsStalled() && m.now.Sub(l.mine.activeAt) < src.IdleTimeout()+earned
}

// settle reaches a verdict once the DAG is known, or the peers have had their time to answer.
func (m *Machine) settle(d *dag) {
	f := d.fetch
	if f == nil || f.verdict == verdictKnown || d.state == dagLoading {
		return
	}
	mayLearn := func(l *link) bool { return l.mine.state == channelOpen }
	switch age := m.now.Sub(f.began); {
	case d.state == dagKnown:
		m.becomeSettled(f, verdictKnown)
	case f.verdict == verdictUnknown:
	case age < settleMax && slices.ContainsFunc(d.links, m.answersInTime):
		m.alarms.Set(&f.settle, m.now.Add(graceTime))
	case age < graceTime && slices.ContainsFunc(d.links, mayLearn):
		m.alarms.Set(&f.settle, f.began.Add(graceTime))
	default:
		m.becomeSettled(f, verdictUnknown)
	}
}

func (m *Machine) becomeSettled(f *fetch, v verdict) {
	f.verdict = v
	m.do(Settled{IDs: f.ids})
}

// verdict records the driver's last information on whether the swarm can fetch a DAG.
type verdict uint8

const (
	verdictPending   verdict = iota
	verdictUnknown           // no peer knows it, so its blocks are fetched by CID
	verdictReloading         // the same, but those blocks may have completed the nodes
	verdictKnown
)

// settleMax bounds the wait for a verdict: there may always be one more peer to hear from.
const settleMax = 10 * graceTime
