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

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"
)

const (
	// tombstonePrefix and a ticket's ID are the key of a tombstone; the value is the time in decimal Unix seconds.
	tombstonePrefix = "/withdrawn"
	// tombstonesMax is how many withdrawals are remembered. The oldest make room.
	tombstonesMax = 1 << 16
	// tombstoneBatch is how many are written or deleted in one transaction.
	tombstoneBatch = 1024
)

// tombstones are the withdrawn tickets. They keep an older backup from reviving one.
type tombstones struct {
	state ds.Batching

	mu sync.RWMutex     // guards the following field
	at map[string]int64 // from a ticket's ID to when it was withdrawn
}

func readTombstones(ctx context.Context, state ds.Batching) (*tombstones, error) {
	t := &tombstones{state: state, at: make(map[string]int64)}
	for e, err := range ds.QueryIter(ctx, state, query.Query{Prefix: tombstonePrefix}) {
		if err != nil {
			return nil, fmt.Errorf("read withdrawn tickets: %w", err)
		}
		t.at[ds.RawKey(e.Key).BaseNamespace()], _ = strconv.ParseInt(string(e.Value), 10, 64) // an illegible one is the oldest
	}
	return t, nil
}

func (t *tombstones) has(id string) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	_, ok := t.at[id]
	return ok
}

// add writes tombstones, and reports whether any was new.
func (t *tombstones) add(ctx context.Context, at map[string]int64) (bool, error) {
	fresh := slices.DeleteFunc(slices.Collect(maps.Keys(at)), t.has)
	err := t.write(ctx, fresh, func(b ds.Batch, key ds.Key) error {
		return b.Put(ctx, key, strconv.AppendInt(nil, at[key.BaseNamespace()], 10))
	})
	if err != nil {
		return false, err
	}
	var surplus []string
	t.mu.Lock()
	if over := len(t.at) + len(fresh) - tombstonesMax; over > 0 {
		surplus = slices.SortedFunc(maps.Keys(t.at), func(a, b string) int { return cmp.Compare(t.at[a], t.at[b]) })[:min(over, len(t.at))]
	}
	for _, id := range surplus {
		delete(t.at, id)
	}
	for _, id := range fresh {
		t.at[id] = at[id]
	}
	t.mu.Unlock()
	return len(fresh) > 0, t.write(ctx, surplus, func(b ds.Batch, key ds.Key) error { return b.Delete(ctx, key) })
}

func (t *tombstones) write(ctx context.Context, ids []string, change func(ds.Batch, ds.Key) error) error {
	for chunk := range slices.Chunk(ids, tombstoneBatch) {
		b, err := t.state.Batch(ctx)
		if err == nil {
			for _, id := range chunk {
				err = errors.Join(err, change(b, ds.NewKey(tombstonePrefix).ChildString(id)))
			}
			err = errors.Join(err, b.Commit(ctx))
		}
		if err != nil {
			return fmt.Errorf("record withdrawn tickets: %w", err)
		}
	}
	return nil
}
