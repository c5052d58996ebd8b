package retain

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"sync"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"
)

// A table holds the encoded records of a Ledger, and their summary. It is not generic, because every package that can
// reach a Ledger compiles the Ledger's methods again.
type table struct {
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

func openTable(ctx context.Context, state ds.Batching, readOnly bool, prefix, sumKey string) (*table, error) {
	t := &table{state: state, readOnly: readOnly, prefix: ds.NewKey(prefix), sumKey: ds.NewKey(sumKey)}
	text, err := state.Get(ctx, t.sumKey)
	if errors.Is(err, ds.ErrNotFound) {
		return t, nil
	}
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", t.kind(), err)
	}
	if err := json.Unmarshal(text, &t.sum); err != nil {
		return nil, fmt.Errorf("open %s: %w: %w", t.kind(), ErrDamaged, err)
	}
	return t, nil
}

func (t *table) key(c cid.Cid) ds.Key { return t.prefix.ChildString(c.String()) }

func (t *table) kind() string { return t.prefix.BaseNamespace() }

func (t *table) count() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.sum.Count
}

// get decodes the record of a root into record, or returns ErrNotKept.
func (t *table) get(ctx context.Context, c cid.Cid, record any) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	value, err := t.state.Get(ctx, t.key(c))
	if errors.Is(err, ds.ErrNotFound) {
		return ErrNotKept
	}
	if err != nil {
		return err
	}
	if err := json.Unmarshal(value, record); err != nil {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return nil
}

// list passes each record to decode. It returns nil only if they were all there.
func (t *table) list(ctx context.Context, decode func(value []byte) error) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("list %s: %w", t.kind(), err)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	res, err := t.state.Query(ctx, query.Query{Prefix: t.prefix.String()})
	if err != nil {
		return fmt.Errorf("list %s: %w", t.kind(), err)
	}
	defer res.Close()

	// The records must add up to the summary that was written with them. Otherwise one is lost or altered.
	var sum summary
	for r := range res.Next() {
		if r.Error != nil {
			return fmt.Errorf("list %s: %w", t.kind(), r.Error)
		}
		if err := decode(r.Value); err != nil {
			return fmt.Errorf("read %s: %w: %w", r.Key, ErrDamaged, err)
		}
		sum.fold(ds.RawKey(r.Key), r.Value, 1)
	}
	if sum != t.sum {
		return fmt.Errorf("list %s: found %d, expected %d: %w", t.kind(), sum.Count, t.sum.Count, ErrDamaged)
	}
	return nil
}

// only decodes the record of c, if there is one, after proving that there is no other.
func (t *table) only(ctx context.Context, c cid.Cid, record any) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()

	var sum summary
	key := t.key(c)
	value, err := t.state.Get(ctx, key)
	if err == nil {
		sum.fold(key, value, 1)
	} else if !errors.Is(err, ds.ErrNotFound) {
		return fmt.Errorf("read %s: %w", t.kind(), err)
	}

	if sum != t.sum || (err == nil && json.Unmarshal(value, record) != nil) {
		return fmt.Errorf("read %s: found %d, expected %d: %w", t.kind(), sum.Count, t.sum.Count, ErrDamaged)
	}
	return nil
}

// salvage visits the records that the database can still read, without the proof of list.
func (t *table) salvage(ctx context.Context, visit func(value []byte)) {
	for r, err := range ds.QueryIter(ctx, t.state, query.Query{Prefix: t.prefix.String()}) {
		if err == nil {
			visit(r.Value)
		}
	}
}
