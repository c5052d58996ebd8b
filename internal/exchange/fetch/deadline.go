package fetch

import (
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/exchange/flow"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// This file has the one deadline, for a source that owes something and does not deliver. It does not judge whether a
// peer is still there: it asks for a Probe, and a peer that is gone is removed.
//
//	          the deadline passes            it is alive, and its path is idle
//	owing ───────────────────────→ stalled ───────────────────────────────────→ its requests are lost
//	  ↑                               │                                                  │ the backoff ends
//	  └────── it sends something ─────┴──────────────── on probation ←───────────────────┘
//
// Streams are reliable, so the answers of a stalled source may still come, as after an outage. Others may be asked for
// its wants. It keeps each request until then, and is not asked twice.

const (
	// A source may be silent for its Patience, for patienceTrips round trips, or for four of its usual gaps up to gapsMax.
	patienceTrips = 4
	gapsMax       = 10 * time.Second
	// The backoff doubles with each stall in a row. Its end is well below promiseTime, so that a source that comes back
	// is noticed before its wants fail. A stalled source is looked at every backoffMin.
	backoffMin = time.Second
	backoffMax = 8 * time.Second

	// promiseTime is how long a source that has announced a block may be too busy to send it. An honest one serves
	// every requester now and then.
	promiseTime = 35 * time.Second
	// OutageMax is the longest pause within a message, and the longest wait for the answer on a channel.
	OutageMax = time.Minute
	// busyMax is how long an answer is awaited on a busy path: the time of 1 MiB at 8 kbit/s, and some more.
	busyMax = 20 * time.Minute
	// rateMin is the slowest that a source's message may arrive, in bytes/s. Ten downloads on a line of 64 kbit/s, with
	// four messages each, stay above it.
	rateMin = 1000 / 8
	// overtakeTime is how much younger a request must be for its answer to put an older one in doubt.
	overtakeTime = 250 * time.Millisecond
	// surveyGap is the least time between two looks at a path, each of which costs system calls.
	surveyGap = 100 * time.Millisecond
)

// TimeAtRateMin returns the longest that size bytes of a source may take, outages aside.
func TimeAtRateMin(size int) time.Duration { return time.Duration(size) * time.Second / rateMin }

// silence records when a source has last done anything.
type silence struct {
	heardAt    time.Time     // of its last keepalive
	progressAt time.Time     // when it last sent something that it owed, or began to owe
	gap        time.Duration // the usual time between two of those

	wasted      time.Duration // that its requests have waited in vain since its last delivery
	wastedUntil time.Time

	stalledAt time.Time // zero unless it is stalled
	retryAt   time.Time
	aliveAt   time.Time // when it was first seen alive since it stalled; zero if not yet
	stalls    int       // since its last progress
	losses    int       // the same, of stalls that ended with lost requests

	path       Path
	surveyedAt time.Time
}

// expect starts the clock of a source that owed nothing until now.
func (c *silence) expect(now time.Time) { c.heardAt, c.progressAt = now, now }

// waste counts the silence of a request that has ended without its block.
func (c *silence) waste(since, now time.Time) {
	c.wasted += now.Sub(later(since, later(c.progressAt, c.wastedUntil)))
	c.wastedUntil = now
}

// forgive ends a stall and a probation.
func (c *silence) forgive() { c.stalledAt, c.stalls, c.losses = time.Time{}, 0, 0 }

func (src *Source) isStalled() bool { return !src.silence.stalledAt.IsZero() }

// isOnProbation reports whether the source has made no progress since it last stalled.
func (src *Source) isOnProbation() bool { return src.silence.stalls > 0 }

// isMute reports whether the source has lost its requests twice in a row. It is still tried, but no want counts on it.
func (src *Source) isMute() bool { return src.silence.losses > 1 }

// owes reports whether anything is expected of the source.
func (src *Source) owes() bool {
	return src.requests > 0 || slices.ContainsFunc(src.suppliers, (*Supplier).owesAnswer)
}

// path returns the state of the source's path. Only a peer has one that can be looked at.
func (src *Source) path() Path {
	s, c := src.s, &src.silence
	switch {
	case src.traits.Server: // it ends its slow requests itself
		return Path{Alive: true, Busy: true}
	case !src.isPeer() || s.o.Path == nil:
		return Path{Alive: true}
	case s.Now.Sub(c.surveyedAt) >= surveyGap:
		c.path, c.surveyedAt = s.o.Path(src.id), s.Now
	}
	return c.path
}

// timeout returns how long the source may be silent while it owes something.
func (src *Source) timeout() time.Duration {
	return max(src.traits.Patience, src.silence.path.Delay, patienceTrips*src.RTT(), min(4*src.silence.gap, gapsMax))
}

// deadline returns when a source that owes something stalls. Keepalives put that off for a while: a busy peer sends
// them while it serves others. So does an unfinished message, since on a slow line a loss takes seconds to repair.
func (src *Source) deadline() time.Time {
	c := &src.silence
	deadline := later(c.heardAt, c.progressAt).Add(src.timeout())
	if src.requests > 0 {
		last := c.progressAt.Add(max(upload.WaitMax+c.path.Delay, src.timeout()))
		if src.arriving.size > 0 || last.Before(deadline) {
			deadline = last
		}
	}
	return deadline
}

// lossAt returns when the first of a source's answers counts as lost although it sends others, or zero for never.
func (src *Source) lossAt() (first time.Time) {
	for _, u := range src.suppliers {
		at := time.Time{}
		if u.owesAnswer() { // the stream that carried it may have broken
			at = u.channel.activeAt.Add(OutageMax + TimeAtRateMin(u.channel.arriving))
		}
		if len(u.requests) > 0 && !u.requests[0].overtakenAt.IsZero() {
			at = u.requests[0].overtakenAt.Add(src.timeout())
		}
		if first.IsZero() || (!at.IsZero() && at.Before(first)) {
			first = at
		}
	}
	return first
}

// watch sets the source's timer. It may ring early, so only a deadline that has come closer needs a call.
func (s *Scheduler) watch(src *Source) {
	switch {
	case src.isStalled():
		s.Alarms.SetSooner(&src.timer, s.Now.Add(backoffMin))
	case !src.owes():
		s.Alarms.Stop(&src.timer)
	default:
		at := src.deadline()
		if loss := src.lossAt(); !loss.IsZero() && loss.Before(at) {
			at = loss
		}
		s.Alarms.Set(&src.timer, later(at, s.Now.Add(time.Millisecond))) // or it could ring for ever within one step
	}
}

// checkDeadline runs when the source's timer rings.
func (s *Scheduler) checkDeadline(src *Source) {
	path := src.path()
	if path.Flowing && src.swarmRequests > 0 {
		src.silence.heardAt = s.Now
	}

	switch {
	case src.isStalled():
		s.reviewStall(src, path)
	case src.owes() && !s.Now.Before(src.deadline()):
		src.report(fault.ExchangeStall)
		s.stall(src)
	default:
		s.loseOverdue(src, path)
	}
	s.watch(src)
}

// stall frees the wants of a source for others, and starts its backoff.
func (s *Scheduler) stall(src *Source) {
	c := &src.silence
	c.stalledAt, c.aliveAt = s.Now, time.Time{}
	c.retryAt = s.Now.Add(s.Jitter(backoff.Delay(backoffMin, backoffMax, c.stalls)))
	c.stalls++
	src.record.faults++
	src.window.Size = flow.WindowStart
	s.refreshSource(src)
	s.probe(src)
}

func (s *Scheduler) probe(src *Source) {
	if src.isPeer() && src.owes() {
		s.Do(Probe{Peer: src.id})
	}
}

// reviewStall ends a stall once the source owes nothing and its backoff is over. What it still owes is lost if it has
// been alive for a timeout, with an idle path. The first sign of life is not enough: after an outage it may overtake the data.
func (s *Scheduler) reviewStall(src *Source, path Path) {
	c := &src.silence
	switch {
	case path.Busy:
		c.aliveAt = time.Time{}
	case path.Alive && c.aliveAt.IsZero():
		c.aliveAt = s.Now
	}

	stalled, isLost := s.Now.Sub(c.stalledAt), false
	switch {
	case path.Busy:
		isLost = stalled >= busyMax
	case c.aliveAt.IsZero():
		isLost = stalled >= 2*OutageMax // TCP's backoff may double an outage
	case path.Flowing: // a muxer hands over only whole frames, so the first bytes of a message show only below it
		isLost = s.Now.Sub(c.aliveAt) >= promiseTime
	default:
		isLost = (path.Alive && s.Now.Sub(c.aliveAt) >= src.timeout()) || stalled >= 2*OutageMax
	}
	if isLost && src.owes() {
		s.loseAll(src)
	}

	if !src.owes() && !s.Now.Before(c.retryAt) {
		c.stalledAt = time.Time{}
		s.refreshSource(src)
	}
	s.probe(src)
}

// progress records that the source has sent something that it owed, which ends a stall and a probation.
func (s *Scheduler) progress(src *Source) {
	c := &src.silence
	if src.requests > 0 {
		c.gap = (3*c.gap + s.Now.Sub(c.progressAt)) / 4
	}
	c.progressAt = s.Now

	if src.isOnProbation() {
		c.forgive()
		s.refreshSource(src)
	}
	if len(src.suppliers) == 1 || !src.timer.IsSet() {
		s.watch(src)
	}
}

// refreshSource follows the beginning or the end of a stall, which changes what the source's requests and offers are worth.
func (s *Scheduler) refreshSource(src *Source) {
	for _, u := range src.suppliers {
		for _, r := range u.requests {
			s.refresh(r.want)
		}
		if g := u.download.dag; g != nil {
			g.shortage.stale = true
		}
	}
	for _, d := range s.downloads {
		if !src.isStalled() || d.supplierOf(src) != nil {
			s.seek(d)
		}
	}
}

// loseAll ends all that a source owes, so that it can be asked again.
func (s *Scheduler) loseAll(src *Source) {
	src.silence.losses++
	hasBrokenPromise := false
	for _, u := range slices.Clone(src.suppliers) {
		if u.owesAnswer() {
			s.closeChannel(u)
		}
		for _, r := range slices.Clone(u.requests) {
			hasBrokenPromise = s.lose(r) || hasBrokenPromise
		}
	}
	if hasBrokenPromise { // only once: the source may just be busy serving others
		s.penalise(src)
	}
}

// loseOverdue ends the single answers that have stayed away while the source sent others.
func (s *Scheduler) loseOverdue(src *Source, path Path) {
	for _, u := range slices.Clone(src.suppliers) {
		if u.owesAnswer() && s.Now.Sub(u.channel.activeAt) >= OutageMax+TimeAtRateMin(u.channel.arriving) {
			src.record.faults++
			s.refuseChannel(u, refuseTime)
		}
		for _, r := range slices.Clone(u.requests) {
			switch {
			case r.overtakenAt.IsZero() || s.Now.Sub(r.overtakenAt) < src.timeout():
			case path.Busy:
				r.overtakenAt = s.Now
			case s.lose(r):
				s.penalise(src)
			}
		}
	}
}

// lose ends a request whose answer will not come, and reports whether the source had promised the block. A request by
// CID stays on its wantlist until another source is asked, in case the source is only busy.
func (s *Scheduler) lose(r *Request) (wasPromised bool) {
	if h := r.want.hintOf(r.source()); h != nil {
		h.failures++
		wasPromised = h.promised
	}
	if r.Leaf != ByCID && !r.viaSwarm {
		r.carrier.Cancel(r)
	}
	s.takeBack(r)
	return wasPromised
}

// overtake is called when a block has arrived by a protocol that does not answer every request. The source's much older
// requests are probably lost, and leave its window.
func (s *Scheduler) overtake(arrived *Request) {
	src, found := arrived.source(), false
	for _, u := range src.suppliers {
		for _, r := range u.requests {
			if arrived.since.Sub(r.since) < overtakeTime {
				break
			}
			if !r.viaSwarm && r.overtakenAt.IsZero() {
				r.overtakenAt, found = s.Now, true
				r.resize(0)
			}
		}
	}
	if found {
		s.watch(src)
	}
}

// penalise charges a source for a HAVE that was not followed by the block.
func (s *Scheduler) penalise(src *Source) {
	src.record.credit--
	src.report(fault.ExchangePromise)
}
