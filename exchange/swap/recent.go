package swap

import (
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
type recent struct {
	until map[cid.Cid]time.Time
	order []cid.Cid // oldest first
}

func (r *recent) add(now time.Time, c cid.Cid) {
	if _, known := r.until[c]; !known {
		r.order = append(r.order, c)
	}
	r.until[c] = now.Add(RecentTime)
	for len(r.order) > recentMax || now.After(r.until[r.order[0]]) {
		delete(r.until, r.order[0])
		r.order = r.order[1:]
	}
}

func (r *recent) has(now time.Time, c cid.Cid) bool {
	until, known := r.until[c]
	return known && !now.After(until)
}
