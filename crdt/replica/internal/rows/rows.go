// Package rows stores the rows that a function derives from the pages of a workspace, in the order of their keys, and
// keeps them current by the feed.
//
// A page's rows and keys are one record, which the store erases with that page. The order is a list of references to those
// records, in chunks that belong to the index. It holds no content, so nothing of a page outlasts the page, even if it is
// purged while no view is open. A range is found by a binary search, and costs its own rows and a few dozen others.
//
// Read this file first, then update.go and read.go. order.go has the list, and record.go the records.
//
// Invariant: the records, the order and the position in the feed change in one write.
package rows

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/feed"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/lock"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// restMax is the longest pause between two updates of a view.
const restMax = time.Second

// Options declare a view.
// replica.ViewOptions documents them.
type Options struct {
	Name    string
	Version string
	Rows    func(page feed.Change, content []crdt.Delta) ([]Row, error)
}

// Row is a value with its sort key. No key of a view may be another with a zero byte and more appended.
type Row struct{ Key, Value []byte }

// Set holds the views of a device that are open. The zero Set is empty, and safe for concurrent use.
type Set struct {
	mu     sync.Mutex // guards tables and their users
	tables map[tableKey]*table
}

type tableKey struct {
	feed *feed.Feed
	name string
}

// table is the state that all Views of one name share.
type table struct {
	tableKey
	version string
	store   *store.Store
	users   int

	mu    lock.Mutex // guards state, and is held across I/O and Options.Rows, so that reads see whole updates
	state *state     // nil until it is needed, and after a failure
}

// join returns the table of a name, which the caller must leave.
func (x *Set) join(f *feed.Feed, name, version string) (*table, error) {
	if name == "" || len(name) > stored.NameSizeMax {
		return nil, fmt.Errorf("give it a name of 1 to %d bytes: %w", stored.NameSizeMax, store.ErrName)
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	key := tableKey{f, name}
	t := x.tables[key]
	if t == nil {
		t = &table{tableKey: key, version: version, store: f.Index().Set().Store}
	}
	if t.version != version {
		return nil, fmt.Errorf("another view with that name is open; close it, or choose another name: %w", store.ErrName)
	}

	if x.tables == nil {
		x.tables = make(map[tableKey]*table)
	}
	x.tables[key] = t
	t.users++
	return t, nil
}

func (x *Set) leave(t *table) {
	x.mu.Lock()
	defer x.mu.Unlock()
	t.users--
	if t.users == 0 {
		delete(x.tables, t.tableKey)
	}
}

// View is an open view. It is safe for concurrent use.
type View struct {
	table *table
	rows  rowsFunc
	stop  context.CancelFunc
	done  chan struct{} // closed when the view has left its table
}

// Open opens a view, and keeps it current until it is closed, or its workspace is.
func (x *Set) Open(f *feed.Feed, o Options) (*View, error) {
	if o.Rows == nil {
		return nil, errors.New("the function is nil")
	}
	t, err := x.join(f, o.Name, "version "+o.Version)
	if err != nil {
		return nil, err
	}

	ctx, stop := context.WithCancel(context.Background())
	v := &View{table: t, rows: o.Rows, stop: stop, done: make(chan struct{})}
	end := func() {
		stop()
		v.retire(func() { x.leave(t) })
	}
	if !f.Index().Set().Spawn(func() { defer end(); v.run(ctx) }) {
		end()
		return nil, store.ErrClosed
	}
	return v, nil
}

// retire ends the view between two calls, so that none writes beside the next table of its name.
func (v *View) retire(leave func()) {
	v.table.mu.Lock()
	defer v.table.mu.Unlock()
	leave()
	close(v.done)
}

// run updates the view until ctx ends. After a failure it tries again at the next change; reads get the error themselves.
func (v *View) run(ctx context.Context) {
	f := v.table.feed
	for {
		changed := f.Changed()
		err := v.follow(ctx, func(context.Context, *state, bool) error { return nil }, func() bool { return true })
		if ctx.Err() != nil || errors.Is(err, store.ErrClosed) || f.Index().Forgotten() {
			return
		}
		f.Index().Set().Log.Warn("update view", "workspace", f.Index().ID(), "view", v.table.name, "err", err)
		if f.Await(ctx, changed) != nil || !backoff.SleepUnless(f.Index().Set().Closed(), restMax) {
			return
		}
	}
}

// follow updates the view whenever a page changes. After each update it calls use, and then proceed without the lock.
func (v *View) follow(ctx context.Context, use func(ctx context.Context, s *state, isBehind bool) error, proceed func() bool) error {
	for {
		changed, began := v.table.feed.Changed(), time.Now()
		isBehind, err := v.step(ctx, use)
		rested := time.Now().Add(min(time.Since(began), restMax))
		if err != nil || !proceed() {
			return err
		}
		if isBehind {
			continue
		}

		// Each update reads whole pages, so typing in a large one would keep a processor busy without a rest.
		if err := v.table.feed.Await(ctx, changed); err != nil {
			return err
		}
		if !backoff.Sleep(ctx, time.Until(rested)) {
			return ctx.Err()
		}
	}
}

// step enters the next changes, and calls use with the result. isBehind means that more are waiting.
func (v *View) step(ctx context.Context, use func(ctx context.Context, s *state, isBehind bool) error) (isBehind bool, err error) {
	t := v.table
	err = t.locked(ctx, func(ctx context.Context) error {
		if notify.Closed(v.done) {
			return store.ErrClosed
		}
		s, err := t.load(ctx)
		if err != nil {
			return err
		}
		if isBehind, err = s.update(ctx, v.rows); err != nil {
			t.state = nil // it may differ from the disk
			return err
		}

		err = use(ctx, s, isBehind)
		if lost, ok := errors.AsType[lostError](err); ok { // it has been forgotten since the update
			isBehind = true
			return s.withdraw(ctx, commit.ID(lost))
		}
		if !isBehind {
			s.records.forget()
		}
		return err
	})
	return isBehind, err
}

func (t *table) locked(ctx context.Context, f func(context.Context) error) error {
	return t.feed.Index().WhileOpen(ctx, func(ctx context.Context) error {
		if err := t.mu.Take(ctx); err != nil {
			return err
		}
		defer t.mu.Unlock()
		if err := ctx.Err(); err != nil {
			return err
		}
		return f(ctx)
	})
}

// Close ends the view's updates and calls. Its rows stay on disk.
func (v *View) Close() {
	v.stop()
	<-v.done
}

// Delete removes a view from the disk. It must not be open.
func (x *Set) Delete(ctx context.Context, f *feed.Feed, name string) error {
	t, err := x.join(f, name, "deleted")
	if err != nil {
		return err
	}
	defer x.leave(t)
	return t.locked(ctx, t.delete)
}
