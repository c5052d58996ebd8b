package disk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/errno"
	"github.com/p2pnode/p2pnode/internal/blockstore/index"
	"github.com/p2pnode/p2pnode/internal/blockstore/segment"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// CompactResult is the result of Compact.
type CompactResult struct {
	Segments int   // segments removed
	Freed    int64 // bytes freed, net of those copied
	Copied   int64 // bytes
}

const (
	// compactBytesMax is how many bytes compaction copies at a time: enough to be
	// worth a sync, and little enough to let writers in between.
	compactBytesMax = 4 << 20
	// compactBlocksMax limits the block locations that compaction holds in memory, unless one segment has more.
	compactBlocksMax = 1 << 16
	// A segment is rewritten once more than 1/deadShare of it is dead, so that a rewrite frees more than it copies.
	deadShare = 2
	// deadShareWhenFull replaces deadShare on a full disk, where space matters more than the cost of copying.
	deadShareWhenFull = 64
)

// Compact rewrites segments that are more than half dead, and others too while the disk is too full for a Put. It
// appends their live blocks to the last segment, and removes the old files. Reads and writes continue meanwhile.
//
// Entirely dead segments go first. The others are copied from the end in small steps and truncated after each, so
// compaction needs space for only one step. It may use the free-space reserve, except the index's part. It discards a
// range only if a complete listing of the index shows no live block in it.
func (s *Store) Compact(ctx context.Context) (CompactResult, error) {
	return s.CompactFor(ctx, compactBytesMax)
}

// CompactFor is like Compact, but treats the disk as full until need bytes are available.
func (s *Store) CompactFor(ctx context.Context, need int64) (CompactResult, error) {
	var res CompactResult
	if err := s.enterWrite(ctx); err != nil {
		return res, err
	}
	defer s.leave()
	err := s.withRepair(ctx, func() error { return s.compactAll(ctx, need, &res) })
	if err != nil {
		return res, fmt.Errorf("compact: %w", err)
	}
	return res, nil
}

func (s *Store) compactAll(ctx context.Context, need int64, res *CompactResult) error {
	s.compacting.Lock()
	defer s.compacting.Unlock()
	if s.Frozen() != nil {
		return ErrFrozen
	}
	tried := make(map[uint32]bool)
	for {
		victims := s.victims(tried, need)
		if len(victims) == 0 {
			return nil
		}
		if err := s.compact(ctx, victims, res); err != nil {
			return err
		}
	}
}

// victim is a segment that is worth a rewrite.
type victim struct {
	number uint32
	size   int64 // bytes of the file
	dead   int64 // of them
	blocks int64 // alive
	live   []index.Entry
}

// victims returns the segments to rewrite next: all that are entirely dead, or else some of the others, those
// with the least to copy first. None is returned twice.
func (s *Store) victims(tried map[uint32]bool, need int64) []*victim {
	full := s.checkSpace(need, false) != nil
	var gone, worth []*victim
	for _, n := range s.segs.Numbers() {
		v := &victim{number: n, dead: s.dead(n)}
		v.size, _ = s.segs.Size(n)
		a, _ := s.index().Account(n)
		v.blocks = a.Blocks
		content := v.size - segment.HeaderSize
		switch {
		case v.dead == 0 || tried[n]:
		case v.blocks == 0:
			gone = append(gone, v)
		case deadShare*v.dead > content, full && deadShareWhenFull*v.dead > content:
			worth = append(worth, v)
		}
	}

	// Entirely dead segments free space without any copying, so the others wait for a later call. Their list is cut
	// at compactBlocksMax live blocks, or after the first segment on a full disk.
	if len(gone) == 0 {
		slices.SortFunc(worth, func(a, b *victim) int { return cmp.Compare(a.size-a.dead, b.size-b.dead) })
		blocks := int64(0)
		for i, v := range worth {
			blocks += v.blocks
			if i > 0 && (full || blocks > compactBlocksMax) {
				worth = worth[:i] // when it is full, one may be enough
				break
			}
		}
		gone = worth
	}

	for _, v := range gone {
		tried[v.number] = true
	}
	return gone
}

// compact copies the live blocks of the victims, and removes their files.
func (s *Store) compact(ctx context.Context, victims []*victim, res *CompactResult) error {
	// A victim must take no further blocks. Once it is sealed, the listing of its live blocks stays complete.
	if err := s.committer.submit(ctx, &request{seal: s.lastOf(victims)}); err != nil {
		return err
	}
	if err := s.locate(ctx, victims); err != nil {
		return err
	}

	var gone []*request
	for _, v := range victims {
		if err := s.evacuate(ctx, v, res); err != nil {
			return err
		}
		if a, _ := s.index().Account(v.number); a.Blocks != 0 {
			continue // a block that could not be read just now
		}

		size, _ := s.segs.Size(v.number)
		// A file that stays keeps its account, and a compaction removes it after the next Open.
		err := s.removeSegment(v.number)
		if errno.Is(err, errno.InUse) {
			continue
		}
		if err != nil {
			return fmt.Errorf("%w; its space can be freed after a restart", err)
		}
		res.Segments, res.Freed = res.Segments+1, res.Freed+size
		gone = append(gone, &request{forget: v.number})
	}

	// The removals become durable before the index forgets the accounts. A file that a crash brought back without
	// its account would be indexed as new.
	if err := s.segs.Sync(); err != nil {
		return err
	}
	return s.committer.submit(ctx, gone...)
}

// removeSegment returns nil only if the file is gone. The set alone may put the removal off, and reports no failure.
func (s *Store) removeSegment(n uint32) error {
	s.segs.Remove(n)
	err := outfile.Remove(s.segs.Path(n))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// lastOf reports whether the last segment, which may be the active one, is a victim.
func (s *Store) lastOf(victims []*victim) bool {
	numbers := s.segs.Numbers()
	return slices.ContainsFunc(victims, func(v *victim) bool { return v.number == numbers[len(numbers)-1] })
}

// locate lists the live blocks of each victim, from the end of its segment backwards.
func (s *Store) locate(ctx context.Context, victims []*victim) error {
	of := make(map[uint32]*victim, len(victims))
	for _, v := range victims {
		of[v.number] = v
	}
	var stopped error
	err := s.index().Each(func(e index.Entry) bool {
		if v := of[e.Segment]; v != nil {
			v.live = append(v.live, e)
		}
		stopped = ctx.Err()
		return stopped == nil
	})
	for _, v := range victims {
		slices.SortFunc(v.live, func(a, b index.Entry) int { return cmp.Compare(b.Offset, a.Offset) })
	}
	return errors.Join(err, stopped)
}

// evacuate copies the live blocks of a segment to the active one, starting at its end, and truncates it after
// each step.
func (s *Store) evacuate(ctx context.Context, v *victim, res *CompactResult) error {
	for len(v.live) > 0 {
		end := v.live[0].Offset + v.live[0].SectionSize()
		if err := s.cutOff(ctx, v.number, end, res); err != nil {
			return err
		}
		n, err := s.copyLast(ctx, v.live)
		if err != nil {
			return err
		}
		v.live = v.live[n.blocks:]
		res.Copied, res.Freed = res.Copied+n.bytes, res.Freed-n.bytes
	}
	return nil
}

// cutOff truncates a segment to end, if it is longer and the store's alone.
func (s *Store) cutOff(ctx context.Context, n uint32, end int64, res *CompactResult) error {
	size, _ := s.segs.Size(n)
	if size <= end || s.isShared(n) {
		return nil
	}
	res.Freed += size - end
	return s.committer.submit(ctx, &request{cut: index.Position{Segment: n, Offset: end}})
}

// amount is how much was copied.
type amount struct {
	blocks int
	bytes  int64
}

// copyLast copies a prefix of live, which is sorted from the end of the file backwards. It copies as many
// entries as are worth a sync and fit on the disk, but at least one.
func (s *Store) copyLast(ctx context.Context, live []index.Entry) (amount, error) {
	room, err := s.roomForCopies()
	if err != nil {
		return amount{}, err
	}
	r, n := &request{}, 0
	for ; n < len(live) && n < index.ChangesMax; n++ {
		e := live[n]
		if n > 0 && r.bytes+e.SectionSize() > room {
			break
		}
		b, err := s.read(e.Cid(), e.Location)
		if errors.Is(err, block.ErrNotFound) || errors.Is(err, segment.ErrGone) {
			continue // corrupt, and quarantined by now; or deleted or moved
		}
		if err != nil {
			return amount{}, err
		}
		r.blocks = append(r.blocks, b)
		r.moves = append(r.moves, index.Change{Multihash: e.Multihash, From: &e.Location})
		r.bytes += int64(b.Size())
	}
	if len(r.blocks) == 0 {
		return amount{blocks: n}, nil
	}
	slices.Reverse(r.blocks) // keeps their order, so sequential reads stay sequential
	slices.Reverse(r.moves)
	return amount{n, r.bytes}, s.committer.submit(ctx, r)
}

// roomForCopies returns how many bytes may be copied in one step.
func (s *Store) roomForCopies() (int64, error) {
	free, _, err := s.opts.space(s.segmentsDir())
	if err != nil {
		return 0, fmt.Errorf("check free space: %w", err)
	}
	return min(free-index.UpdateSpaceMin, compactBytesMax), nil
}
