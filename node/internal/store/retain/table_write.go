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

// remove deletes a record, or returns ErrNotKept.
func (t *table) remove(ctx context.Context, c cid.Cid) error {
	return t.change(ctx, []cid.Cid{c}, func(_ cid.Cid, text []byte) ([]byte, error) {
		if text == nil {
			return nil, fmt.Errorf("unpin %s: %w", c, ErrNotKept)
		}
		return nil, nil
	})
}

// An edit returns the new bytes of a record. nil stands for no record.
type edit func(c cid.Cid, old []byte) ([]byte, error)

// change commits an edit of each root, and reports it to the watcher.
func (t *table) change(ctx context.Context, cids []cid.Cid, next edit) error {
	for chunk := range slices.Chunk(cids, recordsPerCommit) {
		if err := t.commit(ctx, chunk, next); err != nil {
			return err
		}
		for _, c := range chunk {
			if t.watch != nil {
				t.watch(ctx, c)
			}
		}
	}
	return nil
}

// commit changes records and their summary in one transaction.
func (t *table) commit(ctx context.Context, cids []cid.Cid, next edit) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if t.readOnly {
		return disk.ErrReadOnly
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	b, err := t.state.Batch(ctx)
	if err != nil {
		return err
	}

	// The summary loses each old record and gains each new one. It is a copy, so that a failure leaves t.sum unchanged.
	sum := t.sum
	for i, c := range cids {
		if slices.Contains(cids[:i], c) { // the batch cannot read its own writes
			continue
		}
		key := t.key(c)
		old, err := t.state.Get(ctx, key)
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
	if err := errors.Join(err, b.Put(ctx, t.sumKey, text)); err != nil {
		return err
	}
	if err := b.Commit(ctx); err != nil {
		return err
	}
	t.sum = sum
	return nil
}
