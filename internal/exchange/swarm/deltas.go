package swarm

import (
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
)

// This file carries the descriptions and patches by which only the differences of a leaf travel, in both directions.

// describedTime is how long after its description a peer is expected to have a leaf, and to pass it on.
const describedTime = 5 * time.Second

// handleQuestion queues a Describe or a Fill for a leaf, or answers with a Miss. It returns false if the DAG has no such leaf.
func (m *Machine) handleQuestion(l *link, leaf int, question frame.Frame) bool {
	fill, isFill := question.(frame.Fill)
	switch {
	case leaf >= len(l.d.leaves):
		return false
	case l.queue.Has(leaf):
	case !l.shows(leaf):
		m.miss(l, frame.MissGone, []int{leaf})
	case l.r.up.Questions() >= fetch.QuestionsMax || l.queue.Len() >= frame.RequestedMax:
		m.miss(l, frame.MissChoked, []int{leaf})
	case isFill:
		l.queue.AddPatch(leaf, frame.SizeOf(fill.Spans), fill)
	case m.isLeftToCrowd(l, question.(frame.Describe)):
		m.miss(l, frame.MissElsewhere, []int{leaf})
	default:
		l.queue.AddDescription(leaf, question)
	}
	m.uploads.Requested()
	return true
}

// firstTaker is the peer that a leaf's differences are sent to first, and when it last asked about them.
type firstTaker struct {
	link *link
	at   time.Time
}

// isLeftToCrowd reports whether a peer should await a leaf at its first taker, which it becomes if there is none.
// Descriptions are too quick to queue up, so the uplink's rules never see their crowd. A coarse one costs next to nothing.
func (m *Machine) isLeftToCrowd(l *link, f frame.Describe) bool {
	if f.Level == frame.Coarse {
		return false
	}
	d := l.d
	if first := d.takers[f.Number]; first.link != l && m.Now.Sub(first.at) < describedTime {
		return f.InCrowd && first.link.theirs.state == channelOpen
	}

	if d.takers == nil || len(d.takers) >= fetch.QuestionsMax {
		d.takers = make(map[int]firstTaker)
	}
	d.takers[f.Number] = firstTaker{l, m.Now}
	return false
}

// CarriesDeltas reports whether the peer describes and patches leaves.
func (l *link) CarriesDeltas() bool { return l.r.deltas }

func (m *Machine) described(r *remote, e Described) {
	l := r.byMine(e.Channel)
	m.countDelta(r, l, e.Number, e.EncodedSize(), l != nil && l.supplier.Described(e.Pieces))
}

func (m *Machine) patched(r *remote, e Patched) {
	l := r.byMine(e.Channel)
	isUsed := l != nil && l.supplier.Patched(e.Number, e.Data)
	m.countDelta(r, l, e.Number, len(e.Data), isUsed)
	if isUsed {
		m.stats.LeavesIn++
		r.up.Earn(m.Now)
	}
}

// countDelta counts an answer of size bytes. It may be all that a leaf needs, so the peer is told when that is stored.
func (m *Machine) countDelta(r *remote, l *link, leaf, size int, isUsed bool) {
	r.traffic.in += int64(size)
	if !isUsed {
		m.countDuplicateBytes(r, size)
		return
	}
	l.unstored[leaf] = true
	m.stats.BytesIn += int64(size)
}
