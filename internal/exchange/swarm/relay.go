package swarm

import (
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/tail"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
)

// This file announces and serves slices, of stored leaves and of the tails that our download collects.

// shownTail returns how many bytes at the end of a leaf the peer may have.
func (m *Machine) shownTail(l *link, i int) int {
	d := l.d
	if l.shows(i) {
		return d.stock.Size(i)
	}
	if d.tailLen(i) == 0 || !d.download.Permits(l.r.source) || !m.mayServe(l.r, d.leaves[i]) {
		return 0
	}
	return d.tailLen(i)
}

// announceTail tells the peer of our tail of a leaf, if its own is shorter.
func (m *Machine) announceTail(l *link, i int) {
	if l.theirs.state != channelOpen || l.has.Has(i) || l.tails[i] >= l.d.tailLen(i) {
		return
	}
	if size := m.shownTail(l, i); size > 0 && !l.r.outbox.isBackedUp() {
		m.send(l.r, frame.HaveTail{Channel: l.theirs.number, Number: i, Tail: size})
	}
}

// announceTails tells a new peer of all tails.
func (m *Machine) announceTails(l *link) {
	if download := l.d.download; download != nil {
		for _, i := range download.Tails() {
			m.announceTail(l, i)
		}
	}
}

// handleHaveTail records a peer's tail of a leaf that we count. Until the leaves are known it is dropped, since the peer's
// next slice brings another.
func (m *Machine) handleHaveTail(l *link, f frame.HaveTail) {
	d, i := l.d, f.Number
	if d.state != dagKnown || i >= len(d.leaves) {
		return
	}

	hasRoom := l.tails[i] > 0 || len(l.tails) < 2*fetch.TailsMax
	if hasRoom && f.Tail > l.tails[i] && !l.has.Has(i) {
		l.tails[i] = f.Tail
		d.stock.Spread(i, f.Tail)
	}
	l.supplier.HasTail(i, f.Tail)
}

// handleGotTail settles our slices. It also shows that the peer which got the leaf first has passed it on.
func (m *Machine) handleGotTail(l *link, f frame.GotTail) {
	m.uploads.AcknowledgeTail(l.queue, f.Number, f.Tail)
	if f.Tail == block.SizeMax { // see Dropped
		m.uploads.Acknowledge(l.queue, func(i int) bool { return i == f.Number || l.has.Has(i) }, l.r.rtt())
	}
	m.endCancelledPulls(l)
	for _, o := range l.d.links {
		if o != l {
			o.queue.SlicePassedOn(f.Number)
		}
	}
}

// endCancelledPulls confirms the cancelled pulls whose slices have all arrived. Any sooner, the peer would ask another
// for the same bytes.
func (m *Machine) endCancelledPulls(l *link) {
	ending := l.theirs.ending
	if len(ending) == 0 {
		return
	}
	late := l.queue.InFlight(func(i int) bool { return ending[i] })
	ended := slices.DeleteFunc(slices.Collect(maps.Keys(ending)), func(i int) bool { return slices.Contains(late, i) })
	for _, i := range ended {
		delete(ending, i)
	}
	m.miss(l, frame.MissCancelled, ended)
}

// handlePull queues a Pull, or answers it with a Miss. It returns false if the frame is invalid.
func (m *Machine) handlePull(l *link, f frame.Pull) bool {
	d, i := l.d, f.Number
	if i >= len(d.leaves) || !tail.IsPossible(d.leaves[i]) {
		return false
	}
	delete(l.theirs.ending, i)

	switch {
	case l.queue.Has(i):
	case m.shownTail(l, i) <= f.Tail:
		m.miss(l, frame.MissGone, []int{i})
	case f.Tail > 0 && (d.stock.Size(i)-f.Tail)%frame.SliceUnit != 0:
		return false
	case l.queue.Len() >= frame.RequestedMax:
		m.miss(l, frame.MissChoked, []int{i})
	case f.Tail == 0 && l.shows(i) && d.stock.Size(i) <= m.uploads.SliceSize(l.queue, i):
		l.queue.Add(i)
	case !m.uploads.Pull(l.queue, i, f.Tail):
		m.miss(l, frame.MissElsewhere, []int{i})
	}
	m.uploads.Requested()
	return true
}

// serveSlice has the driver write the slice of a reply.
func (m *Machine) serveSlice(l *link, seq uint64, i int, s upload.Slice) {
	a := ServeSlice{Peer: l.r.id, Seq: seq, Cid: l.d.leaves[i], End: s.End}
	a.Slice = frame.Slice{Channel: l.theirs.number, Number: i, Size: s.Size, Offset: s.Offset, More: s.More}
	if !l.d.have.Has(i) {
		a.Slice.Data, a.Slice.State = l.d.download.Tail(i).Cut(s.Offset, s.End)
	}
	m.Do(a)
}
