package retain

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"sync"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"
)

// Errors of a ledger. Their texts are those of pins, the first kind of root.
var (
	// ErrNotKept means that there is no record of a root.
	ErrNotKept = errors.New("not pinned")
	// ErrDamaged means that the records cannot be proven complete.
	ErrDamaged = errors.New("pins are damaged")
)

// A Record is the JSON value that a Ledger holds for a root.
type Record interface{ RootCid() cid.Cid }

// Ledger is a set of roots that are kept, one record each, with a summary that every change
// rewrites in the same transaction. A database that has silently lost a record
// no longer agrees with its summary, and a collector that would take the lost
// root's blocks for garbage finds out.
//
// A call whose context has ended does not touch the database, which its owner may have closed.
type Ledger[T Record] struct {
	state    ds.Batching
	readOnly bool
	prefix   ds.Key // of the records
	sumKey   ds.Key // of the summary
	watch    func(context.Context, cid.Cid)

	mu  sync.Mutex
	sum summary
}

// summary counts the records and XORs their hashes.
type summary struct {
	Count  int      `json:"count"`
	Digest [32]byte `json:"digest"`
}

func (l *Ledger[T]) key(c cid.Cid) ds.Key { return l.prefix.ChildString(c.String()) }

// fold adds a record to the summary, or takes it out again: XOR is its own inverse.
func (s *summary) fold(key ds.Key, value []byte, count int) {
	h := sha256.New()
	h.Write(key.Bytes())
	h.Write([]byte{0})
	h.Write(value)
	for i, b := range h.Sum(nil) {
		s.Digest[i] ^= b
	}
	s.Count += count
}

// OpenLedger opens the records below prefix, whose summary is at sumKey.
func OpenLedger[T Record](ctx context.Context, state ds.Batching, readOnly bool, prefix, sumKey string) (*Ledger[T], error) {
	l := &Ledger[T]{state: state, readOnly: readOnly, prefix: ds.NewKey(prefix), sumKey: ds.NewKey(sumKey)}
	text, err := state.Get(ctx, l.sumKey)
	if errors.Is(err, ds.ErrNotFound) {
		return l, nil
	}
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", l.kind(), err)
	}
	if err := json.Unmarshal(text, &l.sum); err != nil {
		return nil, fmt.Errorf("open %s: %w: %w", l.kind(), ErrDamaged, err)
	}
	return l, nil
}

// Watch has f called after each change of a record, before the call that made it returns. It must be set before the ledger is used.
func (l *Ledger[T]) Watch(f func(ctx context.Context, root cid.Cid)) { l.watch = f }

// Get returns the record of a root, or ErrNotKept.
func (l *Ledger[T]) Get(ctx context.Context, c cid.Cid) (record T, err error) {
	if err := ctx.Err(); err != nil {
		return record, err
	}
	value, err := l.state.Get(ctx, l.key(c))
	if errors.Is(err, ds.ErrNotFound) {
		return record, ErrNotKept
	}
	if err == nil {
		if err = json.Unmarshal(value, &record); err != nil {
			err = fmt.Errorf("%w: %w", ErrDamaged, err)
		}
	}
	return record, err
}

// List returns all records after proving that they are all there.
func (l *Ledger[T]) List(ctx context.Context) ([]T, error) {
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("list %s: %w", l.kind(), err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	res, err := l.state.Query(ctx, query.Query{Prefix: l.prefix.String()})
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", l.kind(), err)
	}
	defer res.Close()

	// The records must add up to the summary that was written with them. Otherwise one is lost or altered.
	var (
		list []T
		sum  summary
	)
	for r := range res.Next() {
		if r.Error != nil {
			return nil, fmt.Errorf("list %s: %w", l.kind(), r.Error)
		}
		var record T
		if err := json.Unmarshal(r.Value, &record); err != nil {
			return nil, fmt.Errorf("read %s: %w: %w", r.Key, ErrDamaged, err)
		}
		sum.fold(ds.RawKey(r.Key), r.Value, 1)
		list = append(list, record)
	}
	if sum != l.sum {
		return nil, fmt.Errorf("list %s: found %d, expected %d: %w", l.kind(), sum.Count, l.sum.Count, ErrDamaged)
	}
	return list, nil
}

// Only is List for a ledger that has no record but that of c, and returns the zero T for none. Unlike a query, it does
// not step over the record's earlier versions, which the database keeps until it compacts.
func (l *Ledger[T]) Only(ctx context.Context, c cid.Cid) (record T, err error) {
	if err := ctx.Err(); err != nil {
		return record, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	key, sum := l.key(c), summary{}
	value, err := l.state.Get(ctx, key)
	if err == nil {
		sum.fold(key, value, 1)
	} else if !errors.Is(err, ds.ErrNotFound) {
		return record, fmt.Errorf("read %s: %w", l.kind(), err)
	}
	if sum != l.sum || (err == nil && json.Unmarshal(value, &record) != nil) {
		return record, fmt.Errorf("read %s: found %d, expected %d: %w", l.kind(), sum.Count, l.sum.Count, ErrDamaged)
	}
	return record, nil
}

// All is List as a sequence.
func (l *Ledger[T]) All(ctx context.Context) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		list, err := l.List(ctx)
		if err != nil {
			var zero T
			yield(zero, err)
		}
		for _, record := range list {
			if !yield(record, nil) {
				return
			}
		}
	}
}

// Legible returns the records that can be read, which may not be all.
func (l *Ledger[T]) Legible(ctx context.Context) []T {
	var list []T
	for r, err := range ds.QueryIter(ctx, l.state, query.Query{Prefix: l.prefix.String()}) {
		var record T
		if err == nil && json.Unmarshal(r.Value, &record) == nil && record.RootCid().Defined() {
			list = append(list, record)
		}
	}
	return list
}

// Count returns the number of records.
func (l *Ledger[T]) Count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.sum.Count
}

func (l *Ledger[T]) kind() string { return l.prefix.BaseNamespace() }

// Has reports whether there is a record of the root. One that cannot be read counts.
func (l *Ledger[T]) Has(ctx context.Context, c cid.Cid) bool {
	_, err := l.Get(ctx, c)
	return !errors.Is(err, ErrNotKept)
}

// ReadSaved returns the records that a ledger with the same keys has in the state of another repo.
// After an error, those that could be read are returned all the same.
func (l *Ledger[T]) ReadSaved(ctx context.Context, state ds.Batching) ([]T, error) {
	old, err := OpenLedger[T](ctx, state, true, l.prefix.String(), l.sumKey.String())
	if err == nil {
		var list []T
		if list, err = old.List(ctx); err == nil {
			return list, nil
		}
	}
	return (&Ledger[T]{state: state, prefix: l.prefix}).Legible(ctx), err
}
