package disk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/blockstore/index"
	"github.com/p2pnode/p2pnode/internal/blockstore/segment"
)

// verifyBatch is how many blocks Verify hashes together. It is at least block.BatchSize on any CPU.
const verifyBatch = 16

// verifyPassMax is how many blocks Verify reads in one pass over the disk: 256 GiB of leaves, listed in 30 MB.
const verifyPassMax = 1 << 18

// VerifyResult is the result of Verify.
type VerifyResult struct {
	Blocks  int64 // blocks read, including corrupt ones
	Bytes   int64 // size of their data
	Corrupt int64 // blocks lost
}

// Verify reads and hashes every stored block, bypassing the cache, and checks that the index is complete. Each
// corrupt block is quarantined and then passed to report, which may be nil, with a *CorruptError or the disk's read
// error. An error from Verify means that the check is incomplete; ErrIndex means that the index is damaged, and the
// next operation repairs it.
func (s *Store) Verify(ctx context.Context, report func(cid.Cid, error)) (VerifyResult, error) {
	var res VerifyResult
	if err := s.enter(ctx); err != nil {
		return res, err
	}
	defer s.leave()
	if err := s.awaitRepair(ctx); err != nil {
		return res, fmt.Errorf("verify index: %w", err)
	}
	if err := s.index().VerifyTables(); err != nil {
		return res, fmt.Errorf("verify index: %w", err)
	}
	var listed []index.Entry
	err := s.index().Each(func(e index.Entry) bool {
		listed = append(listed, e)
		if len(listed) == verifyPassMax {
			s.verifyPass(ctx, listed, &res, report)
			listed = listed[:0]
		}
		return ctx.Err() == nil
	})
	s.verifyPass(ctx, listed, &res, report)
	err = cmp.Or(err, ctx.Err())
	if err != nil {
		return res, fmt.Errorf("verify store: %w", err)
	}
	return res, nil
}

// verifyPass reads blocks in the disk's order. The index lists them by hash, which would cost a seek for each.
func (s *Store) verifyPass(ctx context.Context, entries []index.Entry, res *VerifyResult, report func(cid.Cid, error)) {
	slices.SortFunc(entries, func(a, b index.Entry) int {
		return cmp.Or(cmp.Compare(a.Segment, b.Segment), cmp.Compare(a.Offset, b.Offset))
	})
	for batch := range slices.Chunk(entries, verifyBatch) {
		if ctx.Err() != nil {
			return
		}
		s.verifyAll(ctx, batch, res, report)
	}
}

// verifyAll hashes the blocks of entries together, and counts them. One that fails is examined alone.
func (s *Store) verifyAll(ctx context.Context, entries []index.Entry, res *VerifyResult, report func(cid.Cid, error)) {
	cids, data := make([]cid.Cid, len(entries)), make([][]byte, len(entries))
	for i, e := range entries {
		data[i] = make([]byte, e.Size)
		if _, err := s.segs.ReadAt(e.Segment, data[i], e.Offset+int64(e.Header)); err == nil {
			cids[i] = e.Cid() // otherwise undefined, which fails
		}
	}
	_, errs := block.VerifyAll(cids, data)
	for i, e := range entries {
		res.Blocks, res.Bytes = res.Blocks+1, res.Bytes+int64(e.Size)
		if errs[i] == nil {
			continue
		}
		err := s.withRepair(ctx, func() error { return s.verify(e) })
		gone := errors.Is(err, block.ErrNotFound) && !errors.As(err, new(*CorruptError))
		if err == nil || gone {
			continue // it was moved or deleted meanwhile
		}
		res.Corrupt++
		if report != nil {
			report(e.Cid(), err)
		}
	}
}

// verify reads the block of an entry, wherever it is by now.
func (s *Store) verify(e index.Entry) error {
	c, l := e.Cid(), e.Location
	for range readAttemptsMax {
		_, err := s.read(c, l)
		if !errors.Is(err, segment.ErrGone) {
			return err
		}
		var held bool
		l, held, err = s.index().Lookup(e.Multihash)
		if err != nil || !held {
			return errors.Join(err, &block.NotFoundError{Cid: c})
		}
	}
	return s.lost(c, segment.ErrGone)
}
