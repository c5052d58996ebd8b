package retain

import (
	"context"
	"encoding/json"
	"errors"
	"iter"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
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
type Ledger[T Record] struct{ table *table }

// OpenLedger opens the records below prefix, whose summary is at sumKey.
func OpenLedger[T Record](ctx context.Context, state ds.Batching, readOnly bool, prefix, sumKey string) (*Ledger[T], error) {
	t, err := openTable(ctx, state, readOnly, prefix, sumKey)
	if err != nil {
		return nil, err
	}
	return &Ledger[T]{t}, nil
}

// Watch has f called after each change of a record, before the call that made it returns. It must be set before the ledger is used.
func (l *Ledger[T]) Watch(f func(ctx context.Context, root cid.Cid)) { l.table.watch = f }

// Get returns the record of a root, or ErrNotKept.
func (l *Ledger[T]) Get(ctx context.Context, c cid.Cid) (record T, err error) {
	err = l.table.get(ctx, c, &record)
	return record, err
}

// List returns all records after proving that they are all there.
func (l *Ledger[T]) List(ctx context.Context) ([]T, error) {
	var list []T
	err := l.table.list(ctx, func(value []byte) error {
		var record T
		list = append(list, record)
		return json.Unmarshal(value, &list[len(list)-1])
	})
	if err != nil {
		return nil, err
	}
	return list, nil
}

// Only is List for a ledger that has no record but that of c, and returns the zero T for none. Unlike a query, it does
// not step over the record's earlier versions, which the database keeps until it compacts.
func (l *Ledger[T]) Only(ctx context.Context, c cid.Cid) (record T, err error) {
	err = l.table.only(ctx, c, &record)
	return record, err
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
	l.table.salvage(ctx, func(value []byte) {
		var record T
		if json.Unmarshal(value, &record) == nil && record.RootCid().Defined() {
			list = append(list, record)
		}
	})
	return list
}

// Count returns the number of records.
func (l *Ledger[T]) Count() int { return l.table.count() }

// Has reports whether there is a record of the root. One that cannot be read counts.
func (l *Ledger[T]) Has(ctx context.Context, c cid.Cid) bool {
	_, err := l.Get(ctx, c)
	return !errors.Is(err, ErrNotKept)
}

// ReadSaved returns the records that a ledger with the same keys has in the state of another repo.
// After an error, those that could be read are returned all the same.
func (l *Ledger[T]) ReadSaved(ctx context.Context, state ds.Batching) ([]T, error) {
	old, err := OpenLedger[T](ctx, state, true, l.table.prefix.String(), l.table.sumKey.String())
	if err == nil {
		var list []T
		if list, err = old.List(ctx); err == nil {
			return list, nil
		}
	}
	damaged := Ledger[T]{&table{state: state, prefix: l.table.prefix}}
	return damaged.Legible(ctx), err
}

// Update writes the record that next makes of the present one, which is zero if there is none or it is
// illegible. The record is on disk when Update returns.
func (l *Ledger[T]) Update(ctx context.Context, c cid.Cid, next func(old T) T) error {
	return l.UpdateAll(ctx, []cid.Cid{c}, func(_ cid.Cid, old T) T { return next(old) })
}

// UpdateAll is Update for many roots, with one sync for hundreds. After an error, some may have been written.
func (l *Ledger[T]) UpdateAll(ctx context.Context, cids []cid.Cid, next func(c cid.Cid, old T) T) error {
	return l.table.change(ctx, cids, func(c cid.Cid, text []byte) ([]byte, error) {
		var old T
		_ = json.Unmarshal(text, &old)
		return json.Marshal(next(c, old))
	})
}

// Remove deletes a record, or returns ErrNotKept.
func (l *Ledger[T]) Remove(ctx context.Context, c cid.Cid) error { return l.table.remove(ctx, c) }
