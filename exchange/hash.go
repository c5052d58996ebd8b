package exchange

import (
	"context"
	"sync"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/exchange/swap"
)

// hashJob hashes size bytes of blocks, and makes an event of them.
type hashJob struct {
	size  int64
	event func() any
}

// hash waits for room among the unsaved blocks, and for a hasher to run event.
func (x *Exchange) hash(ctx context.Context, size int, event func() any) error {
	if err := x.unsaved.Acquire(ctx, int64(size)); err != nil {
		return err
	}
	select {
	case x.hashes <- hashJob{int64(size), event}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// hashing names and verifies blocks.
func (x *Exchange) hashing(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case job := <-x.hashes:
			x.post(ctx, arrival{job.event(), job.size})
		}
	}
}

// kinds holds the hash functions of recent wants. A block with any other is not even hashed.
// All peers share the set, because one may reconnect and answer an earlier want. It is bounded by
// the functions that package block allows, and never evicts: an answer would be taken for junk.
type kinds struct {
	mu    sync.Mutex
	until map[uint64]time.Time // by multihash code, for how long it is worth hashing
}

func newKinds() kinds { return kinds{until: make(map[uint64]time.Time)} }

// has reports whether blocks of this kind were asked for.
func (k *kinds) has(p cid.Prefix) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return time.Now().Before(k.until[p.MhType])
}

// ask notes what a peer is asked for.
func (k *kinds) ask(entries []swap.Entry) {
	until := time.Now().Add(expectTime)
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, e := range entries {
		code := e.Cid.Prefix().MhType
		if _, known := k.until[code]; !e.Cancel && (known || block.Check(e.Cid) == nil) {
			k.until[code] = until
		}
	}
}
