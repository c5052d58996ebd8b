package retain

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/blockstore/disk"
)

// recordsPerCommit keeps a transaction well below the largest that the state takes, even with the longest names.
const recordsPerCommit = 256

// Update writes the record that next makes of the present one, which is zero if there is none or it is
// illegible. The record is on disk when Update returns.
func (l *Ledger[T]) Update(ctx context.Context, c cid.Cid, next func(old T) T) error {
	return l.UpdateAll(ctx, []cid.Cid{c}, func(_ cid.Cid, old T) T { return next(old) })
}

// Remove deletes a record, or returns ErrNotKept.
func (l *Ledger[T]) Remove(ctx context.Context, c cid.Cid) error {
	return l.change(ctx, []cid.Cid{c}, func(_ cid.Cid, text []byte) ([]byte, error) {
		if text == nil {
			return nil, fmt.Errorf("unpin %s: %w", c, ErrNotKept)
		}
		return nil, nil
	})
}

// UpdateAll is Update for many roots, with one sync for hundreds. After an error, some may have been written.
func (l *Ledger[T]) UpdateAll(ctx context.Context, cids []cid.Cid, next func(c cid.Cid, old T) T) error {
	return l.change(ctx, cids, func(c cid.Cid, text []byte) ([]byte, error) {
		var old T
		_ = json.Unmarshal(text, &old)
		return json.Marshal(next(c, old))
	})
}

// An edit returns the new bytes of a record. nil stands for no record.
type edit func(c cid.Cid, old []byte) ([]byte, error)

// change commits an edit of each root, and reports it to the watcher.
func (l *Ledger[T]) change(ctx context.Context, cids []cid.Cid, next edit) error {
	for chunk := range slices.Chunk(cids, recordsPerCommit) {
		if err := l.commit(ctx, chunk, next); err != nil {
			return err
		}
		for _, c := range chunk {
			if l.watch != nil {
				l.watch(ctx, c)
			}
		}
	}
	return nil
}

// commit changes records and their summary in one transaction.
func (l *Ledger[T]) commit(ctx context.Context, cids []cid.Cid, next edit) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if l.readOnly {
		return disk.ErrReadOnly
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	b, err := l.state.Batch(ctx)
	if err != nil {
		return err
	}

	// The summary loses each old record and gains each new one. It is a copy, so that a failure leaves l.sum unchanged.
	sum := l.sum
	for i, c := range cids {
		if slices.Contains(cids[:i], c) { // the batch cannot read its own writes
			continue
		}
		key := l.key(c)
		old, err := l.state.Get(ctx, key)
		if err == nil {
			sum.fold(key, old, -1)
			old = append([]byte{}, old...) // an empty record is one too
		} else if !errors.Is(err, ds.ErrNotFound) {
			return err
		}

		value, err := next(c, old)
		switch {
		case err != nil:
		case value == nil:
			err = b.Delete(ctx, key)
		default:
			sum.fold(key, value, 1)
			err = b.Put(ctx, key, value)
		}
		if err != nil {
			return err
		}
	}

	text, err := json.Marshal(sum)
	if err := errors.Join(err, b.Put(ctx, l.sumKey, text)); err != nil {
		return err
	}
	if err := b.Commit(ctx); err != nil {
		return err
	}
	l.sum = sum
	return nil
}
