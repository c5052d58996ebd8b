package swarm

import (
	"crypto/sha256"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
)

// This file makes both ends of a channel mean the same leaf by a number.
//
// The sender of the nodes can call a node a leaf, or the reverse, and so shift the numbers of its victim. An honest
// seed's leaves would then fail their hashes, and the victim would ban it. Announcements come before the two have
// compared their numbers, so one that names a leaf beyond our count is no fault.

// numbering identifies the order of a DAG's leaves.
type numbering = [sha256.Size]byte

func numberingOf(leaves []cid.Cid) numbering {
	h := sha256.New()
	var key []byte
	for _, c := range leaves {
		key = append(key[:0], c.KeyString()...)
		h.Write(key)
	}
	return numbering(h.Sum(nil))
}

// stateNumbering queues our numbering ahead of a channel's first request.
func (l *link) stateNumbering() {
	if !l.mine.numbered {
		l.mine.numbered = true
		l.r.outbox.add(frame.Numbering{Channel: l.mine.number, Sum: l.d.numbering})
	}
}

// handleNumbering ends a channel whose client counts other leaves. A pending one is checked when it is admitted.
func (m *Machine) handleNumbering(r *remote, f frame.Numbering) {
	l := r.byTheirs(f.Channel)
	if l == nil {
		return
	}

	l.theirs.numbering = &f.Sum
	if l.theirs.state == channelOpen && l.countsOtherLeaves() {
		m.endTheirs(l, frame.EndWrong)
	}
}

// countsOtherLeaves reports whether the peer's statements about the leaves contradict ours, which must be known.
func (l *link) countsOtherLeaves() bool {
	if sum := l.theirs.numbering; sum != nil && *sum != l.d.numbering {
		return true
	}
	open := l.theirs.open
	return !open.Nodes && open.Leaves != 0 && open.Leaves != len(l.d.leaves)
}
