package retain

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/blockstore/disk"
)

// recordsPerCommit keeps a transaction well below the largest that the state takes, even with the longest names.
const recordsPerCommit = 256

// UpdateAll is Update for many roots, with one sync for hundreds. After an error, some may have been written.
func (l *Ledger[T]) UpdateAll(ctx context.Context, cids []cid.Cid, next func(c cid.Cid, old T) T) error {
	for chunk := range slices.Chunk(cids, recordsPerCommit) {
		if err := l.commitAll(ctx, chunk, next); err != nil {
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

func (l *Ledger[T]) commitAll(ctx context.Context, cids []cid.Cid, next func(cid.Cid, T) T) error {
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
	sum := l.sum
	for i, c := range cids {
		if slices.Contains(cids[:i], c) { // the batch cannot read its own writes
			continue
		}
		var old T
		key := l.key(c)
		if text, err := l.state.Get(ctx, key); err == nil {
			sum.fold(key, text, -1)
			_ = json.Unmarshal(text, &old) // as in Update
		} else if !errors.Is(err, ds.ErrNotFound) {
			return err
		}
		value, err := json.Marshal(next(c, old))
		if err := errors.Join(err, b.Put(ctx, key, value)); err != nil {
			return err
		}
		sum.fold(key, value, 1)
	}
	return l.finish(ctx, b, sum)
}

// finish commits changed records together with their summary. It is called with mu held.
func (l *Ledger[T]) finish(ctx context.Context, b ds.Batch, sum summary) error {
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
