package discovery

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// Limits on dials.
const (
	// DialsMax is how many run at a time.
	DialsMax = 8
	// wantedMax is how many peers are waited for.
	wantedMax = 256
	// sparesMax is how many of them may be Spare.
	sparesMax = 8
	// resultsMax is of how many it is remembered how it went.
	resultsMax = 1024
	// A peer is dialled after a second at first, then after a quarter of the time that it has been
	// away for, up to dialPauseMax, or a sixtieth of that time if it is more, for as long as RedialTimeMax.
	dialPauseMin  = time.Second
	dialPauseMax  = 20 * time.Second
	RedialTimeMax = 24 * time.Hour
	// confirmPause is how long after a peer was reached it is looked whether it still is. When two dial each
	// other at the same moment, both connections may end.
	confirmPause = 2 * time.Second
	// resultTime is for how long a peer is left alone that was reached: if it is lost again and not missed,
	// somebody has too many connections, and has ended this one on purpose; and if it was only said to be
	// in a topic, it is not. Who is missed is dialled all the same, after lostAgainPause.
	resultTime     = 10 * time.Minute
	lostAgainPause = 10 * time.Second
)

// Reason says why a peer is dialled.
type Reason int

// The reasons, the best first.
const (
	// Missed is who was in a topic of which few others are connected.
	Missed Reason = iota
	// Spare is who was in a topic of which there are others. A network that was cut in two comes
	// together by few of them, who tell the others what they have missed.
	Spare
	// Heard is who is said to be in a topic. Anybody can say so: it is dialled once.
	Heard
)

// Dials are the peers that are to be connected. They are for one goroutine at a time.
type Dials struct {
	rng     *rand.Rand
	wanted  map[peer.ID]*wanted
	results map[peer.ID]result
	running int
}

// wanted is a peer that is to be connected.
type wanted struct {
	why     Reason
	since   time.Time
	next    time.Time // when it is dialled
	running bool
	reached bool // the last time, see confirmPause
}

// result is how it went with a peer.
type result struct {
	at      time.Time
	why     Reason
	reached bool
}

// NewDials returns dials whose pauses depend on rng.
func NewDials(rng *rand.Rand) *Dials {
	return &Dials{rng: rng, wanted: make(map[peer.ID]*wanted), results: make(map[peer.ID]result)}
}

// Want has a peer dialled after about a while, unless that is of no use.
func (d *Dials) Want(now time.Time, p peer.ID, why Reason, after time.Duration) {
	if before := d.results[p]; before.reached && now.Sub(before.at) < resultTime {
		falselyListed := why == Heard && before.why == Heard
		if why == Spare || falselyListed {
			return
		}
		after = max(after, lostAgainPause)
	}
	if w := d.wanted[p]; w != nil {
		w.why = min(w.why, why)
		return
	}
	if !d.makeRoom(why) {
		return
	}
	d.wanted[p] = &wanted{why: why, since: now, next: now.Add(jitter(d.rng, after))}
}

// makeRoom tells whether there is room for one more peer, and makes it if there are worse ones: those of
// a worse reason, and of the same those that have been away for the longest time.
func (d *Dials) makeRoom(why Reason) bool {
	var worst peer.ID
	spares := 0
	for p, w := range d.wanted {
		if w.why == Spare {
			spares++
		}
		if w.running || w.why < why {
			continue
		}
		if worst == "" || worse(p, w, worst, d.wanted[worst]) {
			worst = p
		}
	}
	switch {
	case why == Spare && spares >= sparesMax:
		return false
	case len(d.wanted) < wantedMax:
		return true
	case worst == "":
		return false
	}
	delete(d.wanted, worst)
	return true
}

func worse(p peer.ID, w *wanted, q peer.ID, than *wanted) bool {
	return cmp.Or(cmp.Compare(w.why, than.why), than.since.Compare(w.since), cmp.Compare(p, q)) > 0
}

// Begin returns a peer that is to be dialled now, if there is one. End must follow.
func (d *Dials) Begin(now time.Time) (peer.ID, Reason, bool) {
	p, w := d.first()
	if w == nil || w.next.After(now) {
		return "", 0, false
	}
	w.running = true
	d.running++
	return p, w.why, true
}

// Wake is when Begin has something next, unless anything happens before; zero for never.
func (d *Dials) Wake() time.Time {
	if _, w := d.first(); w != nil {
		return w.next
	}
	return time.Time{}
}

func (d *Dials) first() (first peer.ID, of *wanted) {
	if d.running == DialsMax {
		return "", nil
	}
	for p, w := range d.wanted {
		if !w.running && (of == nil || cmp.Or(w.next.Compare(of.next), cmp.Compare(p, first)) < 0) {
			first, of = p, w
		}
	}
	return first, of
}

// End notes how a dial went. A peer that was reached is looked at once more, unless it is met before.
func (d *Dials) End(now time.Time, p peer.ID, reached bool) {
	w := d.wanted[p]
	if w == nil || !w.running {
		return
	}
	w.running = false
	d.running--
	away := now.Sub(w.since)
	persist := w.why != Heard && away < RedialTimeMax
	switch {
	case reached && !w.reached:
		w.next = now.Add(jitter(d.rng, confirmPause))
	case !reached && (w.reached || persist):
		w.next = now.Add(jitter(d.rng, dialPause(away)))
	default:
		delete(d.wanted, p)
		d.note(now, p, result{now, w.why, reached})
	}
	w.reached = reached
}

func dialPause(away time.Duration) time.Duration {
	return min(max(away/4, dialPauseMin), max(away/60, dialPauseMax))
}

// note remembers how it went with a peer, and forgets what is old.
func (d *Dials) note(now time.Time, p peer.ID, how result) {
	if len(d.results) >= resultsMax {
		var oldest peer.ID
		for o, h := range d.results {
			if now.Sub(h.at) >= resultTime {
				delete(d.results, o)
			} else if oldest == "" || cmp.Or(h.at.Compare(d.results[oldest].at), cmp.Compare(o, oldest)) < 0 {
				oldest = o
			}
		}
		if len(d.results) >= resultsMax {
			delete(d.results, oldest)
		}
	}
	d.results[p] = how
}

// Met notes that a peer is in a topic with this one, and connected.
func (d *Dials) Met(now time.Time, p peer.ID) {
	if w := d.wanted[p]; w != nil && !w.running {
		delete(d.wanted, p)
		d.note(now, p, result{now, w.why, true})
	}
	if h, ok := d.results[p]; ok && h.why == Heard {
		delete(d.results, p)
	}
}

// Tried tells whether a peer was dialled lately.
func (d *Dials) Tried(now time.Time, p peer.ID) bool {
	h, ok := d.results[p]
	return ok && now.Sub(h.at) < resultTime
}

// Choose picks up to n of the peers that are said to be in a topic: first those who were not dialled
// lately, then those who did not answer, the longest ago first. Who was reached and is not in the topic
// is left out.
func (d *Dials) Choose(now time.Time, heard []peer.ID, n int) []peer.ID {
	list := slices.DeleteFunc(slices.Clone(heard), func(p peer.ID) bool {
		h := d.results[p]
		return h.reached && h.why == Heard && now.Sub(h.at) < resultTime
	})
	d.rng.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	slices.SortStableFunc(list, func(a, b peer.ID) int { return d.results[a].at.Compare(d.results[b].at) })
	return list[:min(n, len(list))]
}
