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
	// wantedMax is how many peers can be waiting for a dial.
	wantedMax = 256
	// sparesMax is how many of them may be Spare.
	sparesMax = 8
	// resultsMax is how many peers' last results are remembered.
	resultsMax = 1024
	// A lost peer is redialled for RedialTimeMax. The pause is a quarter of the time that it has been away, between
	// dialPauseMin and dialPauseMax, or a sixtieth of that time if that is longer.
	dialPauseMin  = time.Second
	dialPauseMax  = 20 * time.Second
	RedialTimeMax = 24 * time.Hour
	// confirmPause is the delay before a successful dial is checked again. When two peers dial each other at the
	// same moment, both connections may end.
	confirmPause = 2 * time.Second
	// resultTime is how long a peer that was reached is left alone. If it is lost again and only Spare, one side
	// has trimmed the connection on purpose. If it was only Heard, it has turned out not to be a member. A Missed
	// peer is redialled all the same, after lostAgainPause.
	resultTime     = 10 * time.Minute
	lostAgainPause = 10 * time.Second
)

// Reason is the cause of a dial, and decides its priority and retries.
type Reason int

// The reasons, the best first.
const (
	// Missed is a former member of a topic that has too few connected members.
	Missed Reason = iota
	// Spare is a former member of a topic that has enough. Redialling a few of them heals a partition, since they
	// pass the missed messages on.
	Spare
	// Heard is a peer that a search has found. Any peer can claim to be a member, so it is dialled only once.
	Heard
)

// Dials schedules the dials to wanted peers. It is not safe for concurrent use.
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
	next    time.Time // of the next dial
	running bool
	reached bool // by the last dial; see confirmPause
}

// result is how the dials to a peer have ended.
type result struct {
	at      time.Time
	why     Reason
	reached bool
}

// NewDials returns dials whose pauses depend on rng.
func NewDials(rng *rand.Rand) *Dials {
	return &Dials{rng: rng, wanted: make(map[peer.ID]*wanted), results: make(map[peer.ID]result)}
}

// Want schedules a dial to a peer after roughly the given delay, unless a recent result shows that it is useless.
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

// makeRoom reports whether one more peer can be wanted. If the list is full, it evicts the peer with the worst
// reason that is no better than why, and among equals the one that has been away longest.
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

// Wake returns when the next dial is due, unless another call changes that; zero for never.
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

// End records the result of a dial. A peer that was reached is checked once more, unless Met is called first.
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

// note records a peer's result. At resultsMax it drops the expired results, or else the oldest.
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

// Tried reports whether a peer was dialled recently.
func (d *Dials) Tried(now time.Time, p peer.ID) bool {
	h, ok := d.results[p]
	return ok && now.Sub(h.at) < resultTime
}

// Choose picks up to n of a topic's alleged members: first those that were not dialled recently, then those that
// did not answer, the longest ago first. It omits peers that were reached and turned out not to be members.
func (d *Dials) Choose(now time.Time, heard []peer.ID, n int) []peer.ID {
	list := slices.DeleteFunc(slices.Clone(heard), func(p peer.ID) bool {
		h := d.results[p]
		return h.reached && h.why == Heard && now.Sub(h.at) < resultTime
	})
	d.rng.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	slices.SortStableFunc(list, func(a, b peer.ID) int { return d.results[a].at.Compare(d.results[b].at) })
	return list[:min(n, len(list))]
}
