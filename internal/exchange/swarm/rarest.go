package swarm

import (
	"math"
	"time"
)

const (
	// sampleMax is about how many leaves are compared to find the rarest.
	sampleMax = 256
	// urgentFirst is how many awaited leaves go before rare ones: a reader that reads ahead awaits many.
	urgentFirst = 4
	// urgentDelay is how long a leaf must be awaited, in a crowd, before it goes first. Otherwise all
	// readers would keep asking the same peer for the same leaf.
	urgentDelay = 500 * time.Millisecond
	// scarceMax is how many holders a leaf may have to go before awaited ones in a crowd. Its holder
	// should spread it, and a seed refuses to send an awaited leaf twice. Slices spread without that, and all leaves
	// would end together, long after a reader could have begun.
	scarceMax = 2
)

// nextLeaf returns the free leaf to request from a peer, or -1: a scarce one, one that a reader
// awaits, or else the rarest. With only one peer all are equally rare, and they go in order.
func (m *Machine) nextLeaf(l *link) int {
	if l.d.hasOnePeer() {
		if i := m.awaitedLeaf(l, 0); i >= 0 {
			return i
		}
		return m.firstLeaf(l)
	}
	rarest := m.rarestLeaf(l)
	if rarest >= 0 && !l.isPulled() && l.r.dividesUplink() && l.d.stock.Holders(rarest) <= scarceMax && l.d.isCrowded() {
		return rarest
	}
	if i := m.awaitedLeaf(l, urgentDelay); i >= 0 {
		return i
	}
	return rarest
}

// isCrowded reports whether more peers fetch the DAG from us than hold a scarce leaf.
func (d *dag) isCrowded() bool {
	return count(d.links, func(l *link) bool { return l.theirs.state == channelOpen }) > scarceMax
}

// awaitedLeaf returns a free leaf of the peer that a reader has awaited for the given time, or -1.
func (m *Machine) awaitedLeaf(l *link, delay time.Duration) int {
	f := l.d.fetch
	for _, w := range f.urgent[:min(len(f.urgent), urgentFirst)] {
		if m.now.Sub(w.since) >= delay && !f.busy.has(w.leaf) && m.offers(l, w.leaf) {
			return w.leaf
		}
	}
	return -1
}

func (m *Machine) firstLeaf(l *link) int {
	free := l.d.fetch.free()
	for w := l.d.fetch.done; w < len(l.has); w++ {
		for i := range inWord(w, l.hasSome[w]&free(w)) {
			if m.offers(l, i) {
				return i
			}
		}
	}
	return -1
}

// rarestLeaf samples from a random place and breaks ties at random, so that peers differ.
func (m *Machine) rarestLeaf(l *link) int {
	if len(l.has) == 0 {
		return -1
	}
	best, fewest, seen := -1, math.MaxInt, 0
	start, free := m.rng.IntN(len(l.has)), l.d.fetch.free()
	for k := 0; k < len(l.has) && seen < sampleMax; k++ {
		w := (start + k) % len(l.has)
		for i := range inWord(w, l.hasSome[w]&free(w)) {
			if !m.offers(l, i) {
				continue
			}
			seen++
			n := 2 * l.d.stock.Holders(i)
			if l.d.stock.IsBegun(i) {
				n++
			}
			winsTie := n == fewest && m.rng.IntN(seen) == 0
			if n < fewest || winsTie {
				best, fewest = i, n
			}
		}
	}
	return best
}

// allAsked reports whether every needed leaf within reach is requested: the endgame.
func (f *fetch) allAsked() bool {
	free := f.free()
	for w := f.done; w < len(f.need); w++ {
		if free(w) != 0 {
			return false
		}
	}
	return true
}
