package fetch

import (
	"cmp"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/flow"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
)

// This file estimates times for pick.go and move.go. A whole block is timed to its end. A pull is timed to its next
// slice, since it can change its source at any slice.

// delayFade is how many times its own length a source's delay is remembered. Only a new request shows that it has ended.
const delayFade = 10

// cost estimates how long the supplier would take for one more request.
func (u *Supplier) cost() time.Duration {
	if u.isPulled() {
		return 2*u.source.RTT() + u.pullDelay() // an idle connection needs two round trips for a slice
	}
	return u.timeFor(u.blockSize())
}

// timeFor estimates how long the supplier would take for size more bytes. A source that has kept requests waiting in
// vain is expected to do so again.
func (u *Supplier) timeFor(size int) time.Duration {
	src := u.source
	for _, r := range u.inherited {
		size += r.size
	}

	return src.window.Finish(src.pending+size) + src.silence.wasted
}

// timeToTakeOver estimates how long the supplier would take for the want of another's request, the move included.
func (u *Supplier) timeToTakeOver(r *Request, n *need) time.Duration {
	if !r.InSlices {
		size := u.download.sizeOf(n)
		if r.patch != nil {
			size = r.size
		}
		took := r.source().RTT() + u.timeFor(size)
		if !u.source.traits.Near {
			took = max(took, u.source.s.o.Limit.Takes(size))
		}
		return took
	}

	// The round trips of the move count less, the further the new source is ahead.
	ahead := cmp.Or(u.tails[n.leaf], u.blockSize()) - r.from.download.TailLen(r.Leaf)
	slices := time.Duration(max(1, ahead/frame.SliceUnit))
	if !u.isPulled() {
		return (r.source().RTT() + u.cost()) / slices
	}
	return (r.source().RTT()+2*u.source.RTT())/slices + u.pullDelay()
}

// estimateRequests sets the time left of the supplier's requests.
func (u *Supplier) estimateRequests() {
	ahead := 0
	for k, r := range u.requests {
		ahead += r.size
		r.timeLeft = r.estimate(ahead, k == 0)
	}
}

// estimate returns the time left of a request, before whose end the source has ahead bytes to send.
func (r *Request) estimate(ahead int, isFirst bool) time.Duration {
	src, now := r.source(), r.source().s.Now
	age := now.Sub(r.since)
	if r.InSlices {
		return max(age-2*src.RTT(), r.gap) // a first slice may need a second round trip, in slow start
	}

	// A source that sends nothing is serving others or lying, and is expected to go on as long again.
	arriving := &src.arriving
	if arriving.size == 0 {
		silent := min(age, now.Sub(src.silence.progressAt)) + src.silence.wasted
		return max(src.window.Finish(ahead)+silent, age)
	}

	// The block that arrives is judged by its own pace: the window's rate includes our waits for a turn, and is slow to
	// fall. A message that declares less than any honest part counts as such a part.
	rest := max(ahead-arriving.size, arriving.left)
	if isFirst {
		rest = cmp.Or(arriving.left, rest)
	}
	left := arriving.meter.Takes(now, max(rest, upload.PartMin))
	if !isFirst && src.window.Rate > 0 {
		left = max(left, src.window.Finish(rest)-src.RTT())
	}
	return left
}

// sliceDelay estimates how long a source takes for a slice, beyond its round trip.
type sliceDelay struct {
	mean time.Duration
	asOf time.Time
}

func (s *sliceDelay) sample(now time.Time, delay time.Duration) {
	*s = sliceDelay{(s.at(now) + max(delay, 0)) / 2, now}
}

func (s sliceDelay) at(now time.Time) time.Duration { return max(0, s.mean-now.Sub(s.asOf)/delayFade) }

// pullDelay estimates how long each slice of one more pull would wait at the supplier.
func (u *Supplier) pullDelay() time.Duration {
	src, now := u.source, u.source.s.Now
	delay := max(src.sliceDelay.at(now), src.silence.wasted-barTime) // a busy peer wastes some time too
	for _, r := range u.requests {
		if !r.isParked() {
			delay = max(delay, now.Sub(r.since)-src.RTT())
		}
	}

	delay += flow.SliceDelayMin
	return delay + time.Duration(src.requests+len(u.inherited))*delay/2
}
