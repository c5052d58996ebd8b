package exchange

import (
	"iter"
	"math"
	"math/rand/v2"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/swap"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
)

// Limits on the wantlist at a bitswap peer.
const (
	// probesStart is roughly how many WANT_HAVEs for one DAG may be open at a bitswap peer at first. Each HAVE adds
	// probesGain, up to probesMax: boxo keeps 1024 wants for each of its peers.
	probesStart = 32
	probesGain  = 8
	probesMax   = 256
	// paddedMin is how many entries should be waiting at a bitswap peer that owes blocks: see pad.
	paddedMin = 20
)

// wantlist holds our wants at one bitswap peer for the leaves of one DAG.
type wantlist struct {
	key     swarm.Key
	leaves  []cid.Cid
	asked   map[int]leafWant // by leaf
	open    int              // how many of them are wantHave or dontHave
	openMax int              // the limit of open
	next    int              // the next leaf to probe
}

// leafWant is the state of our want for one leaf at a bitswap peer.
type leafWant uint8

const (
	unasked       leafWant = iota // not in wantlist.asked
	dontHave                      // it answered DONT_HAVE, and will send HAVE when it gets the leaf
	wantHave                      // WANT_HAVE
	wantBlock                     // WANT_BLOCK
	wantPadding                   // a WANT_HAVE that only lengthens the list; see pad
	wantCancelled                 // a cancelled WANT_BLOCK, which may still be answered
)

// outstanding reports whether the want is on the peer's copy of our wantlist.
func (q leafWant) outstanding() bool { return q != unasked && q != wantCancelled }

// request returns the wants for leaves, at random priorities. t is nil if its channel is closed.
func (t *wantlist) request(list []frame.Range, rng *rand.Rand) (entries []swap.Entry) {
	if t == nil {
		return nil
	}
	for i := range numbers(list) {
		t.set(i, wantBlock)
		entries = append(entries, swap.Entry{Cid: t.leaves[i], Priority: 1 + rng.Int32N(math.MaxInt32-1), SendDontHave: true})
	}
	return append(entries, t.pad()...)
}

// cancel returns the cancels for leaves. t is nil if its channel is closed.
func (t *wantlist) cancel(list []frame.Range) (entries []swap.Entry) {
	if t == nil {
		return nil
	}
	for i := range numbers(list) {
		entries = t.drop(entries, i)
	}
	return entries
}

// lacking returns those of the leaves that the peer has answered with DONT_HAVE.
func (t *wantlist) lacking(list []frame.Range) (cids []cid.Cid) {
	for i := range numbers(list) {
		if t.asked[i] == dontHave {
			cids = append(cids, t.leaves[i])
		}
	}
	return cids
}

// set changes the state of a leaf's want.
func (t *wantlist) set(i int, q leafWant) {
	about := func(q leafWant) bool { return q == wantHave || q == dontHave }
	if about(t.asked[i]) {
		t.open--
	}
	if about(q) {
		t.open++
	}
	t.asked[i] = q
	if q == unasked {
		delete(t.asked, i)
	}
}

// drop cancels a leaf's want, and appends the cancel to entries if the peer needs one.
func (t *wantlist) drop(entries []swap.Entry, i int) []swap.Entry {
	switch t.asked[i] {
	case unasked, wantCancelled:
		return entries
	case wantBlock:
		t.set(i, wantCancelled)
	default:
		t.set(i, unasked)
	}
	return append(entries, swap.Entry{Cid: t.leaves[i], Cancel: true})
}

// probe returns WANT_HAVEs for further leaves, as far as the limit allows.
func (t *wantlist) probe(x leafIndex) (entries []swap.Entry) {
	for ; t.open < t.openMax && t.next < len(t.leaves); t.next++ {
		if t.asked[t.next] == unasked && x.Needs(t.key, t.next) {
			t.set(t.next, wantHave)
			entries = append(entries, swap.Entry{Cid: t.leaves[t.next], Priority: math.MaxInt32, Have: true, SendDontHave: true})
		}
	}
	return entries
}

// pad keeps at least paddedMin entries waiting at a peer that owes leaves. Boxo serves the peers
// with the most entries first, counting up to 16, and others every ten seconds. The padding has
// the lowest priority and costs it a few bytes.
func (t *wantlist) pad() (entries []swap.Entry) {
	blocks, weight := 0, 0
	for _, q := range t.asked {
		switch q {
		case wantBlock:
			blocks++
		case wantPadding:
			weight++
		}
	}
	for i := 0; blocks > 0 && blocks+weight < paddedMin && i < len(t.leaves); i++ {
		if t.asked[i] == unasked {
			t.set(i, wantPadding)
			weight++
			entries = append(entries, t.entry(i))
		}
	}
	return entries
}

// entry rebuilds the wantlist entry for a leaf.
func (t *wantlist) entry(i int) swap.Entry {
	e := swap.Entry{Cid: t.leaves[i], Priority: math.MaxInt32 / 2, Have: true, SendDontHave: true}
	switch t.asked[i] {
	case wantBlock:
		e.Have = false
	case wantPadding:
		e.Priority = 0
	}
	return e
}

// numbers yields every leaf of the ranges.
func numbers(list []frame.Range) iter.Seq[int] {
	return func(yield func(int) bool) {
		for _, r := range list {
			for i := r.First; i < r.First+r.Count; i++ {
				if !yield(i) {
					return
				}
			}
		}
	}
}

func one(i int) []frame.Range { return []frame.Range{{First: i, Count: 1}} }
