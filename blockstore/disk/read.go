package disk

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/blockstore/index"
	"github.com/p2pnode/p2pnode/internal/blockstore/segment"
)

// readAttemptsMax limits the retries of a read whose block compaction has just moved. A second move of the same
// block takes minutes.
const readAttemptsMax = 4

// Get implements blockstore.Store. A corrupt block is dropped and reported as a *CorruptError.
func (s *Store) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	if b, ok := block.Inline(c); ok {
		return b, ctx.Err()
	}
	if err := block.Check(c); err != nil {
		return block.Block{}, err
	}
	if err := s.enter(ctx); err != nil {
		return block.Block{}, err
	}
	defer s.leave()
	var b block.Block
	err := s.withRepair(ctx, func() (err error) {
		b, err = s.get(c)
		return err
	})
	return b, err
}

// get looks up a block in the index, and takes it from the cache or from its segment. If that segment is gone,
// compaction may have moved the block, so the lookup is repeated.
func (s *Store) get(c cid.Cid) (block.Block, error) {
	mh := string(c.Hash())
	for range readAttemptsMax {
		l, held, err := s.index().Lookup(mh)
		if err != nil {
			return block.Block{}, fmt.Errorf("get %s: %w", c, err)
		}
		if !held {
			return block.Block{}, &block.NotFoundError{Cid: c}
		}
		s.reads.note(mh)
		if b, ok := s.cache.get(mh); ok {
			if b.Cid().Equals(c) {
				return b, nil
			}
			return block.Verify(c, b.RawData()) // another codec
		}
		b, err := s.read(c, l)
		if errors.Is(err, segment.ErrGone) {
			continue
		}
		if err == nil {
			s.cache.add(b)
		}
		return b, err
	}
	return block.Block{}, s.lost(c, segment.ErrGone)
}

// Copy appends a block's bytes to dst without hashing them, for a receiver that verifies them, such as a peer. Unless
// they match the stored checksum, ok is false, and Get reports the cause.
func (s *Store) Copy(dst []byte, c cid.Cid) (_ []byte, ok bool) {
	if block.Check(c) != nil || s.enter(context.Background()) != nil {
		return dst, false
	}
	defer s.leave()
	mh := string(c.Hash())
	l, held, err := s.index().Lookup(mh)
	if err != nil || !held || l.Sum == 0 {
		return dst, false
	}
	s.reads.note(mh)
	if b, ok := s.cache.get(mh); ok {
		return append(dst, b.RawData()...), true
	}
	out := slices.Grow(dst, l.Size)[:len(dst)+l.Size]
	data := out[len(dst):]
	if _, err := s.segs.ReadAt(l.Segment, data, l.Offset+int64(l.Header)); err != nil || index.Checksum(data) != l.Sum {
		return dst, false
	}
	return out, true
}

// Peek fills head with the first bytes of a block, which are not verified, and returns the block's size. ok is false
// if the block is missing, unreadable or shorter than head.
func (s *Store) Peek(head []byte, c cid.Cid) (size int, ok bool) {
	if block.Check(c) != nil || s.enter(context.Background()) != nil {
		return 0, false
	}
	defer s.leave()
	l, held, err := s.index().Lookup(string(c.Hash()))
	if err != nil || !held || l.Size < len(head) {
		return 0, false
	}
	_, err = s.segs.ReadAt(l.Segment, head, l.Offset+int64(l.Header))
	return l.Size, err == nil
}

// Size implements blockstore.Store.
func (s *Store) Size(ctx context.Context, c cid.Cid) (int, error) {
	if b, ok := block.Inline(c); ok {
		return b.Size(), ctx.Err()
	}
	if err := block.Check(c); err != nil {
		return 0, err
	}
	if err := s.enter(ctx); err != nil {
		return 0, err
	}
	defer s.leave()
	l, held, err := s.lookup(ctx, string(c.Hash()))
	if err != nil {
		return 0, fmt.Errorf("get size of %s: %w", c, err)
	}
	if !held {
		return 0, &block.NotFoundError{Cid: c}
	}
	return l.Size, nil
}

// All implements blockstore.Store. It ends with ErrIndex if the index has lost
// entries; the next call repairs it first.
func (s *Store) All(ctx context.Context) iter.Seq2[cid.Cid, error] {
	return func(yield func(cid.Cid, error) bool) {
		if err := s.enter(ctx); err != nil {
			yield(cid.Undef, err)
			return
		}
		defer s.leave()
		more := true
		var stopped error
		err := s.each(ctx, func(e index.Entry) bool {
			stopped = ctx.Err()
			if stopped != nil {
				return false
			}
			more = yield(e.Cid(), nil)
			return more
		})
		if err == nil {
			err = stopped
		}
		if more && err != nil {
			yield(cid.Undef, err)
		}
	}
}

// Put implements blockstore.Store. It replaces a corrupt stored copy.
func (s *Store) Put(ctx context.Context, blocks ...block.Block) error {
	for _, b := range blocks {
		if err := block.Check(b.Cid()); err != nil {
			return fmt.Errorf("put block: %w", err)
		}
	}
	if err := s.enterWrite(ctx); err != nil {
		return err
	}
	defer s.leave()
	return s.withRepair(ctx, func() error { return s.put(ctx, blocks) })
}

func (s *Store) put(ctx context.Context, blocks []block.Block) error {
	missing, err := s.missing(blocks)
	if err != nil {
		return fmt.Errorf("put blocks: %w", err)
	}
	if len(missing) == 0 {
		return nil
	}
	return s.committer.submit(ctx, splitRequests(missing)...)
}

// Delete implements blockstore.Store. Compaction frees the space.
func (s *Store) Delete(ctx context.Context, cids ...cid.Cid) error {
	if err := s.enterWrite(ctx); err != nil {
		return err
	}
	defer s.leave()
	var changes []index.Change
	for _, c := range cids {
		if c.Defined() {
			changes = append(changes, index.Change{Multihash: string(c.Hash())})
		}
	}
	if len(changes) == 0 {
		return nil
	}
	if err := s.roomForIndex(); err != nil {
		return fmt.Errorf("delete %d blocks: %w", len(cids), err)
	}
	err := s.withRepair(ctx, func() error { return s.committer.submit(ctx, &request{changes: changes}) })
	if err != nil {
		return err
	}
	for _, ch := range changes {
		s.cache.remove(ch.Multihash)
	}
	return nil
}

func (s *Store) enterWrite(ctx context.Context) error {
	if err := s.Writable(); err != nil {
		return err
	}
	return s.enter(ctx)
}

// Writable returns nil, or the reason that the store was opened read-only: ErrReadOnly or ErrFull.
func (s *Store) Writable() error {
	switch {
	case !s.readOnly:
		return nil
	case s.refusal != nil:
		return s.refusal
	}
	return ErrReadOnly
}

// missing returns the blocks that are to be written.
func (s *Store) missing(blocks []block.Block) ([]block.Block, error) {
	mhs := make([]string, len(blocks))
	for i, b := range blocks {
		mhs[i] = string(b.Cid().Hash())
	}
	held, err := s.index().Held(mhs)
	if err != nil {
		return nil, err
	}
	out := make([]block.Block, 0, len(blocks))
	var buf []byte
	checked := make(map[string]bool) // a file may repeat one block throughout
	for i, b := range blocks {
		if _, inline := block.Inline(b.Cid()); inline || checked[mhs[i]] {
			continue
		}
		if held[i] {
			buf, checked[mhs[i]] = slices.Grow(buf[:0], b.Size())[:b.Size()], true
		}
		if !held[i] || s.dropIfDecayed(b, buf) {
			out = append(out, b)
		}
	}
	return out, nil
}

// dropIfDecayed quarantines the stored copy of b if its bytes differ, and reports whether the store lacks b now.
// Otherwise a Put would acknowledge a block that cannot be read. buf has the size of b.
func (s *Store) dropIfDecayed(b block.Block, buf []byte) bool {
	l, held, err := s.index().Lookup(string(b.Cid().Hash()))
	if err != nil || !held {
		return true // the write reports the error
	}
	if _, err := s.segs.ReadAt(l.Segment, buf, l.Offset+int64(l.Header)); err == nil && bytes.Equal(buf, b.RawData()) {
		return false
	}
	_, err = s.read(b.Cid(), l)
	return errors.Is(err, block.ErrNotFound) || errors.Is(err, ErrIndex)
}

// splitRequests splits blocks into requests that stay within the limits of a group.
func splitRequests(blocks []block.Block) []*request {
	var rs []*request
	r := &request{}
	from := 0
	for i, b := range blocks {
		if i > from && (i-from >= groupBlocksMax || r.bytes+int64(b.Size()) > groupBytesMax) {
			r.blocks = blocks[from:i]
			rs = append(rs, r)
			r, from = &request{}, i
		}
		r.bytes += int64(b.Size())
	}
	r.blocks = blocks[from:]
	return append(rs, r)
}

// read reads the block at l and verifies it.
func (s *Store) read(c cid.Cid, l index.Location) (block.Block, error) {
	data := make([]byte, l.Size)
	switch _, err := s.segs.ReadAt(l.Segment, data, l.Offset+int64(l.Header)); {
	case errors.Is(err, segment.ErrGone):
		return block.Block{}, err
	case errors.Is(err, io.EOF):
		return block.Block{}, s.quarantine(c, l, io.ErrUnexpectedEOF)
	case err != nil:
		return block.Block{}, fmt.Errorf("get %s: %w", c, err) // perhaps the disk is only away for now
	}
	b, err := block.Verify(c, data)
	if err != nil {
		return block.Block{}, s.quarantine(c, l, err)
	}
	return b, nil
}
