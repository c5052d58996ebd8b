package horizon

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Tracker follows the horizons of one history as it grows.
type Tracker struct {
	history History
	current int
	named   []*Horizon
}

// NewTracker returns a Tracker for a history in which the horizon at commit current, or None, is
// in effect.
func NewTracker(h History, current int) *Tracker { return &Tracker{history: h, current: current} }

// Current returns the commit of the horizon in effect, or None.
func (t *Tracker) Current() int { return t.current }

// Named returns the horizons being followed. The caller must not modify them.
func (t *Tracker) Named() []*Horizon { return t.named }

// Add records the newest commit, n, and the authentic proposals in it. A horizon that n witnesses
// takes effect at the next Settle.
func (t *Tracker) Add(n int, parents []int, proposals []Proposal) {
	for _, z := range t.named {
		z.add(t.history, n, parents)
	}
	for _, p := range proposals {
		if z := newHorizon(t.history, p); !z.outside[n] {
			t.named = append(t.named, z)
		}
	}
	for _, z := range t.named {
		z.Witnessed = z.Witnessed || z.witnessedBy(t.history, n)
	}
}

// Settle puts into effect the best witnessed horizon whose digest verify accepts, if it outranks
// the current one. It returns the commits outside it, which the caller must remove.
func (t *Tracker) Settle(verify func(Proposal) (bool, error)) (outside map[int]bool, err error) {
	var best *Horizon
	for _, z := range t.named {
		if !z.Witnessed || !t.outranks(z.At, t.current) {
			continue
		}
		ok, err := verify(z.Proposal)
		if err != nil {
			return nil, err
		}
		if ok {
			best, t.current = z, z.At
		}
	}
	if best == nil {
		return nil, nil
	}
	t.named = slices.DeleteFunc(t.named, func(z *Horizon) bool { return !t.needed(z) })
	return best.outside, nil
}

// outranks reports whether a horizon at commit a takes precedence over one at b, which may be None.
func (t *Tracker) outranks(a, b int) bool {
	return b == None || t.history.Commit(a).Outranks(t.history.Commit(b))
}

// needed reports whether a horizon is in effect, is where the history begins, or may take effect.
func (t *Tracker) needed(z *Horizon) bool {
	if z.At == t.current {
		return true
	}
	beginsHistory := z.At == 0 && t.history.Compacted()
	return beginsHistory || t.outranks(z.At, t.current)
}

// Pending returns the best horizon that may still find a witness, or None, and the writers that must commit first,
// sorted. It skips proposals that the caller knows to be wrong.
func (t *Tracker) Pending(wrong func(Proposal) bool) (at int, awaited []commit.Author) {
	var best *Horizon
	at = t.current
	for _, z := range t.named {
		if !z.Witnessed && t.outranks(z.At, at) && !wrong(z.Proposal) && !z.hopeless(t.history) {
			best, at = z, z.At
		}
	}
	if best == nil {
		return None, nil
	}
	for w := range t.history.Writers() {
		if best.awaits(t.history, w, t.history.Graph().Heads()) {
			awaited = append(awaited, w.Author)
		}
	}
	slices.SortFunc(awaited, func(a, b commit.Author) int { return slices.Compare(a[:], b[:]) })
	return at, awaited
}

// Newest returns the newest commit that is a horizon, or may become one, or None.
func (t *Tracker) Newest() int {
	newest := t.current
	for _, z := range t.named {
		if z.At > newest && !z.hopeless(t.history) {
			newest = z.At
		}
	}
	return newest
}

// Suggest returns a good commit to name as the next horizon, or None: the newest one that has
// nothing concurrent with it and that every active writer has built on, so that their commits
// still in transit follow it too.
//
// Only the newer half of the commits since the current horizon counts. If a writer has no commit there but has made
// unknown ones, another horizon must be named later.
func (t *Tracker) Suggest() int {
	g := t.history.Graph()
	bound := g.Len() - 1
	middle := (t.current + bound) / 2
	for w := range t.history.Writers() {
		if seen := max(w.Grants[0], w.Last); seen > middle && t.history.MayWrite(w.Author, g.Heads()) {
			bound = min(bound, seen)
		}
	}
	for _, s := range slices.Backward(g.CriticalSpans()) {
		if at := min(s.End-1, bound); s.First <= at && at > middle {
			return Unbridged(g, at)
		}
	}
	return None
}

// Save returns the proposals that a snapshot must keep. It is called after Settle.
func (t *Tracker) Save() []Proposal {
	var list []Proposal
	for _, z := range t.named {
		refuted := z.Witnessed && t.outranks(z.At, t.current) // or it would be in effect
		if t.needed(z) && !refuted {
			list = append(list, z.Proposal)
		}
	}
	return list
}

// Restore follows a proposal that Save returned.
func (t *Tracker) Restore(p Proposal) { t.named = append(t.named, newHorizon(t.history, p)) }
