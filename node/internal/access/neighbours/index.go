package neighbours

import (
	"bytes"
	"context"
	"iter"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/internal/base/memsize"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

const (
	// indexSizeMax is in bytes, and holds 3.8 million blocks. A node with little memory has less.
	indexSizeMax = 128 << 20
	// A challenge renews an index that is older than relistPause, and than relistShare times the time that its listing
	// took. That drops the removed blocks, and finds those that another program has put into an injected store.
	relistPause = time.Minute
	relistShare = 200
)

// index finds the stored blocks by their hints. The first challenge lists them, so a node that no neighbour asks has no
// index. It may name blocks that are gone.
type index struct {
	o       Options
	sizeMax int           // of a table, in bytes
	ready   chan struct{} // closed after the first listing

	mu      sync.Mutex // guards the following fields
	current *table     // nil before the first listing has ended
	next    *table     // nil unless a listing runs
	staleAt time.Time
}

// A table has the multihashes of each hint, each after its length as a byte.
type table struct {
	buckets map[hint][]byte
	size    int  // bytes
	full    bool // a block was left out
}

func newIndex(o Options) *index {
	return &index{o: o, sizeMax: int(memsize.Fit(indexSizeMax)), ready: make(chan struct{})}
}

// Stored notes a block that has just been stored.
func (s *Screen) Stored(c cid.Cid) {
	if s != nil {
		s.stored.add(c)
	}
}

func (x *index) add(c cid.Cid) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, t := range []*table{x.current, x.next} {
		if t != nil {
			t.add(c.Hash(), x.sizeMax)
		}
	}
}

// find returns the blocks with a hint. It waits for the first listing, and returns none if ctx ends before that.
func (x *index) find(ctx context.Context, h hint) (cids []cid.Cid) {
	x.relistIfStale()
	if !notify.Wait(ctx, x.ready) {
		return nil
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	for hash := range x.current.with(h) {
		cids = append(cids, cid.NewCidV1(cid.Raw, hash))
	}
	return cids
}

func (x *index) relistIfStale() {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.next == nil && !time.Now().Before(x.staleAt) {
		x.next = &table{buckets: make(map[hint][]byte)}
		go x.list(x.next)
	}
}

// list fills a table with the stored blocks, and makes it the current one.
func (x *index) list(t *table) {
	ctx, call, err := x.o.Life.Admit(context.Background())
	if err != nil {
		return
	}
	defer call.End(nil)

	began := time.Now()
	for c, err := range x.o.Blocks(ctx) {
		if err != nil {
			if ctx.Err() == nil {
				x.o.Logger.Warn("cannot list all blocks; neighbours may not find some", "err", err)
			}
			break
		}
		x.mu.Lock()
		t.add(c.Hash(), x.sizeMax)
		x.mu.Unlock()
	}

	x.mu.Lock()
	defer x.mu.Unlock()
	if t.full && (x.current == nil || !x.current.full) {
		x.o.Logger.Warn("the repo has too many blocks for neighbours to find each by its CID; they find the roots, and peers that name this node find all")
	}
	if x.current == nil {
		close(x.ready)
	}
	x.current, x.next = t, nil
	x.staleAt = time.Now().Add(max(relistPause, relistShare*time.Since(began)))
}

func (t *table) add(hash multihash.Multihash, sizeMax int) {
	if len(hash) > math.MaxUint8 { // only an inline block has so long a hash
		return
	}
	h := hintOf(hash)
	for listed := range t.with(h) {
		if bytes.Equal(listed, hash) {
			return
		}
	}
	if t.size+1+len(hash) > sizeMax {
		t.full = true
		return
	}
	t.buckets[h] = slices.Concat(t.buckets[h], []byte{byte(len(hash))}, hash) // append would double the memory
	t.size += 1 + len(hash)
}

// with yields the multihashes of a hint.
func (t *table) with(h hint) iter.Seq[multihash.Multihash] {
	return func(yield func(multihash.Multihash) bool) {
		for rest := t.buckets[h]; len(rest) > 0; {
			end := 1 + int(rest[0])
			if !yield(rest[1:end]) {
				return
			}
			rest = rest[end:]
		}
	}
}
