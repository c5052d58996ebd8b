package disk

import (
	"context"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/blockstore/index"
	"github.com/p2pnode/p2pnode/internal/blockstore/segment"
)

// WithSpace makes the store believe in a file system of this many bytes.
func (o Options) WithSpace(f func() (free, total int64)) Options {
	o.space = func(string) (int64, int64, error) {
		free, total := f()
		return free, total, nil
	}
	return o
}

// WithProbe has the store ask f whether so many bytes can be taken.
func (o Options) WithProbe(f func(size int64) error) Options {
	o.probe = func(_ string, size int64) error { return f(size) }
	return o
}

// BreakDisk makes every further write of the store fail.
func (s *Store) BreakDisk() { s.committer.active.Close() }

// Seal ends the active segment.
func (s *Store) Seal() error {
	return s.committer.submit(context.Background(), &request{seal: true})
}

// ForgetSum makes the entry of a block like those that were written before there were checksums.
func (s *Store) ForgetSum(c cid.Cid) error {
	mh := string(c.Hash())
	old, _, err := s.index().Lookup(mh)
	if err != nil {
		return err
	}
	without := old
	without.Sum = 0
	return s.committer.submit(context.Background(), &request{changes: []index.Change{{Multihash: mh, From: &old, To: &without}}})
}

// Index returns the current index, which a repair replaces.
func (s *Store) Index() *index.Index { return s.index() }

// Constants that tests need.
const (
	BallastSize    = ballastSize
	DeleteSpaceMin = index.UpdateSpaceMin

	SegmentsOpenMax = segment.OpenMax
)
