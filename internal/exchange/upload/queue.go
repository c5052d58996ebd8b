package upload

import (
	"cmp"
	"slices"
	"time"
)

// unsharedTime is how long a leaf that a peer has not passed on counts against it, and one that it has sent us in its favour.
const unsharedTime = 10 * time.Second

// PartMin is the fewest bytes that are sent of a larger leaf. Any part costs a read of the whole.
const PartMin = 16 << 10

// RedirectsMax is how often a peer is sent elsewhere for the same bytes. It takes them for gone after two more, of
// which one may be a late answer for earlier bytes.
const RedirectsMax = 6

// Queue holds one peer's unanswered requests for the blocks of one stock.
type Queue struct {
	// Shows reports whether a leaf is in stock as far as the peer may know. It is nil if the peer may
	// know of all.
	Shows func(leaf int) bool

	peer   *Peer
	stock  *Stock
	leaves []int           // oldest first
	set    map[int]request // the same
	parked map[int]request // pulls that wait for more of their leaf

	redirects   map[int]redirects // by leaf
	awaitsIdle  bool              // see EndRedirects
	firstCopies map[int]time.Time // leaves that no other peer has, and when this one got their first slices
	spreads     bool              // the peer has passed on some of one
}

// request is a queued leaf.
type request struct {
	Leaf       // where its copies are counted
	offset int // bytes that the peer has already

	// Of a patch or a description:
	question  any
	describes bool // its answer is no copy of the leaf, and gets no acknowledgement

	// Of a pull:
	end   int // of its next slice
	since time.Time
}

func (r request) isPull() bool { return r.end > 0 }

// Open returns an empty queue for the peer's requests from a stock.
func (p *Peer) Open(stock *Stock) *Queue {
	q := &Queue{
		peer: p, stock: stock, parked: make(map[int]request), set: make(map[int]request),
		redirects: make(map[int]redirects), firstCopies: make(map[int]time.Time),
	}
	p.queues = append(p.queues, q)
	return q
}

// Clear drops a queue's requests, and stops waiting for its written replies to arrive. Their leaves count as unsent.
func (s *Scheduler) Clear(q *Queue) {
	q.RemoveAll()
	for leaf := range q.firstCopies {
		q.stock.forgetSlices(leaf)
	}
	clear(q.firstCopies)

	for _, r := range slices.Clone(q.peer.replies) {
		if r.queue != q {
			continue
		}
		if _, isSlice := r.Slice(); !isSlice && !r.describes && q.peer.protocol == Swarm {
			for _, leaf := range r.unacked {
				q.stock.removeCopy(leaf)
			}
		}
		if r.writeEnded {
			s.finish(r)
		}
	}
}

// Close clears a queue and forgets it.
func (s *Scheduler) Close(q *Queue) {
	s.Clear(q)
	q.peer.queues = slices.DeleteFunc(q.peer.queues, func(o *Queue) bool { return o == q })
}

// Len returns the number of queued requests.
func (q *Queue) Len() int { return len(q.leaves) }

// Has reports whether a leaf is queued or parked.
func (q *Queue) Has(leaf int) bool {
	_, ok := q.set[leaf]
	return ok || q.parked[leaf].isPull()
}

// Add queues a leaf, which must be in stock and not queued yet.
func (q *Queue) Add(leaf int) { q.AddFrom(leaf, 0) }

// AddFrom is Add for the bytes from an offset on, which may lie beyond the leaf. The reply may begin earlier.
func (q *Queue) AddFrom(leaf, offset int) {
	offset = min(offset, q.stock.Size(leaf)-PartMin)
	q.add(leaf, request{Leaf: Leaf{q.stock, leaf}, offset: max(0, offset)})
}

// AddPatch is Add for only size bytes of a leaf. The reply hands the question back.
func (q *Queue) AddPatch(leaf, size int, question any) {
	q.add(leaf, request{Leaf: Leaf{q.stock, leaf}, offset: max(0, q.stock.Size(leaf)-size), question: question})
}

// AddDescription is AddPatch for an answer that only describes the leaf.
func (q *Queue) AddDescription(leaf int, question any) {
	q.add(leaf, request{Leaf: Leaf{q.stock, leaf}, offset: q.stock.Size(leaf), question: question, describes: true})
}

// Questions returns how many patches and descriptions the peer waits for, in all its queues.
func (p *Peer) Questions() int { return p.questions }

// AddAs is Add for a block that is also a leaf of another stock. Its copies are counted there, so
// that both protocols agree on what is rare.
func (q *Queue) AddAs(leaf int, as Leaf) { q.add(leaf, request{Leaf: as}) }

func (q *Queue) add(leaf int, r request) {
	q.leaves = append(q.leaves, leaf)
	q.set[leaf] = r
	q.peer.queued += int64(q.stock.Size(leaf))
	if r.question != nil {
		q.peer.questions++
	}
}

// Remove takes the matching leaves out of the queue and returns them.
func (q *Queue) Remove(match func(leaf int) bool) (removed []int) {
	for leaf := range q.parked {
		if match(leaf) {
			delete(q.parked, leaf)
			removed = append(removed, leaf)
		}
	}
	q.leaves = slices.DeleteFunc(q.leaves, func(leaf int) bool {
		if !match(leaf) {
			return false
		}
		removed = append(removed, leaf)
		q.release(leaf)
		return true
	})
	return removed
}

// RemoveAll empties the queue and returns its leaves.
func (q *Queue) RemoveAll() []int { return q.Remove(func(int) bool { return true }) }

// pop removes the first request.
func (q *Queue) pop() {
	q.release(q.leaves[0])
	q.leaves = slices.Delete(q.leaves, 0, 1)
}

func (q *Queue) release(leaf int) {
	if q.set[leaf].question != nil {
		q.peer.questions--
	}
	delete(q.set, leaf)
	q.peer.queued -= int64(q.stock.Size(leaf))
}

// InFlight returns the matching leaves that have left the queue and are not acknowledged yet. It may include some that
// were acknowledged out of order.
func (q *Queue) InFlight(match func(leaf int) bool) (leaves []int) {
	for _, r := range q.peer.replies {
		for _, leaf := range r.unacked {
			if r.queue == q && match(leaf) {
				leaves = append(leaves, leaf)
			}
		}
	}
	return leaves
}

// Begin spends a peer's turn on one of its queues, and returns the reply to write.
//
// In a crowd the least spread leaves go first, and no leaf is sent twice while others exist only
// here. Requests for such second copies are returned as elsewhere; if no other is left, r is nil.
func (s *Scheduler) Begin(q *Queue) (r *Reply, elsewhere []int) {
	p := q.peer
	if s.isCrowded(p) {
		if q.hasUnsent() && p.protocol == Swarm {
			elsewhere = q.Remove(func(leaf int) bool {
				queued, ok := q.set[leaf]
				return ok && s.redirect(q, queued)
			})
		}
		slices.SortStableFunc(q.leaves, q.compareSpread)
	}
	if q.Len() == 0 {
		p.lastTurn = s.now
		p.endTurn(s.now)
		return nil, elsewhere
	}

	small := q.isSmall()
	if q.set[q.leaves[0]].isPull() {
		r = s.beginSlice(q)
	} else {
		r = s.beginLeaves(q)
	}
	s.spendTurn(p, r)

	r.travels = r.size
	for _, offset := range r.offsets {
		r.travels -= offset
	}
	if !p.Near {
		s.o.Limit.Begin(s.now, r.travels)
	}

	// The reply counts against the uplink unless it delays no other.
	if !small && !r.describes && !s.bypassesUplink(p) {
		s.takeShare(r, r.travels)
	}
	return r, elsewhere
}

// takeShare counts size bytes of a reply against the uplink. One that needs no turn counts only towards the rate.
func (s *Scheduler) takeShare(r *Reply, size int) {
	p := r.queue.peer
	s.uplink.Bulk = p.protocol == Swarm && len(r.queue.stock.leaves) > bulkLeaves
	if _, ok := r.Slice(); ok {
		r.share = s.uplink.BeginSlice(s.now, size, p.RTT)
	} else {
		r.share = s.uplink.Begin(s.now, size)
	}
	if s.needsNoTurn(p) {
		s.uplink.Detach(s.now, r.share)
	}
}

// redirect reports whether to send a request elsewhere, and counts that. A peer that keeps coming back for the same bytes
// cannot get them from the crowd.
func (s *Scheduler) redirect(q *Queue, r request) bool {
	if !s.addsNothing(q, r) {
		return false
	}
	earlier := q.redirects[r.Number]
	if earlier.count == RedirectsMax {
		return false
	}
	earlier.count++
	q.redirects[r.Number] = earlier
	q.awaitsIdle = true
	return true
}

// EndRedirects reports, once, that the peer was sent elsewhere and would not be any more. The counts stay, as the
// peer's do: a first copy may yet be reclaimed.
func (q *Queue) EndRedirects() bool {
	if !q.awaitsIdle || q.hasUnsent() {
		return false
	}
	q.awaitsIdle = false
	return true
}

// redirects counts how often a peer was sent elsewhere since it first pulled the bytes before end.
type redirects struct{ end, count int }

// addsNothing reports whether the next bytes of a request are no news to the crowd: they were sent before, or the peer
// would keep them to itself.
func (s *Scheduler) addsNothing(q *Queue, r request) bool {
	here := r.supply()
	if r.describes {
		return false
	}
	if !r.isPull() {
		return here.copies > 0 || here.sent > 0
	}
	return here.copies > 0 || r.end > int(here.size-here.spread) || s.now.Before(q.peer.hoardsUntil)
}

// beginLeaves begins a reply with the queue's first leaves.
func (s *Scheduler) beginLeaves(q *Queue) *Reply {
	sizeMax := Quantum
	if !q.peer.Near {
		sizeMax = s.o.Limit.Reply(Quantum)
	}
	n, size := q.fit(sizeMax)
	offsets, questions := make([]int, n), make([]any, n)
	for k, leaf := range q.leaves[:n] {
		offsets[k], questions[k] = q.set[leaf].offset, q.set[leaf].question
	}

	describes := q.set[q.leaves[0]].describes
	r := s.begin(q, q.take(n), size)
	r.offsets, r.questions, r.describes = offsets, questions, describes
	return r
}

// isSmall reports whether the requests are for so little that they need not wait for the uplink. Bitswap does not
// say which DAG its wants belong to.
func (q *Queue) isSmall() bool {
	if q.peer.protocol == Bitswap {
		return q.peer.queued <= smallSize
	}
	return q.HasSmallStock()
}

// HasSmallStock reports whether the peer sees a whole DAG that is small enough to skip the queue.
func (q *Queue) HasSmallStock() bool { return q.Shows == nil && q.stock.IsSmall() }

// hasUnsent reports whether the peer sees a leaf that exists only here.
func (q *Queue) hasUnsent() bool {
	if q.Shows == nil || q.stock.unsent == 0 {
		return q.stock.unsent > 0
	}
	for i, l := range q.stock.leaves {
		if l.isUnsent() && q.Shows(i) {
			return true
		}
	}
	return false
}

// compareSpread orders leaves by how often they were sent, then by how many peers have them.
func (q *Queue) compareSpread(i, j int) int {
	a, b := q.set[i].supply(), q.set[j].supply()
	return cmp.Or(cmp.Compare(a.copies, b.copies), cmp.Compare(a.holders, b.holders))
}

// fit returns the count and size of the leading leaves that fit sizeMax. The first always does.
func (q *Queue) fit(sizeMax int) (n, size int) {
	for _, leaf := range q.leaves[:min(q.Len(), replyBlocksMax)] {
		isOtherKind := q.set[leaf].isPull() || q.set[leaf].describes != q.set[q.leaves[0]].describes
		if n > 0 && (size+q.stock.Size(leaf) > sizeMax || isOtherKind) {
			break
		}
		n, size = n+1, size+q.stock.Size(leaf)
	}
	return n, size
}

// take removes the first n leaves and counts them as sent.
func (q *Queue) take(n int) []int {
	taken := slices.Clone(q.leaves[:n])
	q.leaves = slices.Delete(q.leaves, 0, n)
	for _, leaf := range taken {
		as := q.set[leaf]
		q.release(leaf)
		if !as.describes {
			as.Stock.addCopy(as.Number)
		}
	}
	return taken
}

// PassedOn records that a leaf has reached a second peer.
func (q *Queue) PassedOn(leaf int) {
	q.SlicePassedOn(leaf)
	delete(q.firstCopies, leaf)
}

// SlicePassedOn records that a slice of a leaf has.
func (q *Queue) SlicePassedOn(leaf int) {
	if _, wasFirst := q.firstCopies[leaf]; wasFirst {
		q.spreads = true
	}
}
