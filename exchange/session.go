package exchange

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/base/recycle"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
)

// Session fetches related blocks, such as one DAG's: peers that had some are asked for the
// rest. It implements [block.Getter] and [block.Prefetcher], and is safe for concurrent use.
type Session struct {
	adapterHandle

	x      *Exchange
	id     uint64
	done   chan struct{} // closed when the session has ended
	ended  func() error  // why it has ended
	last   string        // phase that it ended in; set before done is closed
	bytes  atomic.Int64
	blocks atomic.Int64

	avoids atomic.Bool // Avoid has been called

	root     atomic.Pointer[cid.Cid] // of the DAG that it fetches, if any
	unstored atomic.Pointer[error]   // why a block could not be stored

	// Guarded by Exchange.mu:
	prefetches bool              // it has waiters without a channel
	from       map[peer.ID]int64 // bytes received, by peer
	webFailure webFailure
	may        func(peer.ID) bool // see Restrict
	observer   func(peer.ID, cid.Cid, int)
}

var (
	_ block.Getter     = (*Session)(nil)
	_ block.Prefetcher = (*Session)(nil)
)

// adapterAPI has the calls of a session that only the node needs, which gets it from adapter.Of.
type adapterAPI struct{ s *Session }

// adapterHandle keeps the name of the embedded field unexported.
type adapterHandle = adapter.Handle[adapterAPI]

// waiter is a Get, or a Prefetch, for which ch is nil.
type waiter struct {
	s    *Session
	ch   chan result   // buffers one result
	loan *recycle.Loan // takes the bytes in place of the result; nil for most
	anew bool          // only a later arrival counts: see Refetch
}

// take returns the waiter's view of a block: the zero Block if it only waits for the arrival, or borrows the bytes.
func (w *waiter) take(b received) block.Block {
	if w.ch == nil {
		return block.Block{}
	}
	if w.loan != nil {
		w.loan.Give(b.RawData(), b.buffer)
		return block.Block{}
	}
	return b.handOut()
}

// whereabouts say how far a wanted block has come.
type whereabouts int

const (
	blockMissing whereabouts = iota
	blockUnsaved             // it has arrived, and is not stored yet
	blockSaved               // it was stored a moment ago
)

// wake ends the wait.
func (w *waiter) wake(r result) {
	if w.ch != nil {
		w.ch <- r
	}
}

type result struct {
	b        block.Block
	sender   peer.ID // empty for an HTTP provider
	unproven bool    // no one sender has shown to have the block: it has come in parts, or without the exchange
	err      error
}

// Session opens a session that lives until ctx ends.
func (x *Exchange) Session(ctx context.Context) *Session {
	s := &Session{x: x, id: x.nextID.Add(1), done: make(chan struct{}), ended: ctx.Err, from: make(map[peer.ID]int64)}
	s.adapterHandle = adapter.NewHandle(adapterAPI{s})
	x.mu.Lock()
	x.sessions[s.id] = s
	x.mu.Unlock()
	context.AfterFunc(ctx, s.close)
	return s
}

func (s *Session) close() {
	s.last = s.Progress().Phase
	close(s.done)
	x := s.x
	x.mu.Lock()
	delete(x.sessions, s.id)
	if s.prefetches {
		for c, list := range x.waiting {
			x.setWaiting(c, slices.DeleteFunc(list, func(w *waiter) bool { return w.s == s && w.ch == nil }))
		}
	}
	x.mu.Unlock()
	x.post(context.Background(), fetch.Close{Session: s.id})
}

// Get fetches a block from peers; the caller checks the store first. If no peer supplies it,
// the error is a *[NotFoundError].
func (s *Session) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	return s.get(ctx, c, nil)
}

// GetOnLoan is Get, but may give the bytes to loan, unless that is nil, and then returns the zero block.
func (a adapterAPI) GetOnLoan(ctx context.Context, c cid.Cid, loan *recycle.Loan) (block.Block, error) {
	return a.s.get(ctx, c, loan)
}

func (s *Session) get(ctx context.Context, c cid.Cid, loan *recycle.Loan) (block.Block, error) {
	if b, ok := block.Inline(c); ok {
		return b, nil
	}
	if err := block.Check(c); err != nil {
		return block.Block{}, fmt.Errorf("fetch: %w", err)
	}

	// Register the waiter before the want is posted, so that no delivery is missed. The block may also have arrived
	// since the caller checked the store: it then awaits its Put, or has just been stored.
	x := s.x
	w := &waiter{s: s, ch: make(chan result, 1), loan: loan}
	b, where, err := x.await(c, w)
	if err != nil || where == blockUnsaved {
		return b, err
	}
	if where == blockSaved {
		if b, err := x.o.Store.Get(ctx, c); err == nil {
			x.abandon(c, w)
			return b, nil
		}
	}

	r := s.request(ctx, c, w)
	return r.b, r.err
}

// Refetch is like Get, but returns only bytes that arrive from the network after the call, which proves that their
// sender has the block. They may answer the request of another session. sender is empty for an HTTP provider.
func (s *Session) Refetch(ctx context.Context, c cid.Cid) (_ block.Block, sender peer.ID, _ error) {
	if err := block.Check(c); err != nil {
		return block.Block{}, "", fmt.Errorf("fetch: %w", err)
	}
	for {
		w := &waiter{s: s, ch: make(chan result, 1), anew: true}
		if _, _, err := s.x.await(c, w); err != nil {
			return block.Block{}, "", err
		}
		if r := s.request(ctx, c, w); !r.unproven {
			return r.b, r.sender, r.err
		}
	}
}

// request posts the want of a registered waiter, and waits for its result.
func (s *Session) request(ctx context.Context, c cid.Cid, w *waiter) result {
	x := s.x
	err := x.post(ctx, ofSession{s.id, fetch.Want{Session: s.id, Cids: []cid.Cid{c}, Awaited: true}})
	if err != nil {
		x.abandon(c, w)
		return result{err: fmt.Errorf("fetch %s: %w", c, err)}
	}
	select {
	case r := <-w.ch:
		return r
	case <-ctx.Done():
		err = ctx.Err()
	case <-s.done:
		err = s.ended()
	case <-x.stopped:
		err = ErrStopped
	}

	// The wait has ended without an answer. The want is dropped unless the session has another waiter for the block.
	if errors.Is(err, context.DeadlineExceeded) {
		err = &TimeoutError{Cid: c, Step: s.phase(), web: s.webError()}
	} else {
		err = fmt.Errorf("fetch %s: %w", c, err)
	}
	if x.abandon(c, w) {
		s.tell(fetch.Drop{Session: s.id, Cids: []cid.Cid{c}})
	}
	return result{err: err}
}

// phase returns the session's current phase, or its last one if it has ended.
func (s *Session) phase() string {
	phase := s.Progress().Phase
	if phase == "idle" && notify.Closed(s.done) {
		return s.last
	}
	return phase
}

// Prefetch starts fetching and storing blocks that Get will need soon.
func (s *Session) Prefetch(ctx context.Context, cids ...cid.Cid) {
	x := s.x
	var want []cid.Cid
	for _, c := range cids {
		if block.Check(c) != nil {
			continue
		}
		if _, inline := block.Inline(c); inline {
			continue
		}
		if _, err := x.o.Store.Size(ctx, c); err == nil {
			continue
		}
		_, where, err := x.await(c, &waiter{s: s})
		if err == nil && where == blockMissing {
			want = append(want, c)
		}
	}
	if len(want) > 0 {
		x.post(ctx, ofSession{s.id, fetch.Want{Session: s.id, Cids: want}})
	}
}

// await registers w as a waiter for c, unless the block has arrived and is not stored yet.
func (x *Exchange) await(c cid.Cid, w *waiter) (block.Block, whereabouts, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if b, ok := x.pending[c]; ok && !w.anew && b.isFor(w.s) {
		return w.take(b), blockUnsaved, nil
	}
	if w.ch == nil && x.sessions[w.s.id] == nil { // nothing would end the wait
		return block.Block{}, blockMissing, w.s.ended()
	}
	if len(x.waiting) >= waitersMax {
		return block.Block{}, blockMissing, fmt.Errorf("fetch %s: the limit of %d concurrent wants is reached", c, waitersMax)
	}
	x.waiting[c] = append(x.waiting[c], w)
	w.s.prefetches = w.s.prefetches || w.ch == nil
	if x.saved.has[c] {
		return block.Block{}, blockSaved, nil
	}
	return block.Block{}, blockMissing, nil
}

// abandon removes the waiter w. It reports whether that was its session's last waiter for c.
func (x *Exchange) abandon(c cid.Cid, w *waiter) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.setWaiting(c, slices.DeleteFunc(x.waiting[c], func(o *waiter) bool { return o == w }))
	return !slices.ContainsFunc(x.waiting[c], func(o *waiter) bool { return o.s == w.s })
}

func (x *Exchange) setWaiting(c cid.Cid, list []*waiter) {
	if len(list) == 0 {
		delete(x.waiting, c)
	} else {
		x.waiting[c] = list
	}
}

// tell posts an event of the session.
func (s *Session) tell(e fetch.Event) { s.x.post(context.Background(), ofSession{s.id, e}) }

// stillHolds returns what is still true of a session's event when the loop takes it. A block may have arrived since it
// was wanted, or be awaited again since it was dropped.
func (x *Exchange) stillHolds(in ofSession) (_ fetch.Event, ok bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	isAwaited := func(c cid.Cid) bool {
		return slices.ContainsFunc(x.waiting[c], func(w *waiter) bool { return w.s.id == in.id })
	}

	switch e := in.event.(type) {
	case fetch.Want:
		e.Cids = slices.DeleteFunc(e.Cids, func(c cid.Cid) bool { return !isAwaited(c) })
		in.event = e
	case fetch.Drop:
		e.Cids = slices.DeleteFunc(e.Cids, isAwaited)
		in.event = e
	}
	return in.event, x.sessions[in.id] != nil
}

// hasWaiter reports whether a session waits for c.
func (x *Exchange) hasWaiter(c cid.Cid) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return len(x.waiting[c]) > 0
}

// takeWaiting removes and returns the waiters for c.
func (x *Exchange) takeWaiting(c cid.Cid) []*waiter {
	x.mu.Lock()
	defer x.mu.Unlock()
	list := x.waiting[c]
	delete(x.waiting, c)
	return list
}

// SearchBy makes the session search only for providers of root, whichever block is missing, so
// the Finder learns no other CID.
func (s *Session) SearchBy(root cid.Cid) { s.tell(fetch.SearchBy{Session: s.id, Root: root}) }

// deliver hands a block to its waiters and queues it for the store. It also counts the block for the given sessions,
// which fetch it whether or not they wait. It returns the bytes that stay reserved in unsaved until the Put ends.
func (x *Exchange) deliver(b received, from peer.ID, sessions []uint64) int64 {
	x.mu.Lock()
	var list, others []*waiter
	for _, w := range x.waiting[b.Cid()] {
		if b.isFor(w.s) {
			list = append(list, w)
		} else {
			others = append(others, w) // its want has yet to reach the scheduler
		}
	}
	x.setWaiting(b.Cid(), others)

	// A block that already awaits its Put is not queued again.
	_, twice := x.pending[b.Cid()]
	if !twice {
		b.buffer.Retain()
		x.pending[b.Cid()] = b
		x.queue = append(x.queue, b.Block)
	}

	// Count the block for the fetching sessions, and then for the other sessions that wait for it.
	for _, id := range sessions {
		if s := x.sessions[id]; s != nil {
			s.count(b, from)
		}
	}
	var last *Session
	for _, w := range list {
		if w.s != last && !slices.Contains(sessions, w.s.id) {
			w.s.count(b, from)
			last = w.s
		}
	}
	x.mu.Unlock()

	for _, w := range list {
		w.wake(result{b: w.take(b), sender: from, unproven: b.mixed})
	}
	if twice {
		return 0
	}
	notify.Send(x.saves)
	return int64(b.Size())
}

// count notes that a block was received. Exchange.mu is held.
func (s *Session) count(b received, from peer.ID) {
	if s.observer != nil {
		s.observer(from, b.Cid(), b.Size())
	}
	s.blocks.Add(1)
	s.bytes.Add(int64(b.Size()))
	if from == "" { // an HTTP provider
		return
	}
	if _, known := s.from[from]; known || len(s.from) < sourcesMax {
		s.from[from] += int64(b.Size())
	}
}

// fail wakes a block's waiters with an error.
func (x *Exchange) fail(a fetch.Fail) {
	x.log.Debug("want abandoned", "cid", a.Cid, "phase", a.Reason.Phase)
	end := slices.DeleteFunc(x.takeWaiting(a.Cid), func(w *waiter) bool { return w.ch == nil })
	if len(end) == 0 {
		return
	}
	err := x.notFound(a)
	for _, w := range end {
		own := *err
		own.web = w.s.webError()
		w.wake(result{err: &own})
	}
}

// notFound returns the error for a want that was given up, with local details about the reason.
func (x *Exchange) notFound(a fetch.Fail) *NotFoundError {
	own, _ := x.host.Network().InterfaceListenAddresses() // only the error's text needs them
	err := &NotFoundError{Cid: a.Cid, Reason: a.Reason, Alone: len(x.host.Network().Peers()) == 0, Own: own}
	if search := x.findErr.Load(); err.Alone && search != nil {
		err.Search = *search
	}
	return err
}

// Observe makes the session call f for every block it receives from now on.
// f must not block or call the exchange.
func (s *Session) Observe(f func(from peer.ID, c cid.Cid, size int)) {
	s.x.mu.Lock()
	defer s.x.mu.Unlock()
	s.observer = f
}
