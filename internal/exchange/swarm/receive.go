package swarm

import (
	"maps"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/source"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
)

// receiving counts the bytes of an unfinished frame.
func (m *Machine) receiving(r *remote, e Receiving) {
	m.noteHead(r, e)
	m.progress(r)
	m.measureCrawl(r, e.Size)
	if r.asked > 0 {
		r.src.Receiving(m.now, e.Size)
		r.timing.left = e.Left
	}
}

// leaf handles a leaf that a peer has sent. It credits the peer, and delivers the block if a fetch still needs it;
// otherwise the bytes count as duplicates.
func (m *Machine) leaf(r *remote, e Leaf) {
	l, size := r.byMine(e.Channel), e.Block.Size()-e.Offset
	r.traffic.in += int64(size)
	if l == nil || e.Number >= len(l.d.leaves) {
		m.countDuplicate(r, size)
		return
	}
	d := l.d
	if d.state == dagLoading {
		d.load.pushed = append(d.load.pushed, e.Number)
		m.deliverLeaf(l, e)
		return
	}
	m.becomeOpen(l) // the answer to an early Request may overtake the Have
	m.measure(l, e.Number, size)
	r.up.Earn(m.now)
	delete(l.lapsed, e.Number)
	m.progress(r)
	m.addLeaves(l, []frame.Range{{First: e.Number, Count: 1}})
	m.reclaim(l, e.Number)
	m.touch(d)
	if d.fetch == nil || !d.fetch.need.has(e.Number) {
		m.countDuplicate(r, size)
		return
	}
	d.fetch.leafSize = source.NextSize(d.fetch.leafSize, e.Block.Size())
	r.crawl = crawl{}
	r.record.wasted = 0
	if r.src.Blocks() == 1 && e.Block.Size() >= upload.Quantum { // each smaller leaf would cost a Cancel too
		m.shareOut(l)
	}
	m.deliverLeaf(l, e)
	m.markFetched(d, e.Number)
	m.settleDispute(d.fetch, e.Number, e.Block)
}

// measure ends the ask for a leaf that has arrived, and updates the peer's rates and times.
func (m *Machine) measure(l *link, leaf, size int) {
	src, t := &l.r.src, &l.r.timing
	t.left = 0
	src.Delivered(m.now, size)
	if a := l.askFor(leaf); a != nil {
		if l.asks[0] == a {
			src.Window.RoundTrip(m.now.Sub(a.Since))
		}
		m.answered(l, a)
		t.took = min(m.now.Sub(a.Since), m.now.Sub(t.arrived))
		l.r.sliceDelay.sample(m.now, t.took-l.r.rtt())
	}
	t.arrived = m.now
	if src.Blocks() == 1 {
		for _, o := range l.d.links {
			m.watch(o.r) // new peers can now be compared with this one
		}
	}
}

// surplus ends the request that a useless Part has answered.
func (m *Machine) surplus(r *remote, e Surplus) {
	r.traffic.in += int64(e.Size)
	m.countDuplicate(r, e.Size)
	if l := r.byMine(e.Channel); l != nil {
		m.endWithoutLeaf(l, e.Number)
	}
}

// endWithoutLeaf ends a request whose answer has arrived, and has given no leaf.
func (m *Machine) endWithoutLeaf(l *link, i int) {
	l.r.src.Partial = 0
	delete(l.lapsed, i)
	if a := l.askFor(i); a != nil && !slices.Contains(l.asking, i) {
		m.takeBack(l, a)
	}
}

func (m *Machine) countDuplicate(r *remote, size int) {
	m.stats.DupLeaves++
	m.countDuplicateBytes(r, size)
}

func (m *Machine) countDuplicateBytes(r *remote, size int) {
	r.traffic.duplicate += int64(size)
	m.stats.DupBytes += int64(size)
}

func (m *Machine) deliverLeaf(l *link, e Leaf) {
	l.unstored[e.Number] = true
	m.noteSender(l)
	m.deliver(l.d, Deliver{Block: e.Block, From: l.r.id, Mixed: e.Mixed})
}

func (m *Machine) deliver(d *dag, a Deliver) {
	m.stats.LeavesIn++
	m.stats.BytesIn += int64(a.Block.Size())
	a.IDs = d.fetch.ids
	m.do(a)
}

// barTime is how long a leaf is not requested from a peer that said to get it elsewhere.
const barTime = 2 * time.Second

// handleMiss ends the asks that a Miss names.
func (m *Machine) handleMiss(l *link, f frame.Miss) {
	if l.d.state != dagKnown && len(l.mine.missed)+len(f.Ranges) <= frame.RangesMax { // a Miss may overtake the nodes
		l.mine.missed = append(l.mine.missed, f.Ranges...)
	}
	if f.Reason != frame.MissLate {
		maps.DeleteFunc(l.lapsed, func(i int, _ bool) bool { return frame.InRanges(f.Ranges, i) })
	}
	if f.Reason == frame.MissChoked && !l.r.suspicion.writtenOff { // it was serving others, and has lost nothing
		l.r.suspicion = suspicion{}
	}

	// The asks are walked, not the ranges, which may name a billion leaves.
	for _, a := range slices.Clone(l.asks) {
		if frame.InRanges(f.Ranges, a.leaf) {
			m.missedAsk(l, a, f.Reason)
		}
	}
	m.touch(l.d)
	if len(l.barred) > 0 && l.d.fetch != nil {
		m.seekAgain(l.d)
	}
}

func (m *Machine) missedAsk(l *link, a *ask, reason frame.MissReason) {
	switch reason {
	case frame.MissLate:
		a.BecomeComing(m.now, &l.r.src)
		a.clearSuccessor()
		return
	case frame.MissGone:
		l.denials[a.leaf]++
		l.r.record.denials++
		l.removeLeaf(a.leaf)
	case frame.MissElsewhere:
		m.bar(l, a.leaf)
		l.denials[a.leaf]++
		if l.denials[a.leaf] >= denialsMax {
			l.removeLeaf(a.leaf)
		}
	default:
		if a.pulls && !a.IsCancelled() { // or a near peer that refuses at once would always be the cheapest
			m.bar(l, a.leaf)
		}
	}
	m.takeBack(l, a)
}

// bar keeps a leaf from being requested of the peer for barTime, and makes the peer a later choice for slices.
// A seekAgain must follow.
func (m *Machine) bar(l *link, i int) {
	l.barred[i] = m.now.Add(barTime)
	l.r.sliceDelay.sample(m.now, barTime/2)
}

// liftBars handles the Idle of a seed that has sent its first copy. That counts once, or a peer could undo each refusal.
func (m *Machine) liftBars(r *remote) {
	for _, l := range r.links {
		if len(l.barred) > 0 && !l.barsLifted {
			l.barsLifted = true
			clear(l.barred)
			r.sliceDelay, r.record.wasted = sliceDelay{}, 0
			m.touch(l.d)
		}
	}
}
