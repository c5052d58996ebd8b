package swarm

import (
	"maps"
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/exchange/upload"
)

// This file handles a peer that crawls: it sends bytes, but completes no leaf for crawlTime. It may trickle
// on purpose, or our own line may be slow, and only a second peer can tell. So steal starts a race for the leaf, and
// the slower peer is dropped before much has come twice.

const (
	crawlTime = 4 * time.Second
	// crawlTimeCrowd replaces it in a crowd, where a race takes an uplink from others.
	crawlTimeCrowd = 30 * time.Second
	// crawlsAlone is how many periods a peer may crawl before providers are sought, which burdens a slow line.
	crawlsAlone = 4
	// slowLineRate is the least that a slow line delivers, in bytes/s. A peer below it may trickle on purpose.
	slowLineRate = 16_000 / 8
	// A race in which even the loser has reached slowLineRate points to our own line. The next waits for truceTime,
	// since each costs a socket's buffer.
	truceTime = time.Minute
)

// crawl measures a peer since its last leaf. The window's rate is slow to fall, so a fast start would hide a trickle.
type crawl struct {
	since   time.Time // of the current period; zero before its first bytes
	bytes   int       // in the current period
	periods int       // that have ended
	rate    float64   // bytes/s in the last of these
}

// crawls reports whether the peer's leaves are worth a race.
func (l *link) crawls() bool {
	c := l.r.crawl
	return len(l.asks) > 0 && c.periods > 0 && (c.rate < slowLineRate || c.since.After(l.d.fetch.truceUntil))
}

// timeFor returns how long the peer needs for size bytes at its crawl. A frame that declares less than any honest
// part counts as such a part.
func (c crawl) timeFor(size int) time.Duration {
	return time.Duration(float64(max(size, upload.PartMin)) / max(c.rate, 1) * float64(time.Second))
}

// measureCrawl counts bytes of an unfinished frame, and reviews the peer's requests at the end of each period.
func (m *Machine) measureCrawl(r *remote, size int) {
	c := &r.crawl
	if c.since.IsZero() {
		c.since = m.now
		return
	}
	c.bytes += size
	span, period := m.now.Sub(c.since), crawlTime
	if span >= period && slices.ContainsFunc(r.links, func(l *link) bool { return l.d.isCrowded() }) {
		period = crawlTimeCrowd
	}
	if span < period+r.src.TimeAtLimit(2*c.bytes) { // a peer at our own limit does not crawl
		return
	}
	*c = crawl{since: m.now, periods: c.periods + 1, rate: float64(c.bytes) / span.Seconds()}

	for _, l := range slices.Clone(r.links) {
		if l.d.fetch != nil {
			m.endRaces(l.d)
			m.seekRival(l)
			m.touch(l.d)
		}
	}
}

// endRaces closes the channels of crawling peers that owe nothing of use. Only that stops a leaf under way.
func (m *Machine) endRaces(d *dag) {
	for _, l := range d.links {
		if l.r.crawl.periods > 0 && l.isOutrun() {
			m.closeMine(l)
			l.mine.outrun, l.mine.reopenAt = true, m.now.Add(refuseTime)
			l.r.src.Window.Rate = max(1, min(l.r.src.Window.Rate, l.r.crawl.rate))
			if l.r.crawl.rate >= slowLineRate {
				d.fetch.truceUntil = m.now.Add(truceTime)
			}
			m.seekAgain(d)
		}
	}
}

// isOutrun reports whether the peer owes leaves, and each of them is here or comes faster from another.
func (l *link) isOutrun() bool {
	owed := slices.AppendSeq(slices.Collect(maps.Keys(l.byLeaf)), maps.Keys(l.lapsed))
	leads := func(i int) bool {
		faster := func(o *link) bool {
			return o != l && o.owes(i) && !o.r.src.OnProbation() && o.r.crawl.periods > 0 && o.r.crawl.rate >= l.r.crawl.rate
		}
		return l.d.fetch.need.has(i) && !slices.ContainsFunc(l.d.links, faster)
	}
	return len(owed) > 0 && !slices.ContainsFunc(owed, leads)
}

// seekRival starts a search for providers, once in a fetch, by handing over a leaf that only crawling peers have.
func (m *Machine) seekRival(l *link) {
	f := l.d.fetch
	if f.shortage.rivalSought || len(l.asks) == 0 || l.r.crawl.periods < crawlsAlone {
		return
	}
	i := l.asks[0].leaf
	if slices.ContainsFunc(l.d.links, func(o *link) bool { return o.serves() && o.has.has(i) && o.r.crawl.periods == 0 }) {
		return
	}

	f.shortage.rivalSought = true
	f.shortage.handedOver.add(i)
	m.do(Lack{IDs: f.ids, Cids: []cid.Cid{l.d.leaves[i]}})
}
