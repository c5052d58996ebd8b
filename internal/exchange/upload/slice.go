package upload

import (
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/flow"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
)

// This file serves pulls: requests that are answered slice by slice, from the end of a leaf towards its beginning.
//
// A pull that has caught up with our own tail is parked until that grows, so slices flow down a chain of peers without
// further requests. A busy uplink ends its pulls early instead, and their peers find others that have time.

const (
	// A slice takes the uplink at least sliceTime, and a DAG has at most slicesPerDAG. Smaller ones would cost CPU time,
	// and shorten no crowd's wait noticeably.
	sliceTime    = 25 * time.Millisecond
	slicesPerDAG = 256
	// pullTrips is how many round trips a pull lasts at least, so that a distant peer loses little time in asking again.
	pullTrips = 5
	// hoardTime is how long the first receiver of a leaf has to pass something on, beyond pullTrips round trips.
	hoardTime = time.Second
)

// Slice is the part of a leaf that one reply carries.
type Slice struct {
	Size, Offset, End int  // bytes; Size is that of the leaf
	More              bool // the pull goes on
}

// Pull queues a request for the bytes before the peer's tail of a leaf, some of which must be in stock. It returns
// false if the peer should get them elsewhere. That answer waits for no turn, since the peer asks no other meanwhile.
func (s *Scheduler) Pull(q *Queue, leaf, tail int) bool {
	pull := request{Leaf: Leaf{q.stock, leaf}, end: q.stock.Size(leaf) - tail, since: s.now}
	if q.redirects[leaf].end != pull.end {
		q.redirects[leaf] = redirects{end: pull.end}
	}
	if q.hasUnsent() && s.isCrowded(q.peer) && s.redirect(q, pull) {
		return false
	}
	q.add(leaf, pull)
	return true
}

// IsPulled reports whether a pull of a leaf is queued or parked.
func (q *Queue) IsPulled(leaf int) bool { return q.set[leaf].isPull() || q.parked[leaf].isPull() }

// Unpark queues the parked pull of a leaf, if there is one. More of the leaf must have come into stock.
func (q *Queue) Unpark(leaf int) {
	if pull, ok := q.parked[leaf]; ok {
		delete(q.parked, leaf)
		q.add(leaf, pull)
	}
}

// SliceSize returns how many bytes of a leaf are worth a reply.
func (s *Scheduler) SliceSize(q *Queue, leaf int) int {
	byRate := int(min(s.uplink.Rate()*sliceTime.Seconds(), frame.SizeMax))
	byDAG := q.stock.Size(leaf) * min(len(q.stock.leaves), slicesPerDAG) / slicesPerDAG
	return max(1, max(byRate, byDAG)/frame.SliceUnit) * frame.SliceUnit
}

// beginSlice begins a reply with the next slice of the queue's first leaf.
func (s *Scheduler) beginSlice(q *Queue) *Reply {
	leaf := q.leaves[0]
	pull := q.set[leaf]
	here := pull.supply()
	isFirstCopy := here.holders == 0 && !s.addsNothing(q, pull)

	slice := Slice{Size: int(here.size), End: pull.end}
	slice.Offset = max(int(here.missing), (pull.end-s.SliceSize(q, leaf))/frame.SliceUnit*frame.SliceUnit)
	slice.More = slice.Offset > 0 && (isFirstCopy || s.mayGoOn(q.peer, pull))
	q.stock.addSlice(leaf, slice.Size-slice.Offset)
	if isFirstCopy {
		s.noteFirstCopy(q, leaf, slice)
	}

	// A first copy keeps its place, so that a seed begins few leaves at a time. Other pulls of a peer alternate.
	pull.end = slice.Offset
	switch {
	case !slice.More:
		q.pop()
	case slice.Offset == int(here.missing):
		q.pop()
		q.parked[leaf] = pull
	case isFirstCopy:
		q.set[leaf] = pull
	default:
		q.pop()
		q.add(leaf, pull)
	}

	r := s.begin(q, []int{leaf}, slice.End-slice.Offset)
	r.slice = slice
	return r
}

// mayGoOn reports whether a pull outlasts its next slice. The pull that is furthest ahead always does: readers that
// advance in step have nothing to give each other.
func (s *Scheduler) mayGoOn(p *Peer, pull request) bool {
	here := pull.supply()
	leads := pull.end <= int(here.size-here.sent)
	return leads || s.now.Sub(pull.since) < pullTrips*p.RTT || !s.isCrowded(p)
}

// noteFirstCopy counts a slice as spread. But if its peer has had several and has never passed anything on, the leaf counts as
// unsent again, and goes to another: a free rider then costs the crowd a few slices instead of a leaf.
func (s *Scheduler) noteFirstCopy(q *Queue, leaf int, slice Slice) {
	if !q.stock.IsBegun(leaf) {
		q.firstCopies[leaf] = s.now
	}
	q.stock.Spread(leaf, slice.Size-slice.Offset)

	since, unshared := q.firstCopies[leaf]
	hadSeveral := slice.Size-slice.End > flow.DepthMin*(slice.End-slice.Offset)
	if unshared && !q.spreads && hadSeveral && s.now.Sub(since) > hoardTime+pullTrips*q.peer.RTT {
		s.reclaimFirstCopy(q, leaf)
	}
}

// reclaimFirstCopy counts a leaf as unsent again if its first copy went to this peer, which gets no other for a while.
func (s *Scheduler) reclaimFirstCopy(q *Queue, leaf int) {
	if _, wasFirst := q.firstCopies[leaf]; wasFirst {
		q.peer.hoardsUntil = s.now.Add(unsharedTime)
		q.stock.forgetSlices(leaf)
		delete(q.firstCopies, leaf) // or the next receiver's acknowledgement would count in this peer's favour
	}
}

// AcknowledgeTail settles the replies that lie within the peer's tail of a leaf.
func (s *Scheduler) AcknowledgeTail(q *Queue, leaf, tail int) {
	p := q.peer
	for _, r := range slices.Clone(p.replies) {
		slice, ok := r.Slice()
		if !ok || r.queue != q || !slices.Contains(r.unacked, leaf) || slice.Size-slice.Offset > tail {
			continue
		}

		// The peer's window grows while its slices meet no queue, so a slow peer cannot take the whole budget.
		if s.now.Sub(r.begun) > p.RTT+slowTime {
			p.extraSlices /= 2
		} else if p.awaitsSlices() {
			p.extraSlices++
		}
		r.unacked = nil
		p.acked = true
		s.becomeArrived(r, p.RTT)
	}
}

// awaitsSlices reports whether the peer's window of slices is full.
func (p *Peer) awaitsSlices() bool {
	room := flow.DepthMin + int(p.RTT/slowTime) + p.extraSlices
	for _, r := range p.replies {
		if _, ok := r.Slice(); ok && (r.state == Writing || r.state == Written) {
			room--
		}
	}
	return room <= 0
}
