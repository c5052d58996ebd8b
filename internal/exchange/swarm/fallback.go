package swarm

import (
	"iter"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/alarm"
	"github.com/p2pnode/p2pnode/internal/exchange/source"
)

// This file decides when leaves that no peer offers are handed over to be fetched by CID.

const (
	// scanTime is the least time between two scans for such leaves.
	scanTime = 100 * time.Millisecond
	// graceTime is how long a peer gets to learn a DAG, or to announce its leaves. While others fetch the DAG too,
	// leaves are awaited for graceTimeCrowd. Any peer's new leaf restarts the wait, up to graceTimeMax.
	graceTime      = time.Second
	graceTimeCrowd = 5 * time.Second
	graceTimeMax   = 2 * time.Minute
	// graceTimeReader is the longest that a reader awaits a leaf that no peer offers.
	graceTimeReader = 15 * time.Second
)

// shortage tracks the needed leaves that no peer offers.
type shortage struct {
	handedOver  leaves    // reported in a Lack
	recalled    bool      // see recall
	rivalSought bool      // see seekRival
	active      bool      // the last scan found some that are not handed over
	since       time.Time // when it became active
	scannedAt   time.Time
	gainedAt    time.Time // when a peer last gained a leaf
	appearedAt  time.Time // when a peer last gained a leaf that no other had
	rescan      alarm.Alarm
}

// watchShortage scans for leaves that no peer offers, at most once in scanTime.
func (m *Machine) watchShortage(d *dag) {
	s := &d.fetch.shortage
	if next := s.scannedAt.Add(scanTime); m.now.Before(next) {
		if !s.rescan.IsSet() {
			m.alarms.Set(&s.rescan, next)
		}
		return
	}
	s.scannedAt = m.now
	for range m.unoffered(d) {
		if !s.active {
			s.active, s.since = true, m.now
		}
		m.handOver(d)
		return
	}
	s.active = false
	m.alarms.Stop(&s.rescan)
}

// handOver reports the unoffered leaves in a Lack: all of them when the grace time is over, and before that those
// for which a reader has waited too long.
func (m *Machine) handOver(d *dag) {
	f, s := d.fetch, &d.fetch.shortage
	all := m.graceIsOver(d)
	if !all && !s.isReaderOverdue(m.now) {
		m.alarms.Set(&s.rescan, m.now.Add(graceTime))
		return
	}
	lack, first := Lack{IDs: f.ids}, f.firstHurried()
	for i := range m.unoffered(d) {
		if _, urgent := f.findUrgent(i); !all && !urgent {
			m.alarms.Set(&s.rescan, m.now.Add(graceTime))
			continue
		}
		s.handedOver.add(i)
		lack.Cids = append(lack.Cids, d.leaves[i])
		if i == first {
			lack.First = d.leaves[i]
		}
	}
	if len(lack.Cids) > 0 {
		m.do(lack)
	}
}

// isReaderOverdue reports whether a reader has waited long enough for the crowd. While new leaves keep appearing, a
// seed is sending them as fast as it can, and requests by CID would make it send some twice.
func (s *shortage) isReaderOverdue(now time.Time) bool {
	lasted := now.Sub(s.since)
	if lasted >= graceTimeReader {
		return true
	}
	return lasted >= graceTimeCrowd && now.Sub(s.appearedAt) >= graceTimeCrowd/2
}

// graceIsOver reports whether no peer can be expected to offer the leaves soon.
func (m *Machine) graceIsOver(d *dag) bool {
	var grace time.Duration
	for _, l := range d.links {
		switch {
		case l.theirs.state == channelOpen && d.fetch.permits(l.r.id):
			grace = graceTimeCrowd
		case l.mine.state != channelClosed && l.mine.peer == peerUnheard:
			grace = max(grace, graceTime)
		}
	}
	s := &d.fetch.shortage
	lasted := m.now.Sub(s.since)
	return min(lasted, m.now.Sub(s.gainedAt)) >= grace || lasted >= graceTimeMax
}

// unoffered yields the needed leaves that are neither expected, offered nor handed over.
func (m *Machine) unoffered(d *dag) iter.Seq[int] {
	return func(yield func(int) bool) {
		f, expected := d.fetch, d.expected()
		for w := range f.need {
			for i := range inWord(w, f.need[w]&^expected[w]&^f.shortage.handedOver[w]) {
				if !m.isOffered(d, i) && !f.tails[i].isComplete() && !yield(i) {
					return
				}
			}
		}
	}
}

// isOffered reports whether a peer that can be counted on has the leaf.
func (m *Machine) isOffered(d *dag, i int) bool {
	return d.stock.Holders(i) > 0 && slices.ContainsFunc(d.links, func(l *link) bool {
		r := l.r
		return !r.src.IsStalled() && !r.isMute() && l.has.has(i) && (l.mine.state != channelClosed || d.fetch.permits(r.id))
	})
}

// expected returns the requested leaves, less those asked of mute peers.
func (d *dag) expected() leaves {
	expected := slices.Clone(d.fetch.busy)
	for _, l := range d.links {
		if l.r.isMute() {
			for _, a := range l.asks {
				expected.remove(a.leaf)
			}
		}
	}
	return expected
}

// reclaim takes back the handed-over leaves that a peer has, once it has proved itself by sending one of them, leaf
// i. They are being fetched by CID as well, and would all arrive twice.
func (m *Machine) reclaim(l *link, i int) {
	f := l.d.fetch
	if f == nil || !f.shortage.handedOver.has(i) {
		return
	}
	for k, w := range l.has {
		f.shortage.handedOver[k] &^= w
	}
	m.do(Settled{IDs: f.ids})
}

// recall takes back all leaves if they were handed over only because the sender was not there yet, as in a resumed
// download. It would get each request in both protocols. That happens once, so a liar costs one round trip.
func (m *Machine) recall(d *dag, r *remote) {
	f, s := d.fetch, &d.fetch.shortage
	if s.recalled || !f.isSender(r) || s.handedOver.count() != f.left {
		return
	}
	clear(s.handedOver)
	s.recalled, s.active = true, false
	m.do(Settled{IDs: f.ids})
}

// missing reclaims a leaf that could not be fetched by CID either, as long as new leaves keep appearing in the
// crowd: one of its peers has a source that we cannot reach, and may have to wait there.
func (m *Machine) missing(e Missing) {
	d := m.fetches[e.ID]
	if d == nil || d.state != dagKnown {
		return
	}
	s := &d.fetch.shortage
	i, ok := d.number[e.Cid]
	if !ok || !s.handedOver.has(i) {
		return
	}

	crowd := slices.ContainsFunc(d.links, func(l *link) bool {
		return l.theirs.state == channelOpen && !l.r.src.IsStalled() && d.fetch.permits(l.r.id)
	})
	if crowd && m.now.Sub(s.appearedAt) < source.PromiseTime {
		s.handedOver.remove(i)
		s.active, s.since = true, m.now
		m.touch(d)
	}
}

// firstHurried returns the first needed leaf that a reader has asked for, or -1.
func (f *fetch) firstHurried() int {
	for w := range f.need {
		for i := range inWord(w, f.need[w]&f.hurried[w]) {
			return i
		}
	}
	return -1
}
