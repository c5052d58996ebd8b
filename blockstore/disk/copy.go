package disk

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/blockstore/index"
	"github.com/p2pnode/p2pnode/internal/blockstore/segment"
	"github.com/p2pnode/p2pnode/internal/content/car"
)

// copyBufferSize is how many bytes of a segment are copied at a time.
const copyBufferSize = 1 << 20

// Copy is a verified point-in-time copy of the segments. It is valid within one Freeze, and not safe for concurrent
// use.
type Copy struct {
	Segments []Segment

	store *Store
	sizes map[uint32]int64          // bytes of each segment in the copy
	bad   map[uint32][]segment.Span // that Write or Check found to be no good section
}

// NewCopy lists the segments. Call it within Freeze.
func (s *Store) NewCopy() (*Copy, error) {
	if err := s.checkVersion(); err != nil {
		return nil, err
	}
	list, err := s.Segments()
	c := &Copy{Segments: list, store: s, sizes: make(map[uint32]int64), bad: make(map[uint32][]segment.Span)}
	for _, seg := range list {
		n, _ := segment.Number(filepath.Base(seg.Path))
		c.sizes[n] = seg.Size
	}
	return c, err
}

// Write copies a segment to w and verifies its blocks. Damage is not an error: see Has and Damaged.
func (c *Copy) Write(ctx context.Context, w io.Writer, seg Segment) error {
	f, err := os.Open(seg.Path)
	if err != nil {
		return err
	}
	defer f.Close()
	from := min(segment.HeaderSize, seg.Size)
	if _, err := io.WriteString(w, car.NoRoots[:from]); err != nil {
		return err
	}
	in := &segment.Lenient{File: f}
	if _, err := io.CopyBuffer(w, io.NewSectionReader(in, from, seg.Size-from), make([]byte, copyBufferSize)); err != nil {
		return err
	}
	return c.scan(ctx, in, seg) // second, so that it sees all decay that the copy has
}

// Check verifies a segment's blocks as Write does, without copying.
func (c *Copy) Check(ctx context.Context, seg Segment) error {
	f, err := os.Open(seg.Path)
	if err != nil {
		return err
	}
	defer f.Close()
	return c.scan(ctx, &segment.Lenient{File: f}, seg)
}

func (c *Copy) scan(ctx context.Context, in *segment.Lenient, seg Segment) error {
	res, err := segment.Scan(ctx, in, min(segment.HeaderSize, seg.Size), seg.Size, func(segment.Section) error { return nil })
	if res.End < seg.Size {
		res.Bad = append(res.Bad, segment.Span{From: res.End, To: seg.Size})
	}
	if bad := append(res.Bad, in.Failed...); len(bad) > 0 {
		n, _ := segment.Number(filepath.Base(seg.Path))
		c.bad[n] = bad
	}
	return err
}

// Has reports whether the index places a block within the copy, and no damage was found there.
func (c *Copy) Has(id cid.Cid) bool {
	l, held, err := c.store.lookup(context.Background(), string(id.Hash()))
	return err == nil && held && l.Offset+l.SectionSize() <= c.sizes[l.Segment] && !c.isBad(l)
}

func (c *Copy) isBad(l index.Location) bool {
	return slices.ContainsFunc(c.bad[l.Segment], func(s segment.Span) bool {
		return s.From < l.Offset+l.SectionSize() && l.Offset < s.To
	})
}

// Damaged returns the stored blocks that lie in the damaged ranges found so far. They are quarantined so that they
// can be stored again. A block with intact data and a damaged frame is rewritten for the next copy.
func (c *Copy) Damaged(ctx context.Context) (cids []cid.Cid, err error) {
	if len(c.bad) == 0 {
		return nil, nil
	}
	var entries []index.Entry
	err = c.store.each(ctx, func(e index.Entry) bool {
		if c.isBad(e.Location) {
			entries, cids = append(entries, e), append(cids, e.Cid())
		}
		return ctx.Err() == nil
	})
	if err := errors.Join(err, ctx.Err()); err != nil {
		return nil, fmt.Errorf("list damaged blocks: %w", err)
	}
	for i := 0; i < len(entries) && !c.store.readOnly; i++ {
		if _, err := c.store.copyLast(ctx, entries[i:i+1]); err != nil {
			c.store.opts.Logger.Warn("cannot rewrite or quarantine a damaged block", "cid", cids[i], "err", err)
		}
	}
	return cids, nil
}
