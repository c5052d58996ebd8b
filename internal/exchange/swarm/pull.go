package swarm

import (
	"cmp"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/midstate"
	"github.com/p2pnode/p2pnode/internal/exchange/flow"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/partial"
)

// This file decides which leaves are pulled in slices, and from which peer. tails.go collects the slices, and relay.go
// passes them on.

const (
	// leavesPerReaderMax is the size of a DAG from which whole leaves keep a crowd busy, at less cost.
	leavesPerReaderMax = 16
	// delayFade is how many times its own length a peer's delay is remembered. Only a new request shows that it has ended.
	delayFade = 10
)

// reviewSlicing decides whether new leaves are fetched in slices.
func (m *Machine) reviewSlicing(d *dag) {
	f := d.fetch
	f.slicing = d.isWorthSlicing()
	if !f.slicing || f.hasSliced {
		return
	}

	// The first reader of a crowd has asked for many whole leaves, for which all others would now wait. Only the end of
	// its channel stops those under way. That happens once, or a peer that comes and goes could hold up the fetch.
	f.hasSliced = true
	for _, l := range d.links {
		r := l.r
		if r.bitswap || len(l.asks) == 0 {
			continue
		}
		m.cancelWaiting(l)
		if r.src.Blocks() == 0 && r.src.Partial <= r.timing.left && !m.parts.IsResumed(f.seq) {
			m.closeMine(l)
			m.parts.Drop(func(k partial.Key) bool { return k.Fetch == f.seq && k.Peer == r.id })
			r.src.Partial = 0
			m.openMine(l, false)
		}
	}
}

// isWorthSlicing reports whether other readers would have to wait long for whole leaves.
func (d *dag) isWorthSlicing() bool {
	if d.fetch.unmixed || d.fetch.leafSize <= 2*frame.SliceUnit || len(d.leaves) == 0 {
		return false
	}
	readers := count(d.links, func(l *link) bool { return l.theirs.state == channelOpen })
	return len(d.leaves) <= leavesPerReaderMax*readers && d.isProvable(0)
}

// isPulled reports whether the peer is, as a rule, asked for slices.
func (l *link) isPulled() bool {
	return !l.r.bitswap && (l.d.fetch.slicing || len(l.d.fetch.tails) > 0)
}

// mayPull reports whether the peer can be asked for slices of a leaf. One that may not have the leaf must not learn how
// much of it is here.
func (m *Machine) mayPull(l *link, i int) bool {
	if l.r.bitswap || l.mine.state != channelOpen {
		return false
	}
	if l.d.fetch.tails[i] == nil && !m.mayOpenTail(l.d, i) {
		return false
	}
	return m.mayServe(l.r, l.d.leaves[i])
}

func (m *Machine) mayOpenTail(d *dag, i int) bool {
	return d.fetch.slicing && m.tails < tailsMax && !m.parts.Has(d.fetch.seq, i) && d.isProvable(i)
}

// isProvable reports whether a leaf's hash function allows slices.
func (d *dag) isProvable(i int) bool {
	_, ok := midstate.Digest(d.leaves[i])
	return ok
}

// isAhead reports whether the peer has bytes of a leaf that we lack.
func (l *link) isAhead(i int) bool { return l.has.has(i) || l.tails[i] > l.d.tailLen(i) }

// isParked reports whether a pull waits for the peer's own source, which is no fault of the peer.
func (l *link) isParked(a *ask) bool { return a.pulls && !l.isAhead(a.leaf) }

// offers reports whether the peer has bytes of a leaf that we lack, and is willing to send them.
func (m *Machine) offers(l *link, i int) bool {
	d := l.d
	switch {
	case !l.isAhead(i) || l.isBarred(m.now, i) || d.fetch.tails[i].isComplete():
		return false
	case !l.has.has(i):
		return m.mayPull(l, i)
	}
	return true
}

// sliceDelay estimates how long a peer takes for a slice, beyond its round trip.
type sliceDelay struct {
	mean time.Duration
	asOf time.Time
}

func (s *sliceDelay) sample(now time.Time, delay time.Duration) {
	*s = sliceDelay{(s.at(now) + max(delay, 0)) / 2, now}
}

func (s sliceDelay) at(now time.Time) time.Duration { return max(0, s.mean-now.Sub(s.asOf)/delayFade) }

// pullDelay estimates how long each slice of one more pull would wait at the peer.
func (m *Machine) pullDelay(l *link) time.Duration {
	r := l.r
	delay := max(r.sliceDelay.at(m.now), r.record.wasted-barTime) // a busy peer wastes some time too
	for _, a := range l.asks {
		if !l.isParked(a) {
			delay = max(delay, m.now.Sub(a.Since)-r.rtt())
		}
	}
	if len(l.lapsed) > 0 {
		delay = max(delay, m.now.Sub(r.src.ProgressAt()))
	}

	delay += flow.SliceDelayMin
	return delay + time.Duration(r.asked)*delay/2
}

// watchPulls schedules the next reviewPulls, since a late slice causes no event.
func (m *Machine) watchPulls(f *fetch) {
	if !f.pullReview.IsSet() {
		m.alarms.Set(&f.pullReview, m.now.Add(2*flow.SliceDelayMin))
	}
}

func (m *Machine) reviewPulls(d *dag) {
	for _, l := range d.links {
		for _, a := range slices.Clone(l.asks) {
			if a.pulls && d.fetch.need.has(a.leaf) {
				m.watchPulls(d.fetch)
				m.reviewPull(l, a)
			}
		}
	}
}

// reviewPull is steal for a pull. If its next slice is late, and another peer would be much faster, it is cancelled. That
// frees the leaf unless the slice is under way, which is given up only when it is later still.
func (m *Machine) reviewPull(from *link, a *ask) {
	r := from.r
	waited := m.now.Sub(a.Since) - r.rtt()
	if from.isParked(a) && waited > barTime { // before the peer would count as stalled
		m.cancel(from, a)
	}

	// A first slice may need a second round trip, in slow start.
	pace := max(waited-r.rtt(), a.gap)
	if pace < 2*flow.SliceDelayMin {
		return
	}

	// Until some slice has arrived, our own line may be the slow one.
	usual := cmp.Or(from.d.fetch.sliceGap, crawlTime)
	to := m.cheapestOffer(from, a.leaf)
	switch {
	case to == nil:
	case !a.IsCancelled() && pace > 2*m.moveCost(from, to, a.leaf):
		r.sliceDelay.sample(m.now, 2*pace)
		m.cancel(from, a)
	case a.IsCancelled() && waited > 4*max(m.nextCost(to), usual):
		r.sliceDelay.sample(m.now, 2*waited)
		m.ask(to, a.leaf)
		m.lapse(from, a)
	}
}

// moveCost estimates the time for each slice if a pull moved. The round trips of the move count less, the further the
// new peer is ahead.
func (m *Machine) moveCost(from, to *link, i int) time.Duration {
	d := from.d
	ahead := cmp.Or(to.tails[i], d.fetch.leafSize) - d.tailLen(i)
	count := time.Duration(max(1, ahead/frame.SliceUnit))
	if !to.isPulled() {
		return (from.r.rtt() + m.nextCost(to)) / count
	}
	return (from.r.rtt()+2*to.r.rtt())/count + m.pullDelay(to)
}

// cheapestOffer returns the best further peer that could be asked for a leaf now, or nil.
func (m *Machine) cheapestOffer(from *link, i int) (best *link) {
	for _, l := range from.d.links {
		if !m.offers(l, i) || l.owes(i) || !l.hasRoom() || m.awaitsTrial(l) {
			continue
		}
		if best == nil || m.moveCost(from, l, i) < m.moveCost(from, best, i) {
			best = l
		}
	}
	return best
}
