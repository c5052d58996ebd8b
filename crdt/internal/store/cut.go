package store

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Cut makes the log that ends at old begin after base, whose horizon must be in it. Later commits
// for which keep returns false are removed. The entries up to the horizon are left to Sweep.
func (s *Store) Cut(ctx context.Context, doc commit.ID, old Tip, base *crdt.Base, keep func(commit.ID) bool) (Tip, error) {
	_, n, err := s.Find(ctx, base.At)
	if err != nil {
		return old, err
	}

	// Measure the commits that stay, and find those to remove.
	t := Tip{First: n + 1, End: old.End, Heads: old.Heads}
	var excluded []location
	err = s.walk(ctx, doc, t.First, t.End, func(n uint64, b block.Block) error {
		id, ok := commit.IDOf(b.Cid())
		if ok && keep(id) {
			t.Size += uint64(b.Size())
			return nil
		}
		if ok {
			excluded = append(excluded, location{n, id})
		}
		t.Excluded++
		return nil
	})
	if err != nil {
		return old, err
	}

	// Keep the number of bytes since the last of the log's Marks, which decides when the next is due.
	t.sectionStart = t.Size - min(t.Size, old.Size-old.sectionStart)

	// Children are removed before their parents. The cut itself takes effect last, with the new tip.
	slices.Reverse(excluded)
	if err := s.empty(ctx, doc, excluded); err != nil {
		return old, err
	}
	if t.BaseParts, err = s.putBase(ctx, doc, t.First, base); err != nil {
		return old, err
	}
	b, err := s.ds.Batch(ctx)
	if err != nil {
		return old, err
	}
	return t, s.commitCut(ctx, b, doc, old.First, t)
}

// Replace replaces the log that ends at old by another history. The old entries are left to Sweep.
// After a failure in a private document that has a base, call Reindex.
func (s *Store) Replace(ctx context.Context, doc commit.ID, old Tip, h History) error {
	overlaps := h.Private && old.BaseParts > 0
	if overlaps {
		if err := s.putDurably(ctx, replacingKey(doc), nil); err != nil {
			return err
		}
	}
	b, t, err := s.putHistory(ctx, doc, old.End, h)
	if err == nil && overlaps {
		err = b.Delete(ctx, replacingKey(doc))
	}
	if err != nil {
		return err
	}
	if err := s.commitCut(ctx, b, doc, old.First, t); err != nil {
		return err
	}
	s.notify(h.change(doc))
	return nil
}

// commitCut commits b with the new tip t and a note that the entries between from and t.First need
// a Sweep.
func (s *Store) commitCut(ctx context.Context, b ds.Batch, doc commit.ID, from uint64, t Tip) error {
	before, cut, err := s.PendingCut(ctx, doc)
	if err != nil {
		return err
	}
	if cut {
		from = min(from, before)
	}
	err = errors.Join(
		b.Put(ctx, key(tipsPrefix, doc.String()), t.encode()),
		b.Put(ctx, key(cutsPrefix, doc.String()), binary.AppendUvarint(nil, from)),
		b.Delete(ctx, ds.RawKey(snapshotKey(doc))))
	if err != nil {
		return err
	}
	return b.Commit(ctx)
}

// location is a commit and its number in the log.
type location struct {
	number uint64
	id     commit.ID
}

// empty clears entries. Children must be listed before their parents, so that a crash leaves a
// valid log.
func (s *Store) empty(ctx context.Context, doc commit.ID, list []location) error {
	for part := range slices.Chunk(list, deletesMax) {
		b, err := s.ds.Batch(ctx)
		if err != nil {
			return err
		}
		for _, o := range part {
			if err := errors.Join(b.Put(ctx, entryKey(doc, o.number), nil), b.Delete(ctx, key(commitsPrefix, o.id.String()))); err != nil {
				return err
			}
		}
		if err := b.Commit(ctx); err != nil {
			return err
		}
	}
	return nil
}

func baseKey(doc commit.ID, first uint64) string {
	return fmt.Sprintf("%s/%s/%010x", basesPrefix, doc, first)
}

// putBase writes the base that precedes entry first, and returns the number of its parts. It has no
// effect until a tip refers to it.
func (s *Store) putBase(ctx context.Context, doc commit.ID, first uint64, b *crdt.Base) (parts uint64, err error) {
	for part := range slices.Chunk(b.Encode(), batchSizeMax) {
		b, err := s.ds.Batch(ctx)
		if err != nil {
			return 0, err
		}
		if err := b.Put(ctx, key(baseKey(doc, first), fmt.Sprintf("%03x", parts)), part); err != nil {
			return 0, err
		}
		if err := b.Commit(ctx); err != nil {
			return 0, err
		}
		parts++
	}
	return parts, nil
}

// Base returns the base of a log that was cut.
func (s *Store) Base(ctx context.Context, doc commit.ID, t Tip) (crdt.Base, error) {
	var data []byte
	for i := range t.BaseParts {
		part, err := s.ds.Get(ctx, key(baseKey(doc, t.First), fmt.Sprintf("%03x", i)))
		if errors.Is(err, ds.ErrNotFound) {
			err = ErrDamaged
		}
		if err != nil {
			return crdt.Base{}, fmt.Errorf("read part %d of base: %w", i, err)
		}
		data = append(data, part...)
	}
	return crdt.DecodeBase(data)
}

// ExactBaseSize returns the size of a log's base in bytes. Unlike Tip.BaseSize it reads the last part.
func (s *Store) ExactBaseSize(ctx context.Context, doc commit.ID, t Tip) (int64, error) {
	if t.BaseParts == 0 {
		return 0, nil
	}
	last, err := s.ds.Get(ctx, key(baseKey(doc, t.First), fmt.Sprintf("%03x", t.BaseParts-1)))
	if err != nil {
		return 0, fmt.Errorf("read base of %s: %w", doc, err)
	}
	return int64(t.BaseParts-1)*batchSizeMax + int64(len(last)), nil
}
