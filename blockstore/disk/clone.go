package disk

import (
	"context"
	"os"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/blockstore/segment"
)

// Clone has the effect of writing b to dst at offset, but shares the stored copy instead. The caller has just put or
// read the block, which has verified that copy. If the result is false, as on most file systems, it writes b itself.
func (s *Store) Clone(dst *os.File, offset int64, b block.Block) bool {
	if !s.segs.Clones() || s.enter(context.Background()) != nil {
		return false
	}
	defer s.leave()
	mh := string(b.Cid().Hash())
	if _, cached := s.cache.get(mh); cached {
		return false // a read has not looked at the disk
	}
	l, held, err := s.index().Lookup(mh)
	if err != nil || !held || l.Size != b.Size() {
		return false
	}
	data := segment.Span{From: l.Offset + int64(l.Header), To: l.Offset + l.SectionSize()}
	return s.segs.Clone(dst, offset, l.Segment, data) == nil
}
