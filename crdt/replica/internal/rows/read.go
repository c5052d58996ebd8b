package rows

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sort"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
)

// Range selects consecutive rows.
// replica.Range documents it.
type Range struct {
	Spans   []Span
	After   []byte
	Reverse bool
	Limit   int
	Explain func(neighbours [][]byte) error
}

// Span is the rows from the key First to those whose keys begin with Last. An empty one is no bound.
type Span struct{ First, Last []byte }

// Found is a row of a Result.
type Found struct {
	Page         commit.ID
	Place, Value []byte
}

// Failure says why a page has no rows.
type Failure struct {
	Page commit.ID
	Err  error
}

// Result is the rows of a range.
// replica.Result documents it.
type Result struct {
	Rows    []Found
	Total   int
	Partial bool
	Failed  []Failure
}

func (a *Result) equal(b *Result) bool {
	sameRow := func(a, b Found) bool { return bytes.Equal(a.Place, b.Place) && bytes.Equal(a.Value, b.Value) }
	sameFailure := func(a, b Failure) bool { return a.Page == b.Page && a.Err.Error() == b.Err.Error() }
	return a.Total == b.Total && a.Partial == b.Partial && slices.EqualFunc(a.Rows, b.Rows, sameRow) && slices.EqualFunc(a.Failed, b.Failed, sameFailure)
}

// lostError names a page that is in the order, and whose record was erased.
type lostError commit.ID

func (e lostError) Error() string { return fmt.Sprintf("page %s has no rows", commit.ID(e)) }

// Read returns a range once the view shows all changes that were stored before the call.
func (v *View) Read(ctx context.Context, r Range) (result Result, err error) {
	read := func(ctx context.Context, s *state, isBehind bool) (err error) {
		if !isBehind {
			result, err = s.read(ctx, r, false)
		}
		return err
	}
	for isBehind := true; isBehind && err == nil; {
		isBehind, err = v.step(ctx, read)
	}
	return result, err
}

// Watch yields a range as soon as it can, and whenever it differs, until ctx ends.
func (v *View) Watch(ctx context.Context, r Range) iter.Seq2[Result, error] {
	return func(yield func(Result, error) bool) {
		watching, cancel := context.WithCancel(ctx)
		defer cancel()
		go func() {
			select {
			case <-v.done:
				cancel()
			case <-watching.Done():
			}
		}()

		var shown, now *Result
		read := func(ctx context.Context, s *state, isBehind bool) error {
			result, err := s.read(ctx, r, isBehind)
			if err == nil {
				now = &result
			}
			return err
		}
		err := v.follow(watching, read, func() bool {
			if now == nil || (shown != nil && shown.equal(now)) {
				return true
			}
			shown = now
			return yield(*now, nil)
		})

		if errors.Is(err, context.Canceled) {
			err = cmp.Or(v.table.feed.Index().Alive(), store.ErrClosed)
		}
		if err != nil && ctx.Err() == nil {
			yield(Result{}, err)
		}
	}
}

func (s *state) read(ctx context.Context, r Range, isBehind bool) (result Result, err error) {
	if r.Limit < 0 {
		return result, fmt.Errorf("the limit is %d; use 0 for all rows", r.Limit)
	}
	var first, end int
	for _, span := range r.Spans {
		if first, end, err = s.bounds(ctx, span); err != nil {
			return result, err
		}
		if first < end {
			break
		}
	}
	result.Total, result.Partial = end-first, isBehind
	if result.Total == 0 && !isBehind && r.Explain != nil { // while it is behind, rows may be of an earlier declaration
		if err := s.explain(ctx, r); err != nil {
			return result, err
		}
	}
	if first, end, err = s.narrow(ctx, r, first, end); err != nil {
		return result, err
	}

	for i := first; i < end; i++ {
		row, err := s.row(ctx, i)
		if err != nil {
			return result, err
		}
		result.Rows = append(result.Rows, row)
	}
	if r.Reverse {
		slices.Reverse(result.Rows)
	}
	for _, id := range slices.SortedFunc(maps.Keys(s.missing), commit.ID.Compare) {
		if cause := s.missing[id]; cause != nil {
			result.Failed = append(result.Failed, Failure{id, cause})
		}
	}
	return result, nil
}

// explain calls Explain for a range without rows.
func (s *state) explain(ctx context.Context, r Range) error {
	var neighbours [][]byte
	for _, span := range r.Spans {
		gap, _, err := s.bounds(ctx, span)
		if err != nil {
			return err
		}
		for i := max(gap-1, 0); i <= min(gap, s.order.len()-1); i++ {
			row, err := s.row(ctx, i)
			if err != nil {
				return err
			}
			neighbours = append(neighbours, row.Place)
		}
	}
	return r.Explain(neighbours)
}

// bounds returns the indexes of a span's rows.
func (s *state) bounds(ctx context.Context, r Span) (first, end int, err error) {
	end = s.order.len()
	if len(r.First) > 0 {
		first, err = s.search(ctx, func(place []byte) bool { return bytes.Compare(place, r.First) >= 0 })
	}
	if len(r.Last) > 0 && err == nil {
		end, err = s.search(ctx, func(place []byte) bool { return bytes.Compare(place[:min(len(place), len(r.Last))], r.Last) > 0 })
	}
	return first, max(first, end), err
}

// narrow applies r.After and r.Limit to the bounds.
func (s *state) narrow(ctx context.Context, r Range, first, end int) (_, _ int, err error) {
	var i int
	switch {
	case len(r.After) == 0:
	case r.Reverse:
		i, err = s.search(ctx, func(place []byte) bool { return bytes.Compare(place, r.After) >= 0 })
		end = min(end, i)
	default:
		i, err = s.search(ctx, func(place []byte) bool { return bytes.Compare(place, r.After) > 0 })
		first = max(first, i)
	}

	switch {
	case r.Limit == 0 || end-first <= r.Limit:
	case r.Reverse:
		first = end - r.Limit
	default:
		end = first + r.Limit
	}
	return first, end, err
}

// search returns the index of the first row whose place passes a test, which all later ones pass too.
func (s *state) search(ctx context.Context, passes func(place []byte) bool) (i int, err error) {
	i = sort.Search(s.order.len(), func(i int) bool {
		var row Found
		if err == nil {
			row, err = s.row(ctx, i)
		}
		return err != nil || passes(row.Place)
	})
	return i, err
}

// row returns the i-th row.
func (s *state) row(ctx context.Context, i int) (Found, error) {
	r, err := s.order.at(ctx, i)
	if err != nil {
		return Found{}, err
	}
	rows, err := s.records.get(ctx, r.page)
	if err != nil {
		return Found{}, err
	}
	if int(r.index) >= len(rows) {
		return Found{}, lostError(r.page)
	}
	return Found{r.page, r.place(rows[r.index]), rows[r.index].Value}, ctx.Err()
}
