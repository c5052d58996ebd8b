package fetch

import (
	"cmp"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/exchange/flow"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
)

// This file moves requests from slow sources to fast ones. It replaces BitTorrent's endgame, and is the only defence
// that a download needs against sources that boast, trickle or are just slow.

const (
	// A download is reviewed every reviewTime, since a late answer causes no event. With one source, idleReviewTime is enough.
	reviewTime     = 100 * time.Millisecond
	idleReviewTime = 500 * time.Millisecond
	// savingMin is the time that a move must save, and so the least between two reviews.
	savingMin = 20 * time.Millisecond
	// copyMargin is how many times sooner a second copy must arrive to be worth its bytes.
	copyMargin = 4

	// A source has hesitateTime, and answerTrips round trips, to begin a block or to answer a cancel.
	hesitateTime = 150 * time.Millisecond
	answerTrips  = 3
	// sparesMax is how many further sources are asked for a download's first block, and so how many copies may come.
	sparesMax = 3

	// A source crawls if it needs more than crawlTime for a block. It may trickle on purpose, or our own line may be
	// slow, and only a second source can tell. In a crowd that takes an uplink from others, and waits for crawlTimeCrowd.
	crawlTime      = 4 * time.Second
	crawlTimeCrowd = 30 * time.Second
)

// review reconsiders a download's requests: at each tick, and as soon as a supplier has nothing to do.
func (s *Scheduler) review(d *Download) {
	ticked := d.ticked
	d.ticked = false
	if ticked {
		s.removeGuesses(d)
		s.widenSearch(d)
	}
	s.reviewShortage(d, ticked)

	next := d.reviewedAt.Add(savingMin)
	switch {
	case !ticked && !d.hasIdleRival():
	case s.Now.Before(next):
		d.ticked = ticked
		s.Alarms.SetSooner(&d.tick, next)
	default:
		d.reviewedAt = s.Now
		s.reviewRequests(d)
	}

	if period := d.reviewPeriod(); period > 0 {
		s.Alarms.SetSooner(&d.tick, s.Now.Add(period))
	}
}

// reviewPeriod returns how soon the download must be looked at even if nothing happens, or 0 for never.
func (d *Download) reviewPeriod() time.Duration {
	switch {
	case d.requests > 0 && (len(d.suppliers) > 1 || d.hunt.leader != nil), d.awaitsNodes(), d.awaitsLeaves():
		return reviewTime
	case d.requests > 0:
		return idleReviewTime
	}
	return 0
}

// hasIdleRival reports whether a supplier has room left while another owes whole blocks.
func (d *Download) hasIdleRival() bool {
	if d.requests == 0 || len(d.suppliers) == 1 {
		return false
	}
	return slices.ContainsFunc(d.suppliers, func(u *Supplier) bool {
		if u.isPulled() || len(u.requests) == d.requests {
			return false
		}
		if u.isOpen() && d.isKnown() {
			return u.hasRoom(false, 1) && u.hasAny()
		}
		return u.hasShown && u.hasRoom(true, 1)
	})
}

// reviewRequests offers each request for a move, the last of a supplier first. The earlier ones then still come in time.
func (s *Scheduler) reviewRequests(d *Download) {
	for _, u := range d.suppliers {
		u.estimateRequests()
	}

	for _, u := range slices.Clone(d.suppliers) {
		if u.source.isStalled() || len(u.requests) == 0 {
			continue
		}
		ahead := u.pending
		for k, r := range slices.Backward(slices.Clone(u.requests)) {
			p := position{index: k, ahead: ahead - r.size}
			ahead = p.ahead
			if len(d.suppliers) > 1 || len(r.want.needs) > 1 {
				s.move(r, p)
				s.endCrawlingDelta(r)
			}
			if r.isParked() && s.Now.Sub(r.since) > barTime+u.source.RTT() { // its source's own download has stopped
				s.cancel(r)
			}
		}
		s.stopIfOutrun(u)
	}
}

// position is the place of a request among those of its supplier.
type position struct {
	index int
	ahead int // bytes before it
}

// move gives a request's want to a rival that would deliver it sooner. It is the only function that does so.
//
// If a cancel can stop the block, any saving will do, and the rival is asked once the cancel is confirmed. Otherwise the
// block may come twice, so the rival must be several times faster.
func (s *Scheduler) move(r *Request, p position) {
	if !r.isFirstHope() || r.isTooYoung() {
		return
	}
	to, took := s.bestRival(r, p)
	if to.from == nil {
		return
	}

	// A preferred source keeps its request for longer. timeLeft counts its usual delay twice, in its rate and as
	// silence, so the request's age must confirm that.
	w, u, isStoppable := r.want, r.from, r.isStoppable(p)
	margin := max(0, to.from.source.handicap()-u.source.handicap())
	if s.Now.Sub(r.since) < margin || r.timeLeft <= r.threshold(took, isStoppable, to)+margin {
		return
	}
	if !isStoppable && !r.mayBeCopied(p) {
		return
	}

	w.moves++
	if r.InSlices {
		u.source.sliceDelay.sample(s.Now, 2*r.timeLeft)
	}
	if isStoppable {
		r.setHeir(to.from)
	} else {
		w.copies++
		r.setHeir(nil)
		s.ask(to)
	}
	if isStoppable || !r.isArriving(p) {
		s.cancel(r)
	}

	// Many sources may boast of a download's first block, and in turn each would cost a round. So their number doubles.
	if r.Leaf == ByCID && u.download.lastBlockAt.IsZero() {
		for range min(1<<min(w.moves, sparesMax)-1, sparesMax) {
			if spare, _ := s.bestRival(r, p); spare.from != nil {
				s.ask(spare)
			}
		}
	}
}

// isFirstHope reports whether the want still counts on this request: no other is expected to end sooner.
func (r *Request) isFirstHope() bool {
	return !r.want.ended && !slices.ContainsFunc(r.want.requests, func(o *Request) bool {
		return o != r && !o.source().isStalled() && o.timeLeft <= r.timeLeft
	})
}

// isTooYoung reports whether the source has not had the time to answer the request, or its cancel.
func (r *Request) isTooYoung() bool {
	src := r.source()
	now, patience := src.s.Now, max(hesitateTime, answerTrips*src.RTT())
	switch {
	case r.isCancelled():
		return now.Sub(r.cancelledAt) < patience
	case r.patch != nil: // it costs its source more time to compute than to send
		return now.Sub(r.since) < deltaTime+src.RTT()
	case r.InSlices:
		return r.timeLeft < 2*flow.SliceDelayMin
	case !r.viaSwarm && !src.isProven():
		return now.Sub(r.since) < patience
	}
	return now.Sub(r.since) < src.RTT()+savingMin
}

// isArriving reports whether bytes of the block seem to be here. A source sends roughly in order.
func (r *Request) isArriving(p position) bool {
	src := r.source()
	return !r.InSlices && (src.traits.Server || (p.index == 0 && src.arriving.size > 0))
}

// isStoppable reports whether a cancel can be expected to stop the block. A swarm peer will say so. Of any other source
// it is a guess: the block is behind more bytes than the path holds, or the source has been silent for long.
func (r *Request) isStoppable(p position) bool {
	src := r.source()
	switch {
	case r.isCancelled() || r.isArriving(p):
		return false
	case r.viaSwarm || !src.isProven():
		return true
	}
	inPath := int(src.window.Rate*src.RTT().Seconds()) + 2*upload.Quantum
	silent := src.s.Now.Sub(src.silence.progressAt)
	return p.ahead >= inPath || silent > max(hesitateTime, 2*src.window.Finish(r.size))
}

// threshold returns the time left above which a request is moved to a rival that would take the given time.
func (r *Request) threshold(took time.Duration, isStoppable bool, to offer) time.Duration {
	switch {
	case r.InSlices && !isStoppable: // until some slice has arrived, our own line may be the slow one
		return copyMargin * max(to.from.cost(), cmp.Or(r.from.download.dag.parts.sliceGap, crawlTime))
	case r.InSlices, !to.from.hasRoom(to.byCID, 1):
		return 2 * took
	case !isStoppable && r.viaSwarm && r.from.download.isEnding():
		return 2*took + savingMin
	case !isStoppable && r.source().isProven(), !isStoppable && r.source().arriving.size > 0:
		return copyMargin*took + savingMin
	case !r.viaSwarm && !r.from.download.lastBlockAt.IsZero(): // the cancel may come too late
		return 2*took + savingMin
	}
	return took + savingMin
}

// isEnding reports whether a download waits for its last few leaves, so that its other sources have nothing better to do.
func (d *Download) isEnding() bool { return d.isKnown() && d.dag.left <= flow.DepthMin }

// mayBeCopied reports whether a second copy of the block would take little from other wants. In a crowd all sources
// seem slow if our own line is, so a download tries one copy at a time.
func (r *Request) mayBeCopied(p position) bool {
	d := r.from.download
	if d.isCrowded() && r.timeLeft > crawlTimeCrowd && d.awaitsCopy() {
		return false
	}
	return !r.isArriving(p) || r.isCrawling() || d.isAllAsked()
}

// awaitsCopy reports whether a want of the download is requested twice.
func (d *Download) awaitsCopy() bool {
	return slices.ContainsFunc(d.suppliers, func(u *Supplier) bool {
		return slices.ContainsFunc(u.requests, func(r *Request) bool { return !r.want.ended && len(r.want.requests) > 1 })
	})
}

// isCrawling reports whether a request has lasted so long that any source is worth a try. Each copy doubles that time.
func (r *Request) isCrawling() bool {
	wait := crawlTime
	if r.from.download.isCrowded() {
		wait = crawlTimeCrowd
	}
	return r.source().s.Now.Sub(r.since) >= backoff.Delay(wait, busyMax, r.want.copies)
}

// bestRival returns the offer of the supplier that would deliver a request's want first, and its time. from is nil if
// there is none.
func (s *Scheduler) bestRival(r *Request, p position) (best offer, least time.Duration) {
	for _, n := range r.want.needs {
		for _, u := range n.download.suppliers {
			o, ok := s.offerOf(u, n)
			if !ok || !r.mayGoTo(o, p) {
				continue
			}
			took := u.timeToTakeOver(r, n)
			if best.from == nil || took+u.source.handicap() < least+best.from.source.handicap() {
				best, least = o, took
			}
		}
	}
	return best, least
}

// mayGoTo reports whether an offer is trusted with the want of a request.
func (r *Request) mayGoTo(o offer, p position) bool {
	from, to := r.source(), o.from.source
	switch {
	case to == from:
		return false
	case o.from == r.heir && from.arriving.size == 0: // its room is reserved, and no data delays the cancel's answer
		return true
	case r.InSlices:
		return o.from.hasRoom(o.byCID, 1)
	case !to.isProven():
		// While the source is sending, its answer to a cancel may only be stuck behind that data, and the block would
		// come twice. So a newcomer that already has a request must first show its speed with that one.
		if r.isCancelled() && from.arriving.size > 0 && len(o.from.requests) > 0 {
			return false
		}

		// A newcomer's speed is a guess. One that has kept silent must not hand a want back and forth with others.
		// Outside the swarm a wrong guess costs a block, which is worth it only for a download's first.
		isBetterGuess := !from.isProven() && from.arriving.size == 0 && to.silence.wasted < hesitateTime &&
			(r.viaSwarm || r.from.download.lastBlockAt.IsZero())
		return (isBetterGuess || r.isCrawling()) && o.from.hasRoom(o.byCID, 1)
	}
	return o.from.hasRoom(o.byCID, 1) || (r.isUnearned(p) && !o.from.isAtLimit())
}

// isUnearned reports whether a source holds a request that it has shown no right to: it has sent nothing yet, or the
// request lies beyond the window that it has earned. Such a request is worth a place in a busy rival's queue.
func (r *Request) isUnearned(p position) bool {
	src := r.source()
	if !src.isProven() {
		return src.arriving.size == 0
	}
	return !r.isCancelled() && p.index >= 2*flow.DepthMin && p.ahead > src.window.Measured()
}

// stopIfOutrun restarts the channel of a supplier that crawls, if each leaf that it owes is here or comes faster from
// another. Only that stops a leaf under way.
func (s *Scheduler) stopIfOutrun(u *Supplier) {
	src := u.source
	if !src.traits.Swarm || src.arriving.size == 0 || len(u.byLeaf) == 0 || u.requests[0].timeLeft < crawlTime {
		return
	}

	isOutrun := func(r *Request) bool {
		return r.want.ended || slices.ContainsFunc(r.want.requests, func(o *Request) bool {
			isMeasured := o.source().arriving.size > 0 && s.Now.Sub(later(o.since, r.since)) >= crawlTime
			return o != r && isMeasured && o.timeLeft <= r.timeLeft
		})
	}
	if count(u.requests, isOutrun) == len(u.requests) {
		src.window.Rate = src.arriving.meter.Rate(s.Now)
		s.restartChannel(u)
	}
}
