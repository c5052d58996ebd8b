package share

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"
)

const (
	// tombstonePrefix and a ticket's ID are the key of a tombstone; the value is the time in decimal Unix seconds.
	tombstonePrefix = "/withdrawn"
	// tombstonesMax is how many withdrawals are remembered. The oldest are dropped, a batch at a time.
	tombstonesMax = 1 << 16
	// tombstoneBatch is how many are written or deleted in one transaction.
	tombstoneBatch = 1024
)

// tombstones are the withdrawn tickets. They keep an older backup from reviving one.
type tombstones struct {
	state ds.Batching

	mu    sync.RWMutex    // guards the following field
	known map[string]bool // the IDs that add has written or recall has found
}

func tombstoneKey(id string) ds.Key { return ds.NewKey(tombstonePrefix).ChildString(id) }

// readTombstones returns when each ticket was withdrawn, by its ID.
func readTombstones(ctx context.Context, state ds.Read) (map[string]int64, error) {
	at := make(map[string]int64)
	for e, err := range ds.QueryIter(ctx, state, query.Query{Prefix: tombstonePrefix}) {
		if err != nil {
			return nil, fmt.Errorf("read withdrawn tickets: %w", err)
		}
		at[ds.RawKey(e.Key).BaseNamespace()], _ = strconv.ParseInt(string(e.Value), 10, 64) // an illegible one is the oldest
	}
	return at, nil
}

// has does no I/O, so it knows a tombstone of an earlier run only after recall.
func (t *tombstones) has(id string) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.known[id]
}

func (t *tombstones) remember(ids ...string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, id := range ids {
		t.known[id] = true
	}
}

// recall looks for tombstones in the state.
func (t *tombstones) recall(ctx context.Context, ids ...string) error {
	for _, id := range ids {
		found, err := t.state.Has(ctx, tombstoneKey(id))
		if err != nil {
			return fmt.Errorf("read withdrawn tickets: %w", err)
		}
		if found {
			t.remember(id)
		}
	}
	return nil
}

// since returns when a ticket was withdrawn, or zero.
func (t *tombstones) since(ctx context.Context, id string) (time.Time, error) {
	value, err := t.state.Get(ctx, tombstoneKey(id))
	if errors.Is(err, ds.ErrNotFound) {
		return time.Time{}, nil
	}
	if err != nil {
		return time.Time{}, fmt.Errorf("read withdrawn tickets: %w", err)
	}
	at, _ := strconv.ParseInt(string(value), 10, 64) // an illegible one is the oldest
	return time.Unix(at, 0), nil
}

// add writes tombstones, and returns how many were new.
func (t *tombstones) add(ctx context.Context, at map[string]int64) (int, error) {
	ids := slices.Collect(maps.Keys(at))
	if err := t.recall(ctx, ids...); err != nil {
		return 0, err
	}
	fresh := slices.DeleteFunc(ids, t.has)
	err := t.write(ctx, fresh, func(b ds.Batch, key ds.Key) error {
		return b.Put(ctx, key, strconv.AppendInt(nil, at[key.BaseNamespace()], 10))
	})
	if err != nil {
		return 0, err
	}
	t.remember(fresh...)
	return len(fresh), nil
}

// trim deletes the oldest tombstones beyond tombstonesMax, but none of spared, and returns how many are left.
func (t *tombstones) trim(ctx context.Context, spared map[string]int64) (int, error) {
	at, err := readTombstones(ctx, t.state)
	if err != nil {
		return 0, err
	}
	surplus := slices.SortedFunc(maps.Keys(at), func(a, b string) int { return cmp.Compare(at[a], at[b]) })
	surplus = slices.DeleteFunc(surplus, func(id string) bool { _, is := spared[id]; return is })
	surplus = surplus[:min(max(len(at)-tombstonesMax, 0), len(surplus))]
	t.mu.Lock()
	for _, id := range surplus {
		delete(t.known, id)
	}
	t.mu.Unlock()
	return len(at) - len(surplus), t.write(ctx, surplus, func(b ds.Batch, key ds.Key) error { return b.Delete(ctx, key) })
}

func (t *tombstones) write(ctx context.Context, ids []string, change func(ds.Batch, ds.Key) error) error {
	for chunk := range slices.Chunk(ids, tombstoneBatch) {
		b, err := t.state.Batch(ctx)
		if err == nil {
			for _, id := range chunk {
				err = errors.Join(err, change(b, tombstoneKey(id)))
			}
			err = errors.Join(err, b.Commit(ctx))
		}
		if err != nil {
			return fmt.Errorf("record withdrawn tickets: %w", err)
		}
	}
	return nil
}
