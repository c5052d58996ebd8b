package disk

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/blockstore/index"
)

// Shortage asks for a reserve beyond the requested bytes: a sixteenth of the file system or of SizeMax, within
// these bounds in bytes.
const (
	reserveMin = 8 << 20
	reserveMax = 4 << 30
)

// Shortage returns how many bytes to free so that a Put of need bytes, and later ones, do not fail with ErrFull. It
// is 0 if that Put fits.
func (s *Store) Shortage(need int64) int64 {
	if s.checkSpace(need, false) == nil {
		return 0
	}
	r, err := s.room()
	if err != nil {
		return 0 // deleting would not help
	}
	reserve := min(max(r.total/16, reserveMin), reserveMax)
	if s.hasBallast() {
		r.free += ballastSize
	}
	return max(need+reserve, need+reserve+s.floor(r.total)-r.free)
}

// Oldest yields the least recently used blocks that mayGo accepts, until they total want bytes or none is left.
// Storing, reading and compacting a block count as use. Reads are forgotten at Close.
//
// Like All, it ends with an error if the listing is incomplete.
func (s *Store) Oldest(ctx context.Context, want int64, mayGo func(cid.Cid) bool) iter.Seq2[cid.Cid, error] {
	return func(yield func(cid.Cid, error) bool) {
		if err := s.enter(ctx); err != nil {
			yield(cid.Undef, err)
			return
		}
		defer s.leave()

		// Two passes over the index avoid sorting all blocks in memory. The first sums the bytes of each rank.
		sizes := make(map[rank]int64)
		err := s.each(ctx, func(e index.Entry) bool {
			if mayGo(e.Cid()) {
				sizes[s.reads.rank(e)] += e.SectionSize()
			}
			return ctx.Err() == nil
		})
		if err == nil {
			err = ctx.Err()
		}
		if err != nil {
			yield(cid.Undef, fmt.Errorf("list the oldest blocks: %w", err))
			return
		}

		// The second yields whole ranks up to the last one needed, in the index's order. They may exceed want.
		last := lastNeeded(sizes, want)
		more := true
		err = s.each(ctx, func(e index.Entry) bool {
			if s.reads.rank(e) <= last && mayGo(e.Cid()) {
				more = yield(e.Cid(), nil)
			}
			return more && ctx.Err() == nil
		})
		if more && err != nil {
			yield(cid.Undef, err)
		}
	}
}

// SizeOf returns the total size in bytes of the blocks that which accepts.
func (s *Store) SizeOf(ctx context.Context, which func(cid.Cid) bool) (sum int64, err error) {
	if err := s.enter(ctx); err != nil {
		return 0, err
	}
	defer s.leave()
	err = s.each(ctx, func(e index.Entry) bool {
		if which(e.Cid()) {
			sum += e.SectionSize()
		}
		return ctx.Err() == nil
	})
	return sum, errors.Join(err, ctx.Err())
}

// lastNeeded returns the lowest rank up to which there are want bytes, or else the highest.
func lastNeeded(sizes map[rank]int64, want int64) (last rank) {
	for _, last = range slices.Sorted(maps.Keys(sizes)) {
		want -= sizes[last]
		if want <= 0 {
			break
		}
	}
	return last
}

// rank orders blocks for eviction: by the time of their last use (upper half), then by their
// segment (lower half), so that neighbours go together and leave little to compact.
type rank uint64

// reads remembers when blocks were last read, with the number of the active segment as the clock.
// Its size is fixed: a block that loses its slot to another counts as not read.
type reads struct {
	now   atomic.Uint32
	slots [1 << 18]atomic.Uint64 // a tag of the block (upper half) and the time (lower half)
}

func (r *reads) slot(mh string) (slot *atomic.Uint64, tag uint64) {
	var h uint64
	for i := range min(8, len(mh)) { // the end of a digest is as good as a hash of it
		h = h<<8 | uint64(mh[len(mh)-1-i])
	}
	return &r.slots[h%uint64(len(r.slots))], h >> 32
}

func (r *reads) note(mh string) {
	slot, tag := r.slot(mh)
	slot.Store(tag<<32 | uint64(r.now.Load()+1)) // later than all that is stored so far
}

func (r *reads) rank(e index.Entry) rank {
	used := e.Segment
	slot, tag := r.slot(e.Multihash)
	if read := slot.Load(); read>>32 == tag {
		used = max(used, uint32(read))
	}
	return rank(used)<<32 | rank(e.Segment)
}
