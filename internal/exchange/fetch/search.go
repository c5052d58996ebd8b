package fetch

import (
	"cmp"
	"slices"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/alarm"
)

// This file finds a source for a want that no known supplier has. It asks the connected peers in growing groups, and has
// providers looked up (lookup.go). A search lasts as long as its want, since the source that it finds may fail.

const (
	searchesMax = 32 // wants of a download that search at a time; the others wait
	// widensMax is how often a waiting download asks further peers, at doubling intervals. The last time is after two minutes.
	widensMax = 8
	// crawlsAlone is how many times crawlTime a download's only source may take for a block before providers are sought,
	// which burdens a slow line.
	crawlsAlone = 4
)

// hunt is the state of a download's searches.
type hunt struct {
	searching  int     // needs
	leader     *need   // the searching need that asks many peers, on behalf of all
	lastLeader cid.Cid // the last one that has ended: late answers to it still reveal useful peers
	urgent     *need   // the last repeated want, which may search even if searchesMax others do
	justFailed bool    // a want was given up, and neither a block nor a new supplier has come since

	widens         int // since the download last had no requests
	widenAt        time.Time
	soughtRival    bool
	routersAskedAt time.Time // see mayAskRouters
}

// forget follows the end of a need.
func (h *hunt) forget(n *need) {
	if n.searches {
		n.searches = false
		h.searching--
	}
	if h.urgent == n {
		h.urgent = nil
	}
	if h.leader == n {
		h.leader, h.lastLeader = nil, n.want.cid
	}
}

// search is the state of a want's search.
type search struct {
	began    time.Time
	timer    alarm.Alarm
	isDue    bool // in Scheduler.searches
	forRival bool // the want has a source, which crawls

	round    int       // groups asked so far
	roundEnd time.Time // when the next group is due
	guesses  int       // peers in these groups

	lookups    int // ended
	lookingUp  bool
	nextLookup time.Time
	providers  []*provider // in the order in which they were found
	foundAt    time.Time   // when the last one was

	// See giveUp.
	wasComing   bool
	openAt      time.Time // when a source last could still answer
	expectedAt  time.Time // when one that is not on probation last could
	silentSince time.Time // when only silent sources were first left; zero if never
}

// provider is a peer that a lookup has named for a want.
type provider struct {
	id    peer.ID
	state providerState
	err   error // of its dial
}

type providerState uint8

const (
	awaitsDial providerState = iota // dialsMax others are being dialled
	dialling
	reached
	undialable
)

// beginSearches starts a search for the first wants of the queue that no trusted supplier can be asked for.
func (s *Scheduler) beginSearches(d *Download) {
	e := d.queue.Front()
	for passed := 0; e != nil && passed < lookAheadMax; e, passed = e.Next(), passed+1 {
		n := e.Value.(*need)
		limit := searchesMax
		if n == d.hunt.urgent {
			limit *= 2
		}

		switch w := n.want; {
		case n.searches || n.isHeldBack():
		case d.hunt.searching >= limit:
			return
		case w.search != nil:
			s.beginSearch(n)
		case n.leaf != ByCID && s.isOffered(d, n.leaf):
		case !s.hasCandidate(w, func(u *Supplier) bool { return !u.source.isOnProbation() }):
			s.beginSearch(n)
		case len(w.hints) == 0: // it only waits for room, and so will those behind it
			return
		}
	}
}

// beginSearch starts the search of a need's want, or joins it.
func (s *Scheduler) beginSearch(n *need) {
	w, h := n.want, &n.download.hunt
	n.searches = true
	h.searching++
	h.leader = cmp.Or(h.leader, n)

	if w.search == nil {
		w.search = &search{began: s.Now, openAt: s.Now, expectedAt: s.Now, nextLookup: w.createdAt}
		w.search.timer.Fire = func() { s.wake(w) }
		if w.followsFailure() {
			w.search.openAt, w.search.expectedAt = w.createdAt, w.createdAt
		}
	}
	s.wake(w)
}

func (s *Scheduler) endSearch(w *want) {
	if w.search == nil {
		return
	}
	s.Alarms.Stop(&w.search.timer)
	w.search = nil
	for _, n := range w.needs {
		n.download.hunt.forget(n)
	}
}

// wake has the want's search, if there is one, advance before the step ends.
func (s *Scheduler) wake(w *want) {
	if ps := w.search; ps != nil && !ps.isDue {
		ps.isDue = true
		s.searches = append(s.searches, w)
	}
}

// advanceSearch takes the next step of a search. It runs whenever something is learnt about the want, and every
// reviewTime until the want ends.
func (s *Scheduler) advanceSearch(w *want) {
	ps := w.search
	if ps == nil || !ps.isDue {
		return
	}
	ps.isDue = false
	s.Alarms.Set(&ps.timer, s.Now.Add(reviewTime))
	if !ps.forRival && s.isLeftToChannels(w) {
		ps.openAt, ps.expectedAt = s.Now, s.Now
		return
	}

	// A candidate that has not been asked is only busy, or its pause has just ended.
	hasCandidate := w.isFree() && s.hasCandidate(w, func(*Supplier) bool { return true })
	if hasCandidate {
		for _, n := range w.needs {
			s.touch(n.download)
		}
	}
	waits := hasCandidate && s.hasCandidate(w, func(u *Supplier) bool { return !u.source.isOnProbation() })

	// Ask the next group of peers, once the last has answered or its time is up.
	s.expireInquiries(w)
	var unasked []*Source
	if !waits {
		unasked = s.preferChannels(w, s.unasked(w))
	}
	left := len(unasked)
	if left > 0 && (!w.awaitsAnswer() || !s.Now.Before(ps.roundEnd)) {
		left = s.guess(w, unasked)
	}

	isOpen := waits || w.awaitsAnswer() || s.awaitsComing(w)
	s.dialProviders(w)
	s.lookUp(w, isOpen || left > 0)
	if waits || w.expectsAnswer() {
		ps.expectedAt = s.Now
	}
	if isOpen {
		ps.openAt = s.Now
	} else if left == 0 {
		s.giveUp(w)
	}
}

// isLeftToChannels reports whether the want's downloads have no use for a search at present.
func (s *Scheduler) isLeftToChannels(w *want) bool {
	return !slices.ContainsFunc(w.needs, func(n *need) bool {
		isOffered := n.leaf != ByCID && s.isOffered(n.download, n.leaf)
		return n.byCID && !n.isHeldBack() && !isOffered
	})
}

// expireInquiries records the sources that have not answered an inquiry in time as silent.
func (s *Scheduler) expireInquiries(w *want) {
	for k := range w.hints {
		if h := &w.hints[k]; h.state == inquired && s.Now.Sub(h.at) > h.source.timeout() {
			w.note(h.source, silent)
		}
	}
}

// awaitsAnswer reports whether a source that is neither stalled nor mute has yet to answer a question about the want.
func (w *want) awaitsAnswer() bool {
	isOpen := func(src *Source) bool { return !src.isStalled() && !src.isMute() }
	return slices.ContainsFunc(w.hints, func(h hint) bool { return h.state == inquired }) ||
		slices.ContainsFunc(w.requests, func(r *Request) bool { return isOpen(r.source()) })
}

// unasked lists the sources that know nothing of the want yet, the most promising first.
func (s *Scheduler) unasked(w *want) (list []*Source) {
	for _, src := range s.sources {
		if w.hintOf(src) == nil && w.mayGuessAt(src) && src.takesInquiry() && s.mayAsk(w, src) {
			list = append(list, src)
		}
	}
	slices.SortStableFunc(list, func(a, b *Source) int {
		return cmp.Or(trueFirst(!a.isDoubtful(), !b.isDoubtful()), trueFirst(a.traits.Preferred, b.traits.Preferred),
			trueFirst(a.isProven(), b.isProven()), cmp.Compare(a.distance(), b.distance()))
	})
	return list
}

// preferChannels opens the channels that unasked peers can have, and returns the sources that are left to be asked by
// CID. A restriction may begin to permit a peer a moment before Reconsider says so.
func (s *Scheduler) preferChannels(w *want, unasked []*Source) []*Source {
	if !slices.ContainsFunc(unasked, func(src *Source) bool { return src.traits.Swarm }) {
		return unasked
	}
	for _, n := range w.needs {
		if n.leaf != ByCID {
			s.seekLeaves(n.download)
		}
	}
	return slices.DeleteFunc(unasked, w.isCovered)
}

// mayGuessAt reports whether a source may be asked for a want on the off chance.
func (w *want) mayGuessAt(src *Source) bool {
	return !src.traits.Server || slices.ContainsFunc(w.needs, func(n *need) bool { return n.download.supplierOf(src) != nil })
}

// takesInquiry reports whether the source's wantlist has room for another entry.
func (src *Source) takesInquiry() bool {
	if src.traits.Blocks == nil {
		return false
	}
	limit, _ := src.traits.Blocks.Limits()
	return src.inquiries+src.requests-src.swarmRequests < limit
}

// guess asks the best of the sources for the block, and a group of others whether they have it, so that a good guess
// costs no extra round trip. It returns how many of the group are still to be asked, because they are busy now.
func (s *Scheduler) guess(w *want, unasked []*Source) (busy int) {
	ps, n := w.search, find(w.needs, func(n *need) bool { return n.searches })
	group := min(guessesMin<<min(ps.round, 3), guessesMax-ps.guesses, len(unasked))
	leads := n.leads()
	if !leads {
		group = min(group, 1)
	}

	for _, src := range unasked[:max(group, 0)] {
		switch {
		case w.isFree() && n.download.Supplier(src).hasRoom(true, 1):
			s.send(s.newRequest(offer{n.download.Supplier(src), n, true}))
			s.touch(n.download)
		case leads && src.traits.Inquiries:
			s.inquire(w, src)
		default:
			busy++
			continue
		}
		ps.guesses++
		ps.roundEnd = later(ps.roundEnd, s.Now.Add(max(reviewTime, 2*src.RTT())))
	}
	ps.round++
	return busy
}

// leads reports whether a searching need may ask many peers: it is its download's first search, or the download has
// suppliers and they lack the block.
func (n *need) leads() bool {
	d := n.download
	return d.hunt.leader == n || d.hunt.leader == nil || d.shown() > 0
}

// shown returns how many suppliers have shown content by CID.
func (d *Download) shown() int {
	return count(d.suppliers, func(u *Supplier) bool { return u.hasShown })
}

// sample returns a want by which to find out whether a peer is of use to the download, or nil.
func (d *Download) sample() *want {
	if d.hunt.leader != nil {
		return d.hunt.leader.want
	}
	if front := d.queue.Front(); front != nil && !front.Value.(*need).isHeldBack() {
		return front.Value.(*need).want
	}
	for _, u := range d.suppliers {
		for _, r := range slices.Backward(u.requests) {
			if r.Leaf == ByCID {
				return r.want
			}
		}
	}
	return nil
}

// inquireOfNewcomer finds out whether a source is of use to a download.
func (s *Scheduler) inquireOfNewcomer(d *Download, src *Source) {
	w, u := d.sample(), d.supplierOf(src)
	if w == nil || (u != nil && u.hasShown) || d.shown() >= providersMax {
		return
	}

	if w.search != nil {
		w.search.roundEnd = s.Now // ask the newcomer at once
		s.wake(w)
	} else if w.hintOf(src) == nil && src.traits.Inquiries && src.takesInquiry() && s.mayAsk(w, src) {
		s.inquire(w, src)
	}
}

// widenSearch looks for better sources now and then, although the download has some: they may all be slow, while a
// faster one was never asked because the nearest had the first blocks.
func (s *Scheduler) widenSearch(d *Download) {
	h := &d.hunt
	if d.requests == 0 {
		h.widens, h.widenAt = 0, time.Time{}
		return
	}
	s.seekRival(d)

	w := d.sample()
	switch {
	case w == nil || h.widens == widensMax:
	case h.widenAt.IsZero():
		h.widenAt = later(s.Now, w.createdAt.Add(idleReviewTime))
	case !s.Now.Before(h.widenAt):
		h.widens++
		h.widenAt = s.Now.Add(idleReviewTime << h.widens)
		if h.leader == nil {
			s.inquireOfOthers(d, w)
		}
	}
}

// inquireOfOthers asks a group of peers that are no suppliers yet whether they have a want.
func (s *Scheduler) inquireOfOthers(d *Download, w *want) {
	left := min(guessesMin, 2*providersMax-d.shown())
	for _, src := range s.unasked(w) {
		u := d.supplierOf(src)
		if left > 0 && src.traits.Inquiries && (u == nil || !u.hasShown) {
			s.inquire(w, src)
			left--
		}
	}
}

// seekRival starts a search, once in a download, if its only source has crawled for long.
func (s *Scheduler) seekRival(d *Download) {
	if d.hunt.soughtRival || !d.alone || s.Now.Sub(d.lastBlockAt) < crawlsAlone*crawlTime {
		return
	}
	for _, u := range d.suppliers {
		for _, r := range u.requests {
			n := r.want.needIn(d)
			if n != nil && len(n.sessions) > 0 && r.want.search == nil && s.Now.Sub(r.since) >= crawlsAlone*crawlTime {
				d.hunt.soughtRival, n.byCID = true, true
				s.beginSearch(n)
				r.want.search.forRival = true
				s.refresh(r.want)
				return
			}
		}
	}
}
