package store

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Unswept returns the documents whose log was cut and still needs a Sweep.
func (s *Store) Unswept(ctx context.Context) (docs []commit.ID, err error) {
	err = s.list(ctx, query.Query{Prefix: cutsPrefix, KeysOnly: true}, func(doc commit.ID, _ []byte) { docs = append(docs, doc) })
	if err != nil {
		return nil, fmt.Errorf("list compacted documents: %w", err)
	}
	return docs, nil
}

// Sweep removes the entries before tip t of a log that was cut, starting at entry from (see PendingCut). It may run
// concurrently with the log's writer. Before each page it calls proceed, and stops at its error.
func (s *Store) Sweep(ctx context.Context, doc commit.ID, from uint64, t Tip, proceed func() error) error {
	for from < t.First {
		if err := proceed(); err != nil {
			return err
		}
		end := min(t.First, (from>>pageBits+1)<<pageBits)
		if err := s.removeEntries(ctx, doc, from, end); err != nil {
			return err
		}
		from = end
	}
	return s.removeOld(ctx, doc, t)
}

// A Reclaimer is a datastore in which deleted values keep their space for a while.
type Reclaimer interface {
	// Reclaim gives back the space of the deleted keys that begin with one of the prefixes.
	Reclaim(ctx context.Context, prefixes []string) error
}

// Reclaim gives back the space that Sweep has freed.
func Reclaim(ctx context.Context, r Reclaimer, doc commit.ID) error {
	var prefixes []string
	for _, p := range []string{logPrefix, basesPrefix, snapshotsPrefix} {
		prefixes = append(prefixes, key(p, doc.String()).String())
	}
	return r.Reclaim(ctx, prefixes)
}

// FinishCut records that a log is swept up to entry first. It returns false if the log has been cut
// again since. The caller must be the log's writer.
func (s *Store) FinishCut(ctx context.Context, doc commit.ID, first uint64) (done bool, err error) {
	t, err := s.Tip(ctx, doc)
	if err != nil || t.First != first {
		return false, err
	}
	if err := s.releaseRoots(ctx, doc, t); err != nil {
		return false, err
	}
	return true, s.ds.Delete(ctx, key(cutsPrefix, doc.String()))
}

// PendingCut reports whether a log needs a Sweep, and from which entry.
func (s *Store) PendingCut(ctx context.Context, doc commit.ID) (from uint64, ok bool, err error) {
	b, err := s.ds.Get(ctx, key(cutsPrefix, doc.String()))
	if errors.Is(err, ds.ErrNotFound) {
		return 0, false, nil
	}
	if err != nil {
		return 0, false, fmt.Errorf("read cut of %s: %w", doc, err)
	}
	from, n := binary.Uvarint(b)
	if n != len(b) {
		return 0, false, fmt.Errorf("read cut of %s: %w", doc, ErrDamaged)
	}
	return from, true, nil
}

// removeEntries removes entries first to end-1 of one page, and their keys in the index of commits.
func (s *Store) removeEntries(ctx context.Context, doc commit.ID, first, end uint64) error {
	for n := first; n < end; n += deletesMax {
		until := min(end, n+deletesMax)
		b, err := s.ds.Batch(ctx)
		if err != nil {
			return err
		}
		blocks, err := s.readEntries(ctx, doc, n, until)
		if err != nil {
			return err
		}
		for i := n; i < until; i++ {
			c, ok := blocks[i&(1<<pageBits-1)]
			if !ok {
				continue
			}
			if id, ok := commit.IDOf(c.Cid()); ok {
				err = s.unindex(ctx, b, id, i)
			}
			if err := errors.Join(err, b.Delete(ctx, entryKey(doc, i))); err != nil {
				return err
			}
		}
		if err := b.Commit(ctx); err != nil {
			return err
		}
	}
	return nil
}

// unindex removes a commit from the index, unless that points to another entry than n: a history
// that has replaced the log may hold the same commit.
func (s *Store) unindex(ctx context.Context, b ds.Batch, id commit.ID, n uint64) error {
	if _, at, err := s.Find(ctx, id); err == nil && at != n {
		return nil
	}
	return b.Delete(ctx, key(commitsPrefix, id.String()))
}

// removeOld removes the tips and bases from before a log was cut.
func (s *Store) removeOld(ctx context.Context, doc commit.ID, t Tip) error {
	var old []string
	for _, prefix := range []string{earlierTipsPrefix, basesPrefix} {
		for e, err := range ds.QueryIter(ctx, s.ds, query.Query{Prefix: prefix + "/" + doc.String(), KeysOnly: true}) {
			if err != nil {
				return err
			}
			// Numbers are padded, so keys sort as they do.
			oldTip := prefix == earlierTipsPrefix && e.Key <= earlierTipKey(doc, t.First).String()
			oldBase := prefix == basesPrefix && e.Key < baseKey(doc, t.First)
			if oldTip || oldBase {
				old = append(old, e.Key)
			}
		}
	}

	for part := range slices.Chunk(old, deletesMax) {
		b, err := s.ds.Batch(ctx)
		if err != nil {
			return err
		}
		for _, k := range part {
			if err := b.Delete(ctx, ds.RawKey(k)); err != nil {
				return err
			}
		}
		if err := b.Commit(ctx); err != nil {
			return err
		}
	}
	return nil
}
