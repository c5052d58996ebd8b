package bitswap

import (
	"hash/maphash"
	"time"

	"github.com/ipfs/go-cid"
)

const (
	// RecentTime is how long after a want a peer on a slow link may still be sending its block. The driver must hash
	// such a block, since only its CID tells it from junk.
	RecentTime = 10 * time.Minute
	recentMax  = 1 << 16 // CIDs
)

// recent remembers which blocks were wanted a short while ago, so that one that
// crossed its cancel on the way is not taken for junk.
//
// A node that keeps fetching keeps the list full, so its entries are small: fingerprints in place of CIDs, and
// durations in place of times. The seed is secret, so no peer can make junk with a wanted block's fingerprint.
type recent struct {
	seed  maphash.Seed
	epoch time.Time
	until map[fingerprint]time.Duration // after epoch
	order []fingerprint                 // oldest first
}

type fingerprint uint64

func newRecent() recent {
	return recent{seed: maphash.MakeSeed(), until: make(map[fingerprint]time.Duration)}
}

func (r *recent) fingerprint(c cid.Cid) fingerprint {
	return fingerprint(maphash.String(r.seed, c.KeyString()))
}

func (r *recent) add(now time.Time, c cid.Cid) {
	if len(r.order) == 0 {
		r.epoch = now
	}
	elapsed := now.Sub(r.epoch)

	added := r.fingerprint(c)
	if _, known := r.until[added]; !known {
		r.order = append(r.order, added)
	}
	r.until[added] = elapsed + RecentTime

	for len(r.order) > recentMax || elapsed > r.until[r.order[0]] {
		delete(r.until, r.order[0])
		r.order = r.order[1:]
	}
}

func (r *recent) has(now time.Time, c cid.Cid) bool {
	until, known := r.until[r.fingerprint(c)]
	return known && now.Sub(r.epoch) <= until
}
