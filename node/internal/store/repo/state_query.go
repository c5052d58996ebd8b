package repo

import (
	"context"
	"fmt"
	"slices"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"
)

// A query holds one page in memory, which ends at either limit. One seek per page costs no noticeable time.
const (
	pageEntriesMax = 16 << 10
	pageSizeMax    = 4 << 20 // bytes of keys and values
)

// Query lists entries in key order, a page at a time, so that no iterator stays open and the caller may write
// meanwhile. A result of one page is a snapshot of the moment of the call. In a longer one, a key that exists throughout
// appears exactly once, one that is written or deleted meanwhile at most once, and a failure is the last result's Error.
// Any other order reads all entries into memory.
func (s *State) Query(ctx context.Context, q query.Query) (query.Results, error) {
	rest := q // the part that the cursor does not do
	rest.Prefix = ""
	if len(q.Orders) > 0 && q.Orders[0] == (query.OrderByKey{}) {
		rest.Orders = nil
	}
	c := cursor{state: s, prefix: ds.NewKey(q.Prefix).Bytes(), keysOnly: q.KeysOnly, entriesMax: pageEntriesMax}
	if len(c.prefix) > 1 { // "/pins" must not match "/pinsummary"
		c.prefix = append(c.prefix, '/')
	}
	if q.Limit > 0 && q.Offset == 0 && len(rest.Orders)+len(q.Filters) == 0 {
		c.entriesMax = min(q.Limit, pageEntriesMax)
	}
	if err := c.load(ctx); err != nil {
		return nil, err
	}
	next := func() (query.Result, bool) { return c.next(ctx) }
	return query.NaiveQueryApply(rest, query.ResultsFromIterator(q, query.Iterator{Next: next})), nil
}

// A cursor is a query's position.
type cursor struct {
	state      *State
	prefix     []byte
	keysOnly   bool
	entriesMax int

	page   []query.Entry
	resume []byte // the first key after the page; nil if there is none
}

func (c *cursor) next(ctx context.Context) (query.Result, bool) {
	if len(c.page) == 0 && c.resume != nil {
		if err := c.load(ctx); err != nil {
			c.page = nil
			return query.Result{Error: err}, true
		}
	}
	if len(c.page) == 0 {
		return query.Result{}, false
	}
	e := c.page[0]
	c.page = c.page[1:]
	return query.Result{Entry: e}, true
}

// load reads the next page.
func (c *cursor) load(ctx context.Context) error {
	from := c.resume
	c.page, c.resume = nil, nil
	size := 0
	err := c.state.db.Scan(c.prefix, from, func(key, value []byte) bool {
		c.state.reads.Add(1)
		if len(c.page) == c.entriesMax || size >= pageSizeMax {
			c.resume = slices.Clone(key)
			return false
		}
		e := query.Entry{Key: string(key), Size: len(value)}
		if !c.keysOnly {
			e.Value = slices.Clone(value)
		}
		c.page = append(c.page, e)
		size += len(e.Key) + len(e.Value)
		return ctx.Err() == nil
	})
	if err == nil && len(c.page) > 0 {
		err = ctx.Err()
	}
	if err != nil {
		return fmt.Errorf("query state %s: %w", c.prefix, err)
	}
	return nil
}
