package node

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

// ledger is a set of roots that are kept, one record each, with a summary that every change
// rewrites in the same transaction. A database that has silently lost a record
// no longer agrees with its summary, and a collector that would take the lost
// root's blocks for garbage finds out.
//
// A call whose context has ended does not touch the database, which Node.Close may have closed.
type ledger[T interface{ root() cid.Cid }] struct {
	state    ds.Batching
	readOnly bool
	prefix   ds.Key // of the records
	sumKey   ds.Key // of the summary

	mu  sync.Mutex
	sum pinSummary
}

// pinSummary counts the records and XORs their hashes.
type pinSummary struct {
	Count  int      `json:"count"`
	Digest [32]byte `json:"digest"`
}

var errNoEntry = ds.ErrNotFound

func (p *ledger[T]) key(c cid.Cid) ds.Key { return p.prefix.ChildString(c.String()) }

// fold adds a record to the summary, or takes it out again: XOR is its own inverse.
func (s *pinSummary) fold(key ds.Key, value []byte, count int) {
	h := sha256.New()
	h.Write(key.Bytes())
	h.Write([]byte{0})
	h.Write(value)
	for i, b := range h.Sum(nil) {
		s.Digest[i] ^= b
	}
	s.Count += count
}

func openPins(ctx context.Context, state ds.Batching, readOnly bool) (*pins, error) {
	return openLedger[Pin](ctx, state, readOnly, "/pins", "/pinsummary")
}

func openLedger[T interface{ root() cid.Cid }](ctx context.Context, state ds.Batching, readOnly bool, prefix, summary string) (*ledger[T], error) {
	p := &ledger[T]{state: state, readOnly: readOnly, prefix: ds.NewKey(prefix), sumKey: ds.NewKey(summary)}
	text, err := state.Get(ctx, p.sumKey)
	if errors.Is(err, errNoEntry) {
		return p, nil
	}
	if err != nil {
		return nil, fmt.Errorf("open pins: %w", err)
	}
	if err := json.Unmarshal(text, &p.sum); err != nil {
		return nil, fmt.Errorf("open pins: %w: %w", ErrPinsDamaged, err)
	}
	return p, nil
}

// update writes the record that next makes of the present one, which is zero if there is none or
// it is illegible. The record is on disk when update returns.
func (p *ledger[T]) update(ctx context.Context, c cid.Cid, next func(old T) T) error {
	return p.change(ctx, c, func(text []byte) ([]byte, error) {
		var old T
		_ = json.Unmarshal(text, &old)
		return json.Marshal(next(old))
	})
}

// remove deletes a pin, or returns ErrNotPinned.
func (p *ledger[T]) remove(ctx context.Context, c cid.Cid) error {
	return p.change(ctx, c, func(text []byte) ([]byte, error) {
		if text == nil {
			return nil, fmt.Errorf("unpin %s: %w", c, ErrNotPinned)
		}
		return nil, nil
	})
}

// change replaces the bytes of a record, nil standing for none, in one transaction.
func (p *ledger[T]) change(ctx context.Context, c cid.Cid, next func(old []byte) ([]byte, error)) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if p.readOnly {
		return ErrReadOnly
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	key, sum := p.key(c), p.sum
	old, err := p.state.Get(ctx, key)
	switch {
	case err == nil:
		sum.fold(key, old, -1)
		old = append([]byte{}, old...) // an empty record is one too
	case !errors.Is(err, errNoEntry):
		return err
	}
	value, err := next(old)
	if err != nil {
		return err
	}
	b, err := p.state.Batch(ctx)
	if err != nil {
		return err
	}
	if value != nil {
		sum.fold(key, value, 1)
		err = b.Put(ctx, key, value)
	} else {
		err = b.Delete(ctx, key)
	}
	text, jsonErr := json.Marshal(sum)
	if err := errors.Join(err, jsonErr, b.Put(ctx, p.sumKey, text)); err != nil {
		return err
	}
	if err := b.Commit(ctx); err != nil {
		return err
	}
	p.sum = sum
	return nil
}

// get returns the pin of a root, or ErrNotPinned.
func (p *ledger[T]) get(ctx context.Context, c cid.Cid) (pin T, err error) {
	if err := ctx.Err(); err != nil {
		return pin, err
	}
	value, err := p.state.Get(ctx, p.key(c))
	if errors.Is(err, errNoEntry) {
		return pin, ErrNotPinned
	}
	if err == nil {
		if err = json.Unmarshal(value, &pin); err != nil {
			err = fmt.Errorf("%w: %w", ErrPinsDamaged, err)
		}
	}
	return pin, err
}

// list returns all pins after proving that they are all there.
func (p *ledger[T]) list(ctx context.Context) ([]T, error) {
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("list pins: %w", err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	res, err := p.state.Query(ctx, query.Query{Prefix: p.prefix.String()})
	if err != nil {
		return nil, fmt.Errorf("list pins: %w", err)
	}
	defer res.Close()
	var (
		list []T
		sum  pinSummary
	)
	for r := range res.Next() {
		if r.Error != nil {
			return nil, fmt.Errorf("list pins: %w", r.Error)
		}
		var pin T
		if err := json.Unmarshal(r.Value, &pin); err != nil {
			return nil, fmt.Errorf("read pin %s: %w: %w", r.Key, ErrPinsDamaged, err)
		}
		sum.fold(ds.RawKey(r.Key), r.Value, 1)
		list = append(list, pin)
	}
	if sum != p.sum {
		return nil, fmt.Errorf("list pins: found %d, expected %d: %w", sum.Count, p.sum.Count, ErrPinsDamaged)
	}
	return list, nil
}

// all is list as a sequence.
func (p *ledger[T]) all(ctx context.Context) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		list, err := p.list(ctx)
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

// legible returns the pins that can be read, which may not be all.
func (p *ledger[T]) legible(ctx context.Context) []T {
	var list []T
	for r, err := range ds.QueryIter(ctx, p.state, query.Query{Prefix: p.prefix.String()}) {
		var pin T
		if err == nil && json.Unmarshal(r.Value, &pin) == nil && pin.root().Defined() {
			list = append(list, pin)
		}
	}
	return list
}

func (p *ledger[T]) count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.sum.Count
}
