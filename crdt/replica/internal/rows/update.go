package rows

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/feed"
)

// Limits. A page that would exceed one has no rows, and is reported.
const (
	pageRowsMax = 4096
	pageSizeMax = 1 << 20 // bytes of a page's keys and values; an update ends once it has as many to write
	viewRowsMax = 1 << 20
)

// unsavedShare is how many of a view's rows there are for each change that it may hold unsaved while it is behind.
const unsavedShare = 4

// header is the record that describes a view, as JSON.
type header struct {
	Version  string
	Position feed.Position
	Chunks   [][2]int // the number and length of each
	Missing  [][]byte // the IDs of state.missing
}

// state is a view in memory.
type state struct {
	table    *table
	position feed.Position
	order    order
	// missing has the pages in use that lack their rows, with the cause. One without a cause is tried again at the next
	// update, as all are after a start.
	missing map[commit.ID]error
	records records
	isDirty bool
	entered int  // changes since the last write
	hasLost bool // this update has withdrawn a page
}

// load returns the state, which it reads unless it is in memory. That of another version is empty.
func (t *table) load(ctx context.Context) (*state, error) {
	if t.state != nil {
		return t.state, nil
	}
	value, err := t.store.Derived(ctx, t.feed.Index().ID(), t.headerName())
	if err != nil {
		return nil, err
	}
	var h header
	isReadable := json.Unmarshal(value, &h) == nil

	s := &state{table: t, position: h.Position, order: orderOf(t, h.Chunks), missing: make(map[commit.ID]error), records: records{table: t}}
	for _, id := range h.Missing {
		s.missing[commit.ID(append(id, make([]byte, len(commit.ID{}))...))] = nil
	}
	if value != nil && (!isReadable || h.Version != t.version) {
		s.reset()
	}
	t.state = s
	return s, nil
}

// reset empties the view. The old records of pages stay until the feed names those, but nothing refers to them.
func (s *state) reset() {
	s.position = feed.Position{}
	s.order.clear()
	clear(s.missing)
	s.isDirty = true
}

type rowsFunc = func(feed.Change, []crdt.Delta) ([]Row, error)

// update enters the next changes, and reports whether more are waiting. Unless they are, it stores all.
func (s *state) update(ctx context.Context, rowsOf rowsFunc) (isBehind bool, _ error) {
	s.hasLost = false
	batch, err := s.table.feed.Next(ctx, s.position)
	if err != nil {
		return false, err
	}
	if batch.Reset {
		s.reset()
	}

	for id, cause := range maps.Clone(s.missing) {
		if cause != nil || s.records.isFull() {
			continue
		}
		page, err := s.table.feed.Latest(ctx, id)
		if err == nil {
			err = s.enter(ctx, page, nil, rowsOf)
		}
		if err != nil {
			return false, err
		}
	}

	for i, page := range batch.Changes {
		if s.records.isFull() {
			break
		}
		if err := s.enter(ctx, page, batch.Contents, rowsOf); err != nil {
			return false, err
		}
		s.position = batch.Positions[i]
		s.isDirty = true
		s.entered++
	}

	// A batch's rows lie in nearly all chunks of the order, so a write for each would cost the square of a view's size.
	if batch.More && !s.records.isFull() && s.entered < s.order.len()/unsavedShare {
		return true, nil
	}
	return batch.More || s.records.isFull() || s.hasLost, s.save(ctx)
}

// enter gives a page its present rows.
func (s *state) enter(ctx context.Context, page feed.Change, known feed.Contents, rowsOf rowsFunc) error {
	var rows []Row
	delete(s.missing, page.ID)
	if !page.Gone {
		var err error
		content, isKnown := known[page.ID]
		if !isKnown {
			content, err = s.table.feed.Content(ctx, page.ID)
		}
		switch {
		case errors.Is(err, store.ErrUnknown): // the feed will tell, unless the same page is fetched again first
			s.missing[page.ID] = nil
			return s.order.remove(ctx, page.ID)
		case err == nil:
			rows, err = deriveAside(ctx, page, content, rowsOf)
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
		case !errors.Is(err, store.ErrDamaged):
			return err
		}
		if err != nil {
			s.missing[page.ID] = err
		}
	}
	return s.replace(ctx, page.ID, rows)
}

// deriveAside is derive until ctx ends. A Close must not wait for the app's function, which may be its caller.
func deriveAside(ctx context.Context, page feed.Change, content []crdt.Delta, rowsOf rowsFunc) ([]Row, error) {
	var rows []Row
	err := errors.New("the view's function has ended its goroutine")
	done := make(chan struct{})
	go func() {
		defer close(done)
		rows, err = derive(page, content, rowsOf)
	}()

	select {
	case <-done:
		return rows, err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// derive calls a view's function. A panic would end the process at each start, for content that any writer can store.
func derive(page feed.Change, content []crdt.Delta, rowsOf rowsFunc) (rows []Row, err error) {
	defer func() {
		if p := recover(); p != nil {
			rows, err = nil, fmt.Errorf("the view's function has panicked: %v", p)
		}
	}()
	if rows, err = rowsOf(page, content); err != nil {
		return nil, err
	}
	if size := len(encodeRecord(rows)); len(rows) > pageRowsMax || size > pageSizeMax {
		return nil, fmt.Errorf("%w: its %d rows take %d bytes; the limits are %d and %d", crdt.ErrFull, len(rows), size, pageRowsMax, pageSizeMax)
	}
	return rows, nil
}

// replace changes a page's record, and its places in the order.
func (s *state) replace(ctx context.Context, page commit.ID, rows []Row) error {
	old, err := s.records.get(ctx, page)
	if err != nil {
		return err
	}
	isOrdered, err := s.order.has(ctx, page)
	if err != nil {
		return err
	}
	if isOrdered && slices.EqualFunc(old, rows, func(a, b Row) bool { return bytes.Equal(a.Key, b.Key) }) && len(rows) > 0 {
		s.records.put(page, old, rows)
		return nil
	}

	if err := s.order.remove(ctx, page); err != nil {
		return err
	}
	if s.order.len()+len(rows) > viewRowsMax {
		s.missing[page] = fmt.Errorf("%w: a view holds at most %d rows", crdt.ErrFull, viewRowsMax)
		rows = nil
	}
	s.records.put(page, old, rows)
	for i, row := range rows {
		if err := s.insert(ctx, ref{page, uint16(i)}, row); err != nil {
			return err
		}
	}
	return nil
}

func (s *state) insert(ctx context.Context, r ref, row Row) error {
	place := r.place(row)
	for {
		i, err := s.search(ctx, func(other []byte) bool { return bytes.Compare(other, place) > 0 })
		if lost, ok := errors.AsType[lostError](err); ok {
			err = s.withdraw(ctx, commit.ID(lost))
		} else if err == nil {
			return s.order.insert(ctx, i, r)
		}
		if err != nil {
			return err
		}
	}
}

// withdraw takes a page without a record out of the order, until the next update.
func (s *state) withdraw(ctx context.Context, page commit.ID) error {
	s.missing[page] = nil
	s.hasLost = true
	return s.order.remove(ctx, page)
}

// save writes all that has changed.
func (s *state) save(ctx context.Context) error {
	s.entered = 0
	records := append(s.records.takeWrites(), s.order.takeWrites()...)
	if !s.isDirty && len(records) == 0 {
		return nil
	}
	h := header{Version: s.table.version, Position: s.position, Chunks: s.order.outline()}
	for id := range s.missing {
		h.Missing = append(h.Missing, id[:])
	}
	value, err := json.Marshal(h)
	if err != nil {
		return err
	}

	s.isDirty = false
	return s.table.feed.Put(ctx, append(records, store.Derived{Doc: s.table.feed.Index().ID(), Name: s.table.headerName(), Value: value}))
}

// deletesMax is how many records one write deletes.
const deletesMax = 1024

// delete removes the header first, so that an interrupted call leaves no order without its records.
func (t *table) delete(ctx context.Context) error {
	s, err := t.load(ctx) // it is empty, since no view has this table's version
	if err != nil {
		return err
	}
	t.state = nil
	pages, err := t.feed.Pages(ctx)
	if err != nil {
		return err
	}

	records := append([]store.Derived{{Doc: t.feed.Index().ID(), Name: t.headerName()}}, s.order.takeWrites()...)
	for _, id := range pages {
		records = append(records, store.Derived{Doc: id, Name: t.recordName()})
	}
	for part := range slices.Chunk(records, deletesMax) {
		if err := t.feed.Put(ctx, part); err != nil {
			return err
		}
	}
	return nil
}
