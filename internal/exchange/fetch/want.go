package fetch

import (
	"cmp"
	"container/list"
	"maps"
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
)

// want is a block that a session waits for, or a leaf that is requested. A DAG's other leaves are only bits.
type want struct {
	cid       cid.Cid
	seq       uint64
	createdAt time.Time
	ended     bool

	needs    []*need
	requests []*Request // usually one; a move may add another, and so may a stall
	moves    int
	copies   int // moves that may have made the block come twice

	hints  []hint  // what was asked and learnt by CID
	search *search // nil until no known supplier can be asked
}

// need is one download's interest in a want.
type need struct {
	want     *want
	download *Download
	sessions []*session    // that wait for the block
	awaited  bool          // by a reader
	leaf     int           // its number if it is a missing leaf of the DAG, or ByCID
	byCID    bool          // it is sought by CID, which a leaf is only in a shortage
	place    *list.Element // in the download's queue, or nil
	searches bool          // it counts among the download's searches
}

// isFree reports whether the want can be given to a source: no other is asked, or only stalled ones.
func (w *want) isFree() bool {
	return !slices.ContainsFunc(w.requests, func(r *Request) bool { return !r.source().isStalled() })
}

func (w *want) requestAt(src *Source) *Request {
	return find(w.requests, func(r *Request) bool { return r.source() == src })
}

func (w *want) needIn(d *Download) *need {
	return find(w.needs, func(n *need) bool { return n.download == d })
}

// waiters lists the sessions that wait for the block.
func (w *want) waiters() (all []*session) {
	for _, n := range w.needs {
		all = append(all, n.sessions...)
	}
	return all
}

func byAge(wants map[*want]struct{}) []*want {
	return slices.SortedFunc(maps.Keys(wants), func(a, b *want) int { return cmp.Compare(a.seq, b.seq) })
}

func (d *Download) needsByAge() []*need {
	return slices.SortedFunc(maps.Keys(d.needs), func(a, b *need) int { return cmp.Compare(a.want.seq, b.want.seq) })
}

// needOf returns a download's need for a block, or nil.
func (s *Scheduler) needOf(d *Download, c cid.Cid) *need {
	if w := s.wants[c]; w != nil {
		return w.needIn(d)
	}
	return nil
}

// need returns a download's need for a block, a new one if need be. All downloads share one want.
func (s *Scheduler) need(d *Download, c cid.Cid) *need {
	w := s.wants[c]
	if w == nil {
		w = &want{cid: c, seq: s.nextSeq(), createdAt: s.Now}
		s.wants[c] = w
	}

	n := w.needIn(d)
	if n == nil {
		n = &need{want: w, download: d, leaf: ByCID}
		w.needs = append(w.needs, n)
		d.needs[n] = struct{}{}
	}
	return n
}

// needLeaf returns the need for a missing leaf. A request must follow, unless another download has made one.
func (s *Scheduler) needLeaf(d *Download, leaf int) *need {
	n := s.need(d, d.dag.leaves[leaf])
	n.leaf = leaf
	return n
}

// place decides how a need that sessions wait for is fetched: as a leaf of the DAG, or by CID.
func (s *Scheduler) place(n *need) {
	d := n.download
	leaf, isLeaf := ByCID, false
	if d.isKnown() {
		leaf, isLeaf = d.Number(n.want.cid)
	}

	if isLeaf && d.Lacks(leaf) {
		n.leaf = leaf
		n.byCID = d.dag.shortage.lasts && !s.isOffered(d, leaf)
		s.noteNamed(n)
	} else {
		n.leaf, n.byCID = ByCID, true
	}
	s.refresh(n.want)
}

// refresh brings a want's downloads in line with its requests. It follows every change of either.
func (s *Scheduler) refresh(w *want) {
	if w.ended {
		return
	}

	isFree := w.isFree()
	for _, n := range slices.Backward(w.needs) {
		d := n.download
		if n.leaf != ByCID && isFree {
			d.dag.taken.Remove(n.leaf)
		} else if n.leaf != ByCID {
			d.dag.taken.Add(n.leaf)
		}
		n.setQueued(isFree && n.byCID)

		if isFree {
			s.touch(d)
		}
		if len(w.requests) == 0 && len(n.sessions) == 0 {
			s.detach(n)
		}
	}

	if len(w.needs) == 0 {
		s.endWant(w)
	} else if isFree {
		s.wake(w)
	}
}

// setQueued puts a need into its download's queue, or takes it out. A reader needs the oldest first.
func (n *need) setQueued(queued bool) {
	queue := &n.download.queue
	if !queued && n.place != nil {
		queue.Remove(n.place)
		n.place = nil
	}
	if !queued || n.place != nil {
		return
	}

	// A new want belongs at the back, and one that is free again near the front.
	isOlder := func(e *list.Element) bool { return e.Value.(*need).want.seq < n.want.seq }
	if queue.Len() == 0 || isOlder(queue.Back()) {
		n.place = queue.PushBack(n)
		return
	}
	next := queue.Front()
	for isOlder(next) {
		next = next.Next()
	}
	n.place = queue.InsertBefore(n, next)
}

// detach separates a need from its want and its download.
func (s *Scheduler) detach(n *need) {
	n.setQueued(false)
	n.want.needs = without(n.want.needs, n)
	delete(n.download.needs, n)
	n.download.hunt.forget(n)
	s.touch(n.download) // another want may wait for this one's search
}

// removeNeed ends a download's interest in a want. Its requests by CID pass to another download that has the want.
func (s *Scheduler) removeNeed(n *need) {
	w := n.want
	s.detach(n)
	if len(w.needs) == 0 {
		s.endWant(w)
		return
	}

	for _, r := range w.requests {
		if r.from.download == n.download && r.Leaf == ByCID {
			s.transfer(r, w.needs[0].download)
		}
	}
	s.narrow(w)
	s.refresh(w)
}

// endWant forgets a want, and withdraws it from all sources.
func (s *Scheduler) endWant(w *want) {
	w.ended = true
	delete(s.wants, w.cid)
	s.endSearch(w)

	for _, n := range slices.Backward(w.needs) {
		s.detach(n)
	}
	for _, r := range slices.Clone(w.requests) {
		s.cancel(r)
	}
	for _, h := range slices.Clone(w.hints) {
		s.forgetHint(w, h.source)
	}
}

// deliver hands over a block, and ends its want if there is one. d is a download of which it may be a leaf, or nil.
func (s *Scheduler) deliver(c cid.Cid, a Deliver, d *Download) {
	downloads := make([]*Download, 0, 2)
	if d != nil {
		downloads = append(downloads, d)
	}
	if w := s.wants[c]; w != nil {
		for _, n := range w.needs {
			downloads = with(downloads, n.download)
			n.download.noteSize(n, a.Block.Size())
		}
		s.endWant(w)
	}

	for _, d := range downloads {
		d.noteBlock(a)
		if !d.isKnown() {
			continue
		}
		if leaf, ok := d.Number(c); ok && d.Lacks(leaf) {
			a.Sessions = d.appendSessions(a.Sessions)
			s.markHere(d, leaf)
			s.settleDispute(d, leaf, a.Block)
		}
	}
	s.Do(a)
}

func (d *Download) noteBlock(a Deliver) {
	d.lastBlockAt, d.hunt.justFailed = d.s.Now, false
	if a.From != "" {
		d.lastPeerAt = d.s.Now
	}
}

func (d *Download) appendSessions(ids []uint64) []uint64 {
	for _, ses := range d.sessions {
		ids = append(ids, ses.id)
	}
	return ids
}

// DeliverNode hands over a node of a DAG, which the source has sent on a channel.
func (src *Source) DeliverNode(b block.Block) {
	src.s.deliver(b.Cid(), Deliver{Block: b, From: src.id}, nil)
}

// Seeks reports whether a block is being sought by its CID.
func (s *Scheduler) Seeks(c cid.Cid) bool {
	w := s.wants[c]
	return w != nil && slices.ContainsFunc(w.needs, func(n *need) bool { return n.byCID && !n.isHeldBack() })
}
