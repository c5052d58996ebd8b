package scenario

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// member is a peer, with the files that it must not lose.
type member struct {
	mixed *mixed
	p     *sim.Peer
	home  fabric.Line // its line without faults

	mu      sync.Mutex // guards the following
	moving  bool       // it is about to leave or to return
	kept    []file     // added or pinned, and acknowledged
	changes map[int]context.CancelFunc
	next    int
	changed sync.WaitGroup
	topic   *newsTopic // nil while it does not run
}

// leaving is the way in which a peer leaves.
type leaving int

const (
	inOrder  leaving = iota
	byCrash          // without closing its connections
	diskLost         // the same, and its stored data is lost
)

func (w *member) String() string { return w.p.String() }

// start opens the peer's node and has it listen to the news.
func (w *member) start(ctx context.Context) error {
	if err := w.p.Start(ctx); err != nil {
		return err
	}
	topic, err := w.mixed.listen(ctx, w)
	if err != nil {
		return fmt.Errorf("%s listens: %w", w, err)
	}
	w.mu.Lock()
	w.topic = topic
	w.mu.Unlock()
	return nil
}

// claim reserves the peer for leaving (up) or starting (not up). Only one caller at a time succeeds.
func (w *member) claim(up bool) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.moving || up != (w.p.Node() != nil) {
		return false
	}
	w.moving = true
	return true
}

func (w *member) unclaim() {
	w.mu.Lock()
	w.moving = false
	w.mu.Unlock()
}

// here reports whether the peer is running, and not about to leave.
func (w *member) here() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.moving && w.p.Node() != nil
}

// change runs f, which alters the peer's content, unless the peer is down or leaving. A process that is gone
// writes no more, so leave cancels f and waits for it.
func (w *member) change(ctx context.Context, f func(context.Context, *node.Node)) {
	w.mu.Lock()
	n := w.p.Node()
	if w.moving || n == nil {
		w.mu.Unlock()
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	if w.changes == nil {
		w.changes = make(map[int]context.CancelFunc)
	}
	id := w.next
	w.next++
	w.changes[id] = cancel
	w.changed.Add(1)
	w.mu.Unlock()

	f(ctx, n)

	cancel()
	w.mu.Lock()
	delete(w.changes, id)
	w.mu.Unlock()
	w.changed.Done()
}

// changing returns a task that calls change.
func (w *member) changing(f func(context.Context, *node.Node)) func(context.Context) {
	return func(ctx context.Context) { w.change(ctx, f) }
}

// busy reports whether the peer is adding something.
func (w *member) busy() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.changes) > 0
}

// keep notes that the peer has acknowledged a file.
func (w *member) keep(f file) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !slices.ContainsFunc(w.kept, func(k file) bool { return k.root.Equals(f.root) }) {
		w.kept = append(w.kept, f)
	}
}

func (w *member) keeps() []file {
	w.mu.Lock()
	defer w.mu.Unlock()
	return append([]file(nil), w.kept...)
}

// leave takes a claimed peer offline.
func (w *member) leave(way leaving) error {
	w.mu.Lock()
	for _, cancel := range w.changes {
		cancel()
	}
	w.topic = nil
	w.mu.Unlock()
	w.changed.Wait()
	if way == inOrder {
		return w.p.Stop()
	}
	if way == diskLost {
		w.mu.Lock()
		w.kept = nil
		w.mu.Unlock()
	}
	return w.p.Crash(way == diskLost)
}

// up lists the members that are here.
func (m *mixed) up() []*member {
	return slices.DeleteFunc(slices.Clone(m.members), func(w *member) bool { return !w.here() })
}
