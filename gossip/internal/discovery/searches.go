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
	// HeardMax is how many of those whom a search has found are dialled.
	HeardMax = 8

	// A topic that was entered is searched for after a few seconds: by then those have been dialled who
	// were in it before.
	firstPause = 3 * time.Second
	// If nobody could find this peer in it before, that may still take a while, and so it may be for others who
	// have come at the same time: so that is repeated freshTries times after againPause.
	freshTries = 3
	// urgentTime covers those tries: for so long somebody is taken to wait for the result.
	urgentTime = time.Minute
	// Then it is searched for again after about 10 seconds, 20, 40 and so on, up to a time that depends
	// on what there is to win.
	againPause    = 10 * time.Second
	emptyPauseMax = 10 * time.Minute
	// hiddenPauseMax is the same for a peer that nobody can dial: those who come do not find it, so it has
	// to find them. After hiddenTries, about an hour, it gives way to the network.
	hiddenPauseMax = 40 * time.Second
	hiddenTries    = 90
	// A topic of which somebody is connected is searched for in case that there are others, apart from
	// these.
	connectedPause    = 10 * time.Minute
	connectedPauseMax = 2 * time.Hour

	// Whoever is in many topics searches for each of them more rarely. All together they are searched for
	// no more often than at these intervals: at first, again soon, later, and in the long run.
	firstInterval = 500 * time.Millisecond
	freshInterval = time.Second
	againInterval = 5 * time.Second
	longInterval  = 30 * time.Second
)

// Connectivity is how many members of a topic are connected.
type Connectivity int

// What searches make of it.
const (
	NoMembers     Connectivity = iota // nobody
	FewMembers                        // some, fewer than Enough
	EnoughMembers                     // no search is needed
)

// ConnectivityOf is what so many members are.
func ConnectivityOf(members int) Connectivity {
	switch {
	case members == 0:
		return NoMembers
	case members < Enough:
		return FewMembers
	}
	return EnoughMembers
}

// Searches are the topics of which members are looked for. They are for one goroutine at a time.
type Searches struct {
	rng     *rand.Rand
	topics  map[string]*search
	running int
	last    time.Time // when a search began
	wake    time.Time // when one may begin next, as Begin has found
}

// search is what is known of the searches for one topic.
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

// Enter begins with a topic.
func (s *Searches) Enter(now time.Time, topic string) {
	if s.topics[topic] == nil {
		s.topics[topic] = &search{since: now, next: now.Add(jitter(s.rng, firstPause))}
	}
}

// Leave ends with it.
func (s *Searches) Leave(topic string) { delete(s.topics, topic) }

// Hurry begins anew with a topic: somebody is gone who was in it.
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

// HurryAll is Hurry for all topics: the network was away.
func (s *Searches) HurryAll(now time.Time) {
	for _, topic := range slices.Sorted(maps.Keys(s.topics)) {
		s.Hurry(now, topic)
	}
}

// Routine reports whether a topic's search is a mere repetition, for which nobody waits.
func (s *Searches) Routine(now time.Time, topic string) bool {
	t := s.topics[topic]
	return t != nil && t.tries > 0 && now.Sub(t.since) > urgentTime
}

// Begin returns a topic that is to be searched for now, if there is one: first those of which nobody is
// connected. company tells how many members are. End must follow.
func (s *Searches) Begin(now time.Time, connectivity func(topic string) Connectivity) (string, Connectivity, bool) {
	s.wake = time.Time{}
	if s.running == SearchesMax {
		return "", 0, false // the end of one wakes
	}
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
		if c != NoMembers && now.Sub(t.last) < connectedPause { // it was lonely when the time was set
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

// Wake is when Begin has something next, after it has had nothing, and unless anything happens before;
// zero for never.
func (s *Searches) Wake() time.Time { return s.wake }

// Outcome is what a search was like.
type Outcome struct {
	Connectivity Connectivity // when it began
	Fresh        bool         // others who have just come into the topic may not have been there yet to be found
	Hidden       bool         // nobody can dial this peer
}

// End notes that a search is over, and when the next one is.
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
