package fetch

import (
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/leafset"
)

// This file decides when the leaves that no channel offers are sought by CID too.

const (
	// graceTime is how long a peer gets to learn a DAG, or to announce its leaves. While others fetch the DAG too,
	// leaves are awaited for graceTimeCrowd. Any peer's new leaf restarts the wait, up to graceTimeMax.
	graceTime      = time.Second
	graceTimeCrowd = 5 * time.Second
	graceTimeMax   = 2 * time.Minute
	// graceTimeReader is the longest that a reader awaits a leaf that no peer offers.
	graceTimeReader = 15 * time.Second
)

// shortage tracks the missing leaves that no channel offers.
type shortage struct {
	since      time.Time // zero while there are none
	lasts      bool      // its grace is over
	stale      bool      // the offers have changed since the last scan
	scanned    bool      // ever
	gainedAt   time.Time // when a peer last gained a leaf or a slice
	appearedAt time.Time // when a leecher last gained a leaf that no other peer had
}

func (h *shortage) noteGain(now time.Time, isNew bool) {
	h.gainedAt = now
	if isNew {
		h.appearedAt = now
	}
	h.stale = h.stale || !h.since.IsZero()
}

// awaitsLeaves reports whether the download's shortage needs another scan.
func (d *Download) awaitsLeaves() bool {
	if !d.isKnown() || d.dag.left == 0 {
		return false
	}
	h := &d.dag.shortage
	return h.stale || (!h.since.IsZero() && !h.lasts) || slices.ContainsFunc(d.suppliers, func(u *Supplier) bool { return len(u.barred) > 0 })
}

// reviewShortage scans for leaves that no channel offers: at once in a new DAG, and then only at a tick. A peer that
// moves from a relay to a direct connection is back before that.
func (s *Scheduler) reviewShortage(d *Download, ticked bool) {
	if !d.awaitsLeaves() || (d.dag.shortage.scanned && !ticked) {
		return
	}
	for _, u := range d.suppliers {
		for leaf := range u.barred {
			u.isBarred(leaf) // forgets a bar that has ended
		}
	}

	g, h := d.dag, &d.dag.shortage
	h.stale, h.scanned = false, true
	unoffered := s.unoffered(d)
	if unoffered.Count() == 0 {
		h.since, h.lasts = time.Time{}, false
		return
	}
	if h.since.IsZero() {
		h.since = s.Now
	}

	h.lasts = h.lasts || s.isGraceOver(d)
	if !h.lasts && !h.isReaderOverdue(s.Now) {
		return
	}
	for k, word := range unoffered {
		for leaf := range leafset.InWord(k, word&g.named[k]) {
			_, isUrgent := g.findUrgent(leaf)
			if n := s.needOf(d, g.leaves[leaf]); n != nil && len(n.sessions) > 0 && !n.byCID && (h.lasts || isUrgent) {
				n.byCID = true
				n.want.seq = s.nextSeq() // a reader needs the lowest leaf first
				s.refresh(n.want)
			}
		}
	}
}

// isReaderOverdue reports whether a reader has waited long enough for the crowd. While new leaves keep appearing, a
// seed is sending them as fast as it can, and requests by CID would make it send some twice.
func (h *shortage) isReaderOverdue(now time.Time) bool {
	lasted := now.Sub(h.since)
	if lasted >= graceTimeReader {
		return true
	}
	return lasted >= graceTimeCrowd && now.Sub(h.appearedAt) >= graceTimeCrowd/2
}

// isGraceOver reports whether no peer can be expected to offer the leaves soon.
func (s *Scheduler) isGraceOver(d *Download) bool {
	var grace time.Duration
	for _, u := range d.suppliers {
		switch {
		case u.isLeecher && d.Permits(u.source):
			grace = graceTimeCrowd
		case !u.isClosed() && u.channel.knowledge == unheard, u.answersInTime():
			grace = max(grace, graceTime)
		}
	}
	h := &d.dag.shortage
	lasted := s.Now.Sub(h.since)
	return min(lasted, s.Now.Sub(h.gainedAt)) >= grace || lasted >= graceTimeMax
}

// canBeCountedOn reports whether the leaves that a supplier has announced, or was asked for, can be expected.
func (u *Supplier) canBeCountedOn() bool {
	return !u.source.isOnProbation() && (!u.isClosed() || u.download.Permits(u.source))
}

// unoffered returns the missing leaves for which isOffered is false.
func (s *Scheduler) unoffered(d *Download) leafset.Set {
	set := slices.Clone(d.dag.missing)
	for _, u := range d.suppliers {
		if !u.canBeCountedOn() {
			continue
		}
		set.RemoveAll(u.has)
		for leaf := range u.byLeaf {
			set.Remove(leaf)
		}
	}
	for leaf, t := range d.dag.parts.tails {
		if t.isComplete() {
			set.Remove(leaf)
		}
	}
	set.RemoveAll(d.dag.parts.busy)
	return set
}

// isOffered reports whether a missing leaf is under way on a channel, or a peer that can be counted on has it.
func (s *Scheduler) isOffered(d *Download, leaf int) bool {
	return d.dag.parts.tails[leaf].isComplete() || d.dag.parts.busy.Has(leaf) || slices.ContainsFunc(d.suppliers, func(u *Supplier) bool {
		return (u.has.Has(leaf) || u.Owes(leaf)) && u.canBeCountedOn()
	})
}
