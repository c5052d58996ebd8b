package swarm

import (
	"cmp"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/source"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
)

// This file decides which peer is asked for a leaf; rarest.go decides which leaf.
//
// A preference among peers belongs in two functions: partners orders the peers to which channels
// are opened, and cost ranks those that have one, both for free leaves and for taking over a leaf.

// depthBitswap is the pipeline depth that a bitswap peer gets regardless of its window. It is kept low because
// others may ask that peer for the same leaves.
const depthBitswap = 2 * source.DepthMin

// refillShare is the share of a peer's open requests that must have room before more are sent. Thousands of small leaves
// would otherwise be replaced one by one, and their frames cost the peer more than the leaves do.
const refillShare = 64

// Limits on stealing, which moves a request to a peer that would answer it sooner.
const (
	stealsMax = 4 // at a time for one peer
	// endgameLeaves is how few leaves must be left before a duplicate is risked for a modest gain.
	endgameLeaves = 2
)

// nearest lists the peers that are not stalled, by faults, then preferred ones first, then by round trip.
func (m *Machine) nearest() []*remote {
	list := slices.DeleteFunc(slices.Clone(m.order), func(r *remote) bool { return r.src.IsStalled() })
	slices.SortStableFunc(list, func(a, b *remote) int {
		return cmp.Or(cmp.Compare(a.record.faults, b.record.faults), trueFirst(a.preferred, b.preferred), cmp.Compare(a.rtt(), b.rtt()))
	})
	return list
}

// partners lists the peers to fetch leaves from, by faults, then preferred and near ones first. Ties
// are broken at random, or a whole crowd would pick the same few.
func (m *Machine) partners() []*remote {
	list := m.nearest()
	m.rng.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	slices.SortStableFunc(list, func(a, b *remote) int {
		return cmp.Or(cmp.Compare(a.record.faults, b.record.faults), trueFirst(a.preferred, b.preferred), trueFirst(a.src.Near, b.src.Near))
	})
	return list
}

// cost estimates how long the peer would take to deliver n more leaves; the lowest cost wins. A
// mute peer is expected to stay silent as long again.
func (l *link) cost(n int) time.Duration {
	return l.r.src.Finish(n*l.d.fetch.leafSize) + l.r.record.silence
}

// nextCost is the cost of one more leaf, or of its first slice. An idle connection needs two round trips for that.
func (m *Machine) nextCost(l *link) time.Duration {
	if l.isPulled() {
		return 2*l.r.rtt() + m.pullDelay(l)
	}
	return l.cost(1)
}

// fill requests as many leaves as windows and allowances permit.
func (m *Machine) fill(d *dag) {
	if d.fetch == nil || d.state != dagKnown {
		return
	}
	m.reviewSlicing(d)
	for l, leaf := m.choose(d); l != nil; l, leaf = m.choose(d) {
		m.ask(l, leaf)
	}
	m.askEarly(d)
	m.steal(d)
	if f := d.fetch; !f.review.IsSet() && slices.ContainsFunc(d.links, func(l *link) bool { return l.r.bitswap && len(l.asks) > 0 }) {
		m.alarms.Set(&f.review, m.now.Add(source.ReviewTime))
	}
	m.watchShortage(d)
}

// shareOut cancels the requests beyond the windows that other peers have earned, if a newly proven peer has those leaves.
// The first source of a DAG is asked for many. If it is slow, it would answer a cancel in the endgame too late.
func (m *Machine) shareOut(to *link) {
	for _, from := range to.d.links {
		earned := max(2*source.DepthMin, from.r.src.Window.Measured()/to.d.fetch.leafSize)
		if from == to || from.r.bitswap || len(from.asks) <= earned {
			continue
		}
		for _, a := range slices.Clone(from.asks[earned:]) {
			if !a.pulls && to.has.has(a.leaf) {
				m.cancel(from, a)
			}
		}
	}
}

// askEarly requests a DAG's only leaf before a likely sender has answered the Open, which saves a round trip. A leaf
// that has begun to arrive waits, since a server keeps no early Resume.
func (m *Machine) askEarly(d *dag) {
	f := d.fetch
	if len(d.leaves) != 1 || f.allAsked() || f.sender != "" {
		return
	}
	l := find(d.links, func(l *link) bool {
		return l.mine.state == channelOpening && !l.r.src.IsStalled() && !l.r.bitswap && f.isSender(l.r)
	})
	if l != nil && !l.mine.askedEarly {
		l.mine.askedEarly = true
		m.ask(l, 0)
	}
}

// choose returns the cheapest peer that has room and a free leaf, or nil. A peer that would repeat slices
// is passed over if a cheaper one has the leaf, even a busy one.
func (m *Machine) choose(d *dag) (best *link, leaf int) {
	limited := m.isLimited(d)
	for _, l := range d.links {
		if !l.hasAny(d.fetch.need) || !l.hasRoom() {
			continue
		}
		overLimit := limited && !l.r.src.Near
		costlier := best != nil && m.nextCost(l) >= m.nextCost(best)
		if overLimit || costlier || m.awaitsTrial(l) {
			continue
		}
		i := m.nextLeaf(l)
		if i < 0 {
			continue
		}
		repeatsTail := l.r.bitswap && d.tailLen(i) > 0
		if !repeatsTail || !m.cheaperElsewhere(l, i) {
			best, leaf = l, i
		}
	}
	return best, leaf
}

func (m *Machine) cheaperElsewhere(l *link, i int) bool {
	return slices.ContainsFunc(l.d.links, func(o *link) bool {
		return o != l && o.serves() && m.offers(o, i) && m.nextCost(o) < m.nextCost(l)
	})
}

// serves reports whether the peer accepts requests, busy or not.
func (l *link) serves() bool {
	return l.mine.state == channelOpen && l.has != nil && !l.r.src.IsStalled()
}

// hasAny reports whether the peer has one of a set of needed leaves.
func (l *link) hasAny(set leaves) bool {
	return l.hasSome[l.d.fetch.done:].overlaps(set[l.d.fetch.done:])
}

// yields reports whether the peer is reserved for another DAG, which is being read.
func (l *link) yields() bool { return !l.d.fetch.isRead() && l.r.feedsReader() }

// hasRoom reports whether the peer can be asked for another leaf now.
func (l *link) hasRoom() bool {
	if !l.serves() || l.yields() {
		return false
	}

	further := l.batchSize() - 1                   // leaves that must fit after this one
	if len(l.asks)+further >= frame.RequestedMax { // it would refuse more
		return false
	}

	// Size the window for this request. alone means that no other peer takes part in the DAG.
	r, window := l.r, l.r.src.Window
	alone := l.d.hasOnePeer()
	asked, pending := r.asked+further, r.src.Pending+further*l.d.fetch.leafSize
	switch {
	case !alone: // with others to choose from, a peer has to earn its window
		window.Size = min(window.Size, window.Measured())
	case !r.bitswap && window.Rate > 0:
		// Its replies share the link and finish together. Without requests behind them, the link would
		// then be idle for a round trip.
		window.Size += min(2*window.Measured(), upload.DepthMax*max(upload.Quantum, l.d.fetch.leafSize))
	}
	window.Size = min(window.Size, r.allowance) // window is a copy

	// A few leaves always fit, however small the window is.
	switch {
	case l.isPulled():
		return asked-count(l.asks, l.isParked) < source.DepthMin || pending < window.Size
	case r.bitswap:
		return asked < depthBitswap || pending < window.Size
	case alone:
		// Each connection needs a reply of its own, and the next ones must be requested by the time that it ends.
		feedsConns := r.conns > 1 && pending < min(r.allowance, 2*r.conns*max(upload.Quantum, l.d.fetch.leafSize))
		return feedsConns || window.Fits(asked, pending)
	}
	return asked < source.DepthMin || pending < window.Size
}

// batchSize returns how many leaves are worth a Request. Any leaf may join one that has not been sent yet.
func (l *link) batchSize() int {
	if len(l.asking) > 0 {
		return 1
	}
	return max(1, len(l.asks)/refillShare)
}

// hasOnePeer reports whether exactly one peer takes part in the DAG.
func (d *dag) hasOnePeer() bool {
	return count(d.links, func(l *link) bool { return l.mine.state == channelOpen || l.theirs.state != channelClosed }) == 1
}

// isLimited reports whether the download limit forbids asking distant peers for more of the DAG.
// Every DAG may have a few leaves in flight.
func (m *Machine) isLimited(d *dag) bool {
	asked := 0
	for _, l := range d.links {
		if !l.r.src.Near {
			asked += len(l.asks)
		}
	}
	return asked >= source.DepthMin && m.atLimit()
}

// atLimit reports whether more bytes from distant peers would only wait for the download limit.
func (m *Machine) atLimit() bool {
	if !m.o.Appetite.Limited() {
		return false
	}
	pending := 0
	for _, r := range m.order {
		if !r.src.Near {
			pending += r.src.Pending
		}
	}
	return m.o.Appetite.Sated(m.now, pending)
}

// steal moves requests from busy peers to those with room. The new peer is asked once the old one
// has confirmed the cancel, so nothing arrives twice, except a slow leaf in the endgame.
func (m *Machine) steal(d *dag) {
	if !slices.ContainsFunc(d.links, (*link).owesWholeLeaves) {
		return
	}
	usual, _ := d.usualLeafTime()
	anyProven := usual > 0

	// A thief has room, and has a leaf that is requested already. The cheapest chooses first, and each takes at most
	// one request per call.
	thieves := slices.DeleteFunc(slices.Clone(d.links), func(l *link) bool { return !l.hasAny(d.fetch.busy) || !l.hasRoom() })
	slices.SortStableFunc(thieves, func(a, b *link) int { return cmp.Compare(a.cost(1), b.cost(1)) })
	for _, to := range thieves {
		if !m.maySteal(to, anyProven) {
			continue
		}
		c, ok := m.slowestAsk(to)
		if !ok {
			continue
		}
		if c.begun() && !anyProven && !c.from.crawls() { // the usual time for a leaf is still unknown
			continue
		}

		// A leaf that no cancel can stop is requested twice. For any other, the thief is noted as the successor.
		c.from.r.noteSilence(m.now)
		if c.begun() {
			c.ask.clearSuccessor() // or a slow peer's late answers would keep that one from stealing more
			m.cancel(c.from, c.ask)
			m.ask(to, c.ask.leaf)
			continue
		}
		c.ask.successor = to
		to.steals++
		m.cancel(c.from, c.ask)
	}
}

func (l *link) owesWholeLeaves() bool {
	return slices.ContainsFunc(l.asks, func(a *ask) bool { return !a.pulls })
}

// maySteal reports whether the peer may take over a request. Among proven peers a new one may only if a peer crawls.
func (m *Machine) maySteal(l *link, anyProven bool) bool {
	if l.steals == stealsMax || !l.hasRoom() || m.awaitsTrial(l) {
		return false
	}
	if !l.r.src.Near && m.atLimit() {
		return false
	}
	return l.r.src.State() == source.Proven || !anyProven || slices.ContainsFunc(l.d.links, (*link).crawls)
}

// candidate is a request that might be stolen.
type candidate struct {
	from     *link
	ask      *ask
	ahead    int  // bytes that its peer still has to send, this leaf included
	arriving bool // its first bytes are here
}

// begun reports whether a cancel can no longer be expected to stop the leaf.
func (c candidate) begun() bool { return c.arriving || c.ask.IsCancelled() }

// timeLeft estimates when the leaf arrives. A peer that sends nothing is serving others, and is
// expected to go on as long again.
func (c candidate) timeLeft(now time.Time) time.Duration {
	src := &c.from.r.src
	left := src.Window.Finish(max(0, c.ahead))
	if src.Partial == 0 {
		left += now.Sub(c.ask.Since)
	}
	if r := c.from.r; c.from.crawls() {
		left = max(left, r.crawl.timeFor(max(c.ahead, r.timing.left)))
	}
	return left
}

// threshold returns the time left above which the leaf is worth getting from a peer of the given
// cost. A duplicate has to gain more, and more still against a peer that is known to deliver.
func (c candidate) threshold(cost time.Duration) time.Duration {
	switch {
	case !c.begun():
		return cost
	case (c.arriving || c.from.r.src.Blocks() > 0) && c.from.d.fetch.left > endgameLeaves:
		return 8 * cost
	}
	return 2 * cost
}

// slowestAsk returns the request that will be answered last, among those worth moving to a peer.
func (m *Machine) slowestAsk(to *link) (slowest candidate, ok bool) {
	endgame := to.d.fetch.allAsked()
	cost := m.stealCost(to)
	var longest time.Duration
	for _, from := range to.d.links {
		if from == to {
			continue
		}
		if !endgame && slices.ContainsFunc(from.asks, (*ask).IsCancelled) {
			continue // normally one steal from a peer at a time
		}
		c := candidate{from: from, ahead: -from.r.src.Partial}
		for k, a := range from.asks {
			c.ask = a
			c.ahead += a.Size
			c.arriving = k == 0 && from.r.src.Partial > 0
			if m.mayMove(c, to, endgame) && c.timeLeft(m.now) > max(longest, c.threshold(cost)) {
				slowest, longest, ok = c, c.timeLeft(m.now), true
			}
		}
	}
	return slowest, ok
}

// mayMove reports whether a request can be moved to a peer at all.
func (m *Machine) mayMove(c candidate, to *link, endgame bool) bool {
	a := c.ask
	switch {
	case a.pulls || !m.offers(to, a.leaf) || !to.d.fetch.need.has(a.leaf):
		return false
	case c.begun() && c.from.r.crawl.periods > 0 && !c.from.crawls():
		return false // see truceTime
	case c.begun() && to.r.crawl.periods > 0 && c.from.crawls() && to.r.crawl.rate < 2*c.from.r.crawl.rate:
		return false // it has crawled too
	case c.begun() && (!endgame || to.d.askedOf(a.leaf) > 1):
		return false
	}
	return m.now.Sub(a.Since) >= c.from.r.rtt()+source.SavingMin // or it may have been sent at once
}

// stealCost estimates how long the peer would take for one more stolen leaf, the cancel included.
func (m *Machine) stealCost(l *link) time.Duration {
	return l.cost(l.steals+1) + l.r.rtt() + source.SavingMin
}
