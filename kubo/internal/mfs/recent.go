package mfs

import (
	"slices"
	"sync"

	"github.com/ipfs/go-cid"
)

const (
	// recentLinksMin is the size from which a folder costs more to decode than to read.
	recentLinksMin = 64
	// recentPutsMax is the number of folders after which recent forgets them all. Each edit allocates its entry
	// elsewhere in the heap, so encoding a much edited folder misses the processor's caches once per entry.
	// Decoding it anew brings the entries together.
	recentPutsMax = 128
)

// recent keeps the last few large folders decoded. It does not show that their blocks are still stored, public
// and not denied, so a reader gets the block first.
type recent struct {
	mu    sync.Mutex // guards the following fields
	cids  [8]cid.Cid
	parts [8]part
	puts  int // since it was empty
}

func (r *recent) put(c cid.Cid, p part) {
	if !p.isFolder() || len(p.Links) < recentLinksMin {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.puts == recentPutsMax {
		clear(r.cids[:])
		clear(r.parts[:])
		r.puts = 0
		return
	}
	oldest := r.puts % len(r.cids)
	r.cids[oldest] = c
	r.parts[oldest] = p
	r.puts++
}

func (r *recent) get(c cid.Cid) (part, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if i := slices.Index(r.cids[:], c); i >= 0 {
		return r.parts[i], true
	}
	return part{}, false
}
