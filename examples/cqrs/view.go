package main

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/p2pnode/p2pnode/crdt/replica"
)

// View is the stock of each item, derived from the log. It lives in memory and can be dropped at
// any time; one log can feed any number of views.
type View struct {
	mu      sync.Mutex // guards the following
	seen    map[string]bool
	stock   map[string]int64
	changed chan struct{} // closed and replaced on each change
}

// NewView returns an empty view.
func NewView() *View {
	return &View{seen: make(map[string]bool), stock: make(map[string]int64), changed: make(chan struct{})}
}

// Follow keeps the view up to date with a log until ctx ends.
//
// A delta with a path names a new event, which is counted once even if it is named again. The view
// is rebuilt after a delta without a path (the first, or one for a slow consumer), which means that
// anything may have changed, and after a voided event, which may have been counted before its
// writer was removed.
func (v *View) Follow(ctx context.Context, doc *replica.Doc) error {
	for delta, err := range doc.Watch(ctx) {
		if err != nil {
			return err
		}
		if len(delta.Path) != 2 || delta.Voided {
			err = v.rebuild(ctx, doc)
		} else {
			err = v.add(ctx, doc, delta.Path[1])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// rebuild resets the view and reads the whole log.
func (v *View) rebuild(ctx context.Context, doc *replica.Doc) error {
	log, _, err := doc.Get(ctx, "events")
	if err != nil {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	clear(v.seen)
	clear(v.stock)
	events, _ := log.(map[string]any)
	for id, data := range events {
		v.count(id, data)
	}
	v.wake()
	return nil
}

// add reads one event.
func (v *View) add(ctx context.Context, doc *replica.Doc, id string) error {
	data, _, err := doc.Get(ctx, "events", id)
	if err != nil {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.count(id, data)
	v.wake()
	return nil
}

// count applies an event, unless it is invalid or already counted. mu is held.
func (v *View) count(id string, data any) {
	event, ok := decode(data)
	if !ok || v.seen[id] {
		return
	}
	v.seen[id] = true
	v.stock[event.Item] += event.Change
}

// wake wakes the waiters. mu is held.
func (v *View) wake() {
	close(v.changed)
	v.changed = make(chan struct{})
}

// Stock returns the quantity of each item.
func (v *View) Stock() map[string]int64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	return maps.Clone(v.stock)
}

// Low returns the items with a stock below n, sorted by name.
func (v *View) Low(n int64) []string {
	v.mu.Lock()
	defer v.mu.Unlock()
	var items []string
	for item, have := range v.stock {
		if have < n {
			items = append(items, item)
		}
	}
	slices.Sort(items)
	return items
}

// Await waits until the given number of events is counted.
func (v *View) Await(ctx context.Context, events int) error {
	for {
		v.mu.Lock()
		have, changed := len(v.seen), v.changed
		v.mu.Unlock()
		if have >= events {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
