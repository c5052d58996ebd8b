package mesh

import (
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

const (
	// ConnectionsMax is the number of connected members above which few more are dialled: those of a document that was
	// just edited, and one in each rotateTime. It is below the high water mark of a node's connection manager.
	ConnectionsMax = 64
	rotateTime     = 10 * time.Second
	// DialsMax dials run at a time, and searchesMax of them may search for their member.
	DialsMax    = 8
	searchesMax = 3
	// A member is dialled again after a quarter of the time that it has been away, within pauseMin and pauseMid. After
	// twenty minutes the pause is a sixtieth of that time, up to pauseMax.
	pauseMin = time.Second
	pauseMid = 20 * time.Second
	pauseMax = 5 * time.Minute
	// spareFactor stretches the pauses of a member that only stands in for absent neighbours.
	spareFactor = 8
	// A search, which costs a DHT lookup, is repeated after half of the time that the member has been away.
	searchPauseMin = 10 * time.Second
	searchPauseMax = 30 * time.Minute
	// urgentPause lies between the dials for edits that have missed a member.
	urgentPause = 3 * time.Second
	// A connection that ends within stableTime does not end the absence: the peer may shed connections on purpose.
	stableTime = time.Minute
)

// Dials schedules the dials to absent neighbours, and to the members that stand in for them.
type Dials struct {
	rng      *rand.Rand
	absent   map[commit.Author]*absence
	running  int
	searches int
	rotated  time.Time
}

type absence struct {
	since      time.Time
	last       time.Time // when the last dial ended
	spread     float64   // of the pause after it
	nextSearch time.Time
	met        time.Time // since when it is connected, or zero
	failed     bool      // the last dial
	urgent     bool
	dial       *Dial // the running one
}

// Dial is an attempt to connect. With Search it may look for new addresses.
type Dial struct {
	To     commit.Author
	Search bool
}

// NewDials returns a schedule whose pauses are spread by rng.
func NewDials(rng *rand.Rand) *Dials {
	return &Dials{rng: rng, absent: make(map[commit.Author]*absence)}
}

// Plan returns the dials to begin, each of which needs an End, and the time until the next may be due. urgent are the
// circles with an edit that has missed members.
func (d *Dials) Plan(now time.Time, t *Table, online map[commit.Author]bool, urgent []*Circle) (dials []Dial, wait time.Duration) {
	// The wanted members are the neighbours and their stand-ins: a member whose last dial has failed stays wanted, but
	// does not count, so the choice goes on to the next.
	wanted := make(map[commit.Author]bool)
	t.Neighbours(func(a commit.Author) bool {
		wanted[a] = true
		return online[a] || d.absent[a] == nil || !d.absent[a].failed
	})
	d.update(now, wanted, online)

	for _, c := range urgent {
		for _, a := range c.Neighbours(anyone) {
			if x := d.absent[a]; x != nil && !online[a] {
				x.urgent = true
			}
		}
	}

	// The member whose last dial is oldest goes first, so that all get a turn at the limited dials.
	best := t.Neighbours(anyone)
	wait = pauseMax
	longestAgo := func(a, b commit.Author) int { return d.absent[a].last.Compare(d.absent[b].last) }
	for _, a := range slices.SortedFunc(maps.Keys(d.absent), longestAgo) {
		x := d.absent[a]
		if online[a] || x.dial != nil {
			continue
		}

		// With enough connections, only one dial in each rotateTime is made, apart from urgent ones.
		crowded := len(online)+d.running >= ConnectionsMax && !x.urgent
		due := x.due(best[a])
		if turn := d.rotated.Add(rotateTime); crowded && turn.After(due) {
			due = turn
		}
		if due.After(now) {
			wait = min(wait, due.Sub(now))
		} else if d.running < DialsMax {
			dials = append(dials, d.begin(now, a, x))
			if crowded {
				d.rotated = now
			}
		}
	}
	return dials, wait
}

func anyone(commit.Author) bool { return true }

// update keeps an absence for each wanted member that is away, or has only just come.
func (d *Dials) update(now time.Time, wanted, online map[commit.Author]bool) {
	for a, x := range d.absent {
		stable := !x.met.IsZero() && now.Sub(x.met) >= stableTime
		switch {
		case x.dial == nil && (stable || !wanted[a]):
			delete(d.absent, a)
		case !online[a]:
			x.met = time.Time{}
		case x.met.IsZero():
			x.met, x.failed, x.urgent = now, false, false
		}
	}
	for a := range wanted {
		if d.absent[a] == nil && !online[a] {
			// Two members that have lost each other must not dial at the same moment, or both connections may end.
			d.absent[a] = &absence{since: now, last: now, spread: d.rng.Float64() / 2}
		}
	}
}

func (x *absence) due(isNeighbour bool) time.Time {
	away := x.last.Sub(x.since)
	pause := min(max(away/4, pauseMin), max(away/60, pauseMid), pauseMax)
	switch {
	case x.urgent:
		pause = min(pause, urgentPause)
	case !isNeighbour && x.failed:
		pause *= spareFactor
	}
	return x.last.Add(time.Duration(float64(pause) * x.spread))
}

func (d *Dials) begin(now time.Time, a commit.Author, x *absence) Dial {
	x.dial, x.urgent = &Dial{a, d.searches < searchesMax && !x.nextSearch.After(now)}, false
	d.running++
	if x.dial.Search {
		d.searches++
		x.nextSearch = now.Add(min(max(now.Sub(x.since)/2, searchPauseMin), searchPauseMax))
	}
	return *x.dial
}

// End records the outcome of a dial.
func (d *Dials) End(now time.Time, a commit.Author, reached bool) {
	x := d.absent[a]
	d.running--
	if x.dial.Search {
		d.searches--
	}
	x.dial, x.last, x.failed, x.spread = nil, now, !reached, 0.5+d.rng.Float64()
}

// Hurry restarts the backoff of the failed dials, for use when the network is back.
func (d *Dials) Hurry(now time.Time) {
	for _, x := range d.absent {
		if x.failed && now.Sub(x.since) > searchPauseMin {
			x.since, x.last, x.nextSearch = now, now, now
		}
	}
}

// Restart forgets all backoffs, for use after this device was offline: the members that returned meanwhile could not
// reach it.
func (d *Dials) Restart() {
	maps.DeleteFunc(d.absent, func(_ commit.Author, x *absence) bool { return x.dial == nil })
}
