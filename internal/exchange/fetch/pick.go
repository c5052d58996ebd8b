package fetch

import (
	"slices"
	"time"
)

// This file is the picker. A preference among sources belongs in prefer.go, and one among leaves in order.go.

// lookAheadMax is how many queued wants are passed over because a supplier cannot be asked for them.
const lookAheadMax = 256

// A sender of corrupt leaves is banned, and can return under a new ID at once. Each ID takes a share of the downlink
// until its first leaf is whole, so many of them starve a download. But they lack a record of service: after a ban,
// peers that have delivered nothing are vetted one at a time, as long as a proven peer can serve. The oldest goes first,
// so a new ID joins the end of the queue.
const (
	// vettingTime is how long after a ban newcomers are vetted.
	vettingTime = 10 * time.Minute
	// vettingGap separates a ban from the next newcomer. Meanwhile a proven peer takes over the corrupt leaf, which a
	// reader may be waiting for, and which would otherwise go from one new ID to the next.
	vettingGap = 2 * time.Second
)

// fill gives the download's free wants to its suppliers, each time to the cheapest, until none has both room and an offer.
func (s *Scheduler) fill(d *Download) {
	var buffer [16]*Supplier // fill runs for every block, and should not allocate
	ready := buffer[:0]
	for _, u := range d.suppliers {
		if u.isReady() {
			ready = append(ready, u)
		}
	}

	for len(ready) > 0 {
		u := cheapest(ready)
		o, ok := s.nextOffer(u)
		switch {
		case !ok:
			ready = without(ready, u)
		case o.need.want.isFree():
			s.ask(o)
		default: // another download has requested the leaf
			s.refresh(o.need.want)
		}
	}
	s.askEarly(d)
}

// isReady reports whether a supplier is worth a look for offers.
func (u *Supplier) isReady() bool {
	batch := u.batchSize()
	if u.download.queue.Len() > 0 && u.mayHaveBlocks() && u.hasRoom(true, batch) {
		return true
	}
	return u.isOpen() && u.download.isKnown() && u.hasRoom(false, batch) && u.hasAny()
}

// mayHaveBlocks reports whether there is any reason to ask the source by CID.
func (u *Supplier) mayHaveBlocks() bool { return u.isReliable() || len(u.source.hinted) > 0 }

func cheapest(suppliers []*Supplier) *Supplier {
	best := suppliers[0]
	if len(suppliers) == 1 {
		return best
	}

	least := best.rank()
	for _, u := range suppliers[1:] {
		if rank := u.rank(); rank < least {
			best, least = u, rank
		}
	}
	return best
}

// nextOffer returns the want to give a supplier next, if it has room: a block that is sought by CID, or else a leaf.
func (s *Scheduler) nextOffer(u *Supplier) (_ offer, ok bool) {
	d := u.download
	if d.queue.Len() > 0 && u.mayHaveBlocks() && u.hasRoom(true, 1) {
		e := d.queue.Front()
		for passed := 0; e != nil && passed < lookAheadMax; e, passed = e.Next(), passed+1 {
			if n := e.Value.(*need); s.offersByCID(u, n) {
				return offer{u, n, true}, true
			}
		}
	}

	if !u.isOpen() || !d.isKnown() || !u.hasRoom(false, 1) || s.awaitsVetting(u) {
		return offer{}, false
	}
	leaf := s.nextLeaf(u)
	if leaf < 0 || u.wouldRepeatSlices(leaf) {
		return offer{}, false
	}
	return offer{u, s.needLeaf(d, leaf), false}, true
}

// offerOf returns how a supplier could be asked for a need, whether it has room or not. n may be nil.
func (s *Scheduler) offerOf(u *Supplier, n *need) (_ offer, ok bool) {
	switch {
	case n == nil || u.source.isStalled() || n.want.requestAt(u.source) != nil:
		return offer{}, false
	case n.leaf != ByCID && u.offersLeaf(n.leaf) && u.byLeaf[n.leaf] == nil:
		return offer{u, n, false}, !s.awaitsVetting(u)
	}
	return offer{u, n, true}, n.byCID && s.offersByCID(u, n)
}

// offersByCID reports whether a supplier is among the least doubtful candidates for a block. If those are all busy, the
// block waits: that beats trusting a doubtful source.
func (s *Scheduler) offersByCID(u *Supplier, n *need) bool {
	if n.isHeldBack() || !s.isCandidate(u, n.want) {
		return false
	}
	doubt := s.doubt(u, n.want)
	return doubt == 0 || !s.hasCandidate(n.want, func(o *Supplier) bool { return s.doubt(o, n.want) < doubt })
}

// wouldRepeatSlices reports whether the supplier can only send all of a leaf whose end is here, although a cheaper one
// has it. That one is awaited, even if it is busy.
func (u *Supplier) wouldRepeatSlices(leaf int) bool {
	if u.source.traits.Swarm || u.download.TailLen(leaf) == 0 {
		return false
	}
	return slices.ContainsFunc(u.download.suppliers, func(o *Supplier) bool {
		return !o.source.isStalled() && o.offersLeaf(leaf) && o.rank() < u.rank()
	})
}

// askEarly requests a DAG's only leaf before a likely sender has answered the opening of its channel, which saves a
// round trip. A leaf that has begun to arrive waits, since a sender keeps no early request for a part.
func (s *Scheduler) askEarly(d *Download) {
	if !d.isKnown() || len(d.dag.leaves) != 1 || d.isAllAsked() || d.dag.sender != "" || d.older() != nil {
		return
	}
	u := find(d.suppliers, func(u *Supplier) bool {
		return u.channel.state == channelOpening && !u.source.isStalled() && d.isSender(u.source)
	})
	if u == nil || u.channel.askedEarly {
		return
	}

	u.channel.askedEarly = true
	if n := s.needLeaf(d, 0); n.want.isFree() && n.want.requestAt(u.source) == nil {
		s.ask(offer{u, n, false})
	} else {
		s.refresh(n.want)
	}
}

// awaitsVetting reports whether the supplier is a newcomer that has to wait for others.
func (s *Scheduler) awaitsVetting(u *Supplier) bool {
	sinceBan := s.Now.Sub(s.bannedAt)
	if s.bannedAt.IsZero() || sinceBan >= vettingTime || u.source.isProven() {
		return false
	}

	hasProven, isTaken, isOlder := false, sinceBan < vettingGap, true
	for _, o := range u.download.suppliers {
		isOlder = isOlder && o != u
		isUseful := o.isOpen() && !o.source.isStalled() && o.hasAny()
		switch {
		case o.source.isProven():
			hasProven = hasProven || isUseful
		case o.source.isStalled():
		case len(o.requests)+len(o.inherited) > 0, isOlder && isUseful:
			isTaken = true
		}
	}
	return hasProven && isTaken
}
