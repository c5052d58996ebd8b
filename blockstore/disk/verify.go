package disk

import (
	"context"
	"errors"
	"fmt"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore/disk/index"
	"github.com/p2pnode/p2pnode/blockstore/disk/segment"
)

// VerifyResult is the result of Verify.
type VerifyResult struct {
	Blocks  int64 // blocks read, including corrupt ones
	Bytes   int64 // size of their data
	Corrupt int64 // blocks lost
}

// Verify reads and hashes every stored block, bypassing the cache, and checks that the index is complete. Each
// corrupt block is quarantined and then passed to report, which may be nil, with a *CorruptError or the disk's read
// error. An error from Verify means that the check is incomplete; ErrIndex means that the index is damaged.
func (s *Store) Verify(ctx context.Context, report func(cid.Cid, error)) (VerifyResult, error) {
	var res VerifyResult
	if err := s.enter(ctx); err != nil {
		return res, err
	}
	defer s.leave()
	if err := s.index.VerifyTables(); err != nil {
		return res, fmt.Errorf("verify index: %w", err)
	}
	var stopped error
	err := s.index.Each(func(e index.Entry) bool {
		if stopped = ctx.Err(); stopped != nil {
			return false
		}
		err := s.verify(e)
		res.Blocks, res.Bytes = res.Blocks+1, res.Bytes+int64(e.Size)
		if err == nil {
			return true
		}
		if errors.Is(err, block.ErrNotFound) && !errors.As(err, new(*CorruptError)) {
			return true // it was deleted meanwhile
		}
		res.Corrupt++
		if report != nil {
			report(e.Cid(), err)
		}
		return true
	})
	if err == nil {
		err = stopped
	}
	if err != nil {
		return res, fmt.Errorf("verify store: %w", err)
	}
	return res, nil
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
		if l, held, err = s.index.Lookup(e.Multihash); err != nil || !held {
			return errors.Join(err, &block.NotFoundError{Cid: c})
		}
	}
	return s.lost(c, segment.ErrGone)
}
