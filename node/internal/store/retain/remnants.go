package retain

import (
	"context"
	"errors"
	"os"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/internal/blockstore/segment"
)

// scanSizeMax is how many bytes of segments are worth reading for the answer about one block. The callers' records of
// deleted blocks so stay below about 0.3% of the store.
const scanSizeMax = 64 << 10

// Gone returns those of some deleted blocks that are known not to reappear. A deleted block stays in its segment until
// that is compacted, which may be never, and a rebuild of the index would bring it back. It overwrites the slice.
func (k *Collector) Gone(ctx context.Context, deleted []cid.Cid) []cid.Cid {
	if k.disk == nil {
		return deleted
	}
	stats := k.disk.Stats()
	if stats.DeadBytes == 0 {
		return deleted
	}
	if stats.SegmentBytes > scanSizeMax*int64(len(deleted)) {
		return nil
	}

	gone := make(map[string]bool, len(deleted))
	for _, c := range deleted {
		gone[string(c.Hash())] = true
	}
	segments, err := k.disk.Segments()
	if err != nil {
		return nil
	}
	for _, s := range segments {
		if !listSegment(ctx, s, func(c cid.Cid) { delete(gone, string(c.Hash())) }) {
			return nil
		}
	}
	return slices.DeleteFunc(deleted, func(c cid.Cid) bool { return !gone[string(c.Hash())] })
}

// listSegment visits the blocks that a rebuild would find in a segment, and reports whether it has seen all.
func listSegment(ctx context.Context, s disk.Segment, visit func(cid.Cid)) (whole bool) {
	f, err := os.Open(s.Path)
	if err != nil {
		return errors.Is(err, os.ErrNotExist)
	}
	defer f.Close()

	res, err := segment.Scan(ctx, f, segment.HeaderSize, s.Size, func(section segment.Section) error {
		visit(section.Cid)
		return nil
	})
	return err == nil && !res.GaveUp
}
