package fetch

import (
	"math"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/leafset"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
)

// This file decides which leaf of a DAG is requested next.

const (
	// aheadSize is how far ahead of a reader leaves are fetched, in bytes.
	aheadSize = 32 << 20
	// sampleMax is about how many leaves are compared to find the rarest.
	sampleMax = 256
	// urgentFirst is how many awaited leaves go before rare ones: a reader that reads ahead awaits many. urgentMax is
	// how many are remembered. Later ones keep their ordinary place.
	urgentFirst = 4
	urgentMax   = 1024
	// urgentDelay is how long a leaf must be awaited, in a crowd, before it goes first. Otherwise all
	// readers would keep asking the same peer for the same leaf.
	urgentDelay = 500 * time.Millisecond
	// scarceMax is how many holders a leaf may have to go before awaited ones in a crowd. Its holder
	// should spread it, and a seed refuses to send an awaited leaf twice. Slices spread without that, and all leaves
	// would end together, long after a reader could have begun.
	scarceMax = 2
)

// wait is a leaf that a reader awaits.
type wait struct {
	leaf  int
	since time.Time
}

// nextLeaf returns the free leaf to request from a supplier, or -1: a scarce one, one that a reader
// awaits, or else the rarest. With only one supplier all are equally rare, and they go in order.
func (s *Scheduler) nextLeaf(u *Supplier) int {
	d := u.download
	if d.alone {
		if leaf := s.awaitedLeaf(u, 0); leaf >= 0 {
			return leaf
		}
		return firstLeaf(u)
	}

	rarest := s.rarestLeaf(u)
	if rarest >= 0 && d.isCrowded() && !u.isPulled() && u.dividesUplink() && d.dag.holders[rarest] <= scarceMax {
		return rarest
	}
	if leaf := s.awaitedLeaf(u, urgentDelay); leaf >= 0 {
		return leaf
	}
	return rarest
}

// isCrowded reports whether more peers fetch the DAG from us than hold a scarce leaf.
func (d *Download) isCrowded() bool { return d.leechers > scarceMax }

// dividesUplink reports whether the source serves several receivers, as its small allowance shows.
func (u *Supplier) dividesUplink() bool {
	_, size := u.channel.carrier.Limits()
	return size <= upload.AllowStart
}

// canBeAsked reports whether a free leaf can be requested on the supplier's channel.
func (u *Supplier) canBeAsked(leaf int) bool {
	return u.offersLeaf(leaf) && u.byLeaf[leaf] == nil && !u.isSpared(leaf)
}

// awaitedLeaf returns a free leaf of the supplier that a reader has awaited for the given time, or -1.
func (s *Scheduler) awaitedLeaf(u *Supplier, delay time.Duration) int {
	g := u.download.dag
	for _, w := range g.urgent[:min(len(g.urgent), urgentFirst)] {
		if s.Now.Sub(w.since) >= delay && !g.taken.Has(w.leaf) && u.canBeAsked(w.leaf) {
			return w.leaf
		}
	}
	return -1
}

func firstLeaf(u *Supplier) int {
	d := u.download
	for k := d.dag.done; k < len(u.has); k++ {
		for leaf := range leafset.InWord(k, u.hasSome[k]&d.free(k)) {
			if u.canBeAsked(leaf) {
				return leaf
			}
		}
	}
	return -1
}

// rarestLeaf samples from a random place and breaks ties at random, so that peers differ.
func (s *Scheduler) rarestLeaf(u *Supplier) int {
	d, words := u.download, len(u.has)
	if words == 0 {
		return -1
	}

	best, fewest, seen := -1, math.MaxInt, 0
	start := s.Rand.IntN(words)
	for n := 0; n < words && seen < sampleMax; n++ {
		k := (start + n) % words
		for leaf := range leafset.InWord(k, u.hasSome[k]&d.free(k)) {
			if !u.canBeAsked(leaf) {
				continue
			}
			seen++
			copies := 2 * int(d.dag.holders[leaf])
			if d.dag.begunBy.Has(leaf) {
				copies++
			}
			winsTie := copies == fewest && s.Rand.IntN(seen) == 0
			if copies < fewest || winsTie {
				best, fewest = leaf, copies
			}
		}
	}
	return best
}

// free returns word k of the missing leaves that are not requested, and within the reach of a session.
func (d *Download) free(k int) uint64 {
	g := d.dag
	free := g.missing[k] &^ g.taken[k] &^ g.parts.busy[k]
	if len(g.parts.patches) >= patchesMax { // the others wait, without a look at each
		free &= g.parts.patching[k]
	}
	if free == 0 {
		return 0
	}

	reach := g.named[k]
	for _, ses := range d.sessions {
		switch first := ses.at - k*leafset.WordSize; ses.order {
		case Rarest:
			return free
		case Forward:
			reach |= leafset.Below(first+aheadSize/g.leafSize) &^ leafset.Below(first)
		}
	}
	return free & reach
}

// isAllAsked reports whether no want of the download is free.
func (d *Download) isAllAsked() bool {
	if !d.isKnown() {
		return d.queue.Len() == 0
	}
	for k := d.dag.done; k < len(d.dag.missing); k++ {
		if d.free(k) != 0 {
			return false
		}
	}
	return true
}

// noteNamed records that sessions wait for a leaf, which may be fetched from now on however far ahead it is. If a
// reader awaits it, it becomes urgent, moves the reader's position, and displaces bulk requests.
func (s *Scheduler) noteNamed(n *need) {
	d, g := n.download, n.download.dag
	g.named.Add(n.leaf)
	if !n.awaited || !slices.ContainsFunc(n.sessions, func(ses *session) bool { return ses.order != Rarest }) {
		return
	}

	for _, ses := range n.sessions {
		ses.at = n.leaf
	}
	if k, found := g.findUrgent(n.leaf); !found && k < urgentMax {
		g.urgent = slices.Insert(g.urgent, k, wait{n.leaf, s.Now})
		g.urgent = g.urgent[:min(len(g.urgent), urgentMax)]
	}
	s.preempt(d)
	s.touch(d)
}

func (g *dag) findUrgent(leaf int) (int, bool) {
	return slices.BinarySearchFunc(g.urgent, leaf, func(w wait, leaf int) int { return w.leaf - leaf })
}

// preempt makes room for a download that is being read, by cancelling the bulk requests at its sources that have not
// begun to arrive.
func (s *Scheduler) preempt(d *Download) {
	for _, u := range d.suppliers {
		if !u.isOpen() || u.source.isStalled() {
			continue
		}
		for _, o := range u.source.suppliers {
			if len(o.byLeaf) > 0 && !o.download.isRead() {
				s.cancelWaiting(o)
			}
		}
	}
}
