package discovery

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
)

// Limits on searches.
const (
	// SearchesMax is how many run at a time.
	SearchesMax = 4
	// HeardMax is how many of the peers that a search finds are dialled.
	HeardMax = 8

	// firstPause delays a topic's first search, until its remembered members have been dialled.
	firstPause = 3 * time.Second
	// freshTries is how often a search is repeated after againPause if this peer was not advertised before. Its
	// record takes a while to appear, and so do those of peers that joined at the same time.
	freshTries = 3
	// urgentTime covers those tries. For so long a user is assumed to be waiting for the result.
	urgentTime = time.Minute
	// Later searches back off from againPause: about 10 seconds, 20, 40 and so on. The cap is emptyPauseMax for a
	// topic without connected members.
	againPause    = 10 * time.Second
	emptyPauseMax = 10 * time.Minute
	// hiddenPauseMax is the cap for a peer that cannot be dialled: newcomers cannot reach it, so it has to find
	// them. After hiddenTries, about an hour, it returns to the usual cap to spare the network.
	hiddenPauseMax = 40 * time.Second
	hiddenTries    = 90
	// A topic with connected members is searched rarely, in case it has a second group that is cut off from them.
	connectedPause    = 10 * time.Minute
	connectedPauseMax = 2 * time.Hour

	// A peer in many topics searches for each of them less often. These are the minimum intervals between searches
	// over all topics: for first searches, for fresh tries, for the backoff's start, and for its cap.
	firstInterval = 500 * time.Millisecond
	freshInterval = time.Second
	againInterval = 5 * time.Second
	longInterval  = 30 * time.Second
)

// Connectivity classifies a topic by its number of connected members.
type Connectivity int

// The classes, the most urgent first.
const (
	NoMembers     Connectivity = iota // none is connected
	FewMembers                        // some, fewer than Enough
	EnoughMembers                     // no search is needed
)

// ConnectivityOf classifies a number of connected members.
func ConnectivityOf(members int) Connectivity {
	switch {
	case members == 0:
		return NoMembers
	case members < Enough:
		return FewMembers
	}
	return EnoughMembers
}

// Searches schedules the searches for the members of topics. It is not safe for concurrent use.
type Searches struct {
	rng     *rand.Rand
	topics  map[string]*search
	running int
	last    time.Time // when the last search began
	wake    time.Time // when the next may begin, as computed by Begin
}

// search is the schedule of one topic.
type search struct {
	since   time.Time // when the topic was entered, or last hurried
	next    time.Time
	last    time.Time // when the last one ended; zero if there was none
	tries   int
	fresh   bool // see Outcome
	running bool
}

// NewSearches returns searches whose pauses depend on rng.
func NewSearches(rng *rand.Rand) *Searches {
	return &Searches{rng: rng, topics: make(map[string]*search)}
}

// Enter schedules a topic's first search.
func (s *Searches) Enter(now time.Time, topic string) {
	if s.topics[topic] == nil {
		s.topics[topic] = &search{since: now, next: now.Add(jitter(s.rng, firstPause))}
	}
}

// Leave ends a topic's searches.
func (s *Searches) Leave(topic string) { delete(s.topics, topic) }

// Hurry resets a topic's backoff, because it has lost a member.
func (s *Searches) Hurry(now time.Time, topic string) {
	t := s.topics[topic]
	if t == nil {
		return
	}
	t.since, t.tries, t.last, t.fresh = now, 0, time.Time{}, false
	if next := now.Add(jitter(s.rng, againPause)); next.Before(t.next) {
		t.next = next
	}
}

// HurryAll is Hurry for all topics, after an outage.
func (s *Searches) HurryAll(now time.Time) {
	for _, topic := range slices.Sorted(maps.Keys(s.topics)) {
		s.Hurry(now, topic)
	}
}

// Routine reports whether a topic's search is a mere repetition, for which no user waits.
func (s *Searches) Routine(now time.Time, topic string) bool {
	t := s.topics[topic]
	return t != nil && t.tries > 0 && now.Sub(t.since) > urgentTime
}

// Begin returns a topic whose search is due, if there is one. Topics without connected members come
// first. End must follow.
func (s *Searches) Begin(now time.Time, connectivity func(topic string) Connectivity) (string, Connectivity, bool) {
	s.wake = time.Time{}
	if s.running == SearchesMax {
		return "", 0, false // the caller tries again after an End
	}

	// Among the due topics the least connected goes first, then the longest overdue. Names break ties, so that the
	// choice does not depend on the map's order. Topics that are not due yet set the time to wake.
	first, of := "", EnoughMembers
	for topic, t := range s.topics {
		if t.running {
			continue
		}
		if t.next.After(now) {
			s.wakeAt(t.next)
			continue
		}
		c := connectivity(topic)
		if c != NoMembers && now.Sub(t.last) < connectedPause { // it had no members when next was set
			t.next = t.last.Add(jitter(s.rng, 2*connectedPause))
			s.wakeAt(t.next)
			continue
		}
		if first == "" || cmp.Or(cmp.Compare(c, of), t.next.Compare(s.topics[first].next), cmp.Compare(topic, first)) < 0 {
			first, of = topic, c
		}
	}
	if first == "" {
		return "", 0, false
	}

	// Searches keep a minimum interval over all topics.
	interval := firstInterval
	if of != NoMembers {
		interval = againInterval
	}
	if at := s.last.Add(interval); at.After(now) {
		s.wakeAt(at)
		return "", 0, false
	}

	s.topics[first].running = true
	s.running++
	s.last = now
	return first, of, true
}

func (s *Searches) wakeAt(at time.Time) {
	if s.wake.IsZero() || at.Before(s.wake) {
		s.wake = at
	}
}

// Wake returns when the next search is due, or zero for never. It is valid after Begin has returned false, until
// another call changes the schedule.
func (s *Searches) Wake() time.Time { return s.wake }

// Outcome describes a finished search.
type Outcome struct {
	Connectivity Connectivity // when the search began
	Fresh        bool         // this peer was newly advertised, and other newcomers may not be findable yet
	Hidden       bool         // this peer cannot be dialled
}

// End records that a search is over, and schedules the next one.
func (s *Searches) End(now time.Time, topic string, o Outcome) {
	s.running--
	t := s.topics[topic]
	if t == nil {
		return
	}
	t.running, t.last, t.fresh = false, now, t.fresh || o.Fresh
	o.Fresh = t.fresh
	t.next = now.Add(jitter(s.rng, s.pause(t.tries, o)))
	t.tries++
}

func (s *Searches) pause(tries int, o Outcome) time.Duration {
	all := time.Duration(len(s.topics))
	least, most := max(againPause, all*againInterval), emptyPauseMax
	switch {
	case o.Connectivity != NoMembers:
		least, most = connectedPause, connectedPauseMax
	case o.Fresh && tries < freshTries:
		return max(againPause, all*freshInterval)
	case o.Hidden && tries < hiddenTries:
		most = hiddenPauseMax
	}
	return backoff.Delay(least, max(most, all*longInterval), tries)
}
