package unixfs

import (
	"context"
	"errors"
	"io"
	"sync"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// The ordered parallel walk.
//
// The walk keeps a list of the items ahead of its consumer, in depth-first order. An item is a block that is in flight
// or has arrived, or a marker, which stands for children that have not been requested yet. When a node arrives, a
// marker for its children is inserted right after it, wherever in the list that is. Blocks of many files and
// directories are therefore in flight at once, and still come out in order.
//
//	consumer ← [file 1] [leaf] [leaf] (3 more leaves) [file 2] (97 more entries)
//	           ready    ready  flight  marker          flight   marker
//
// The next request is always for the first child of the first marker: the block nearest to the consumer. Markers wait
// in a heap ordered by position.
//
// Backpressure: blocks in flight (by estimate) and arrived (by size), including the nodes that markers keep in memory,
// stay within windowBlocks and windowBytes. The exception is the block that the consumer waits for, which is always
// requested, or the walk would deadlock. A block that is larger than its parent claimed, and does not fit, is dropped
// and requested again in its turn, so a false size costs time but no memory.

// heldExtraMax is how far the nodes on the path to the consumer may exceed the
// window, in bytes. Honest paths hold a few hundred KiB.
const heldExtraMax = 64 << 20

// walkOptions configure a walk.
type walkOptions struct {
	windowBlocks int
	windowBytes  int64
	linksMax     uint64
	grow         func(place, block.Block) (grown, error)
	lend         Lender           // optional
	borrow       Borrower         // optional
	discard      bool             // drop the blocks, and yield only errors
	eager        bool             // wake the consumer for every block
	admit        func(place) bool // optional; reports whether to visit a block, and is called in order
}

// load returns the content of the block at p, and the block's size.
func (o walkOptions) load(ctx context.Context, getter block.Getter, p place) (g grown, size int, err error) {
	if o.lend != nil {
		if g, size, ok := o.lend.borrow(ctx, p); ok {
			return g, size, nil
		}
	}
	if o.borrow != nil {
		if g, size, ok, err := o.borrow.leaf(ctx, p); ok || err != nil {
			return g, size, err
		}
	}

	b, err := getBlock(ctx, getter, p)
	if err != nil {
		return grown{}, 0, err
	}
	g, err = o.grow(p, b)
	return g, b.Size(), err
}

// walk is the state of one walk.
type walk struct {
	load  func(place) (g grown, size int, err error)
	hurry func(place) // tells the getter that the consumer waits for this block
	o     walkOptions
	done  <-chan struct{}
	cause func() error
	wake  chan struct{} // signals that poll may have a new result
	wg    sync.WaitGroup

	mu      sync.Mutex // guards the following fields
	f       frontier
	window  int64     // bytes; starts as o.windowBytes
	blocks  int       // in flight or arrived
	bytes   int64     // of these, and of the nodes that markers keep
	held    int64     // of those nodes alone
	current int64     // of the item that the consumer has
	links   uint64    // visited
	failed  *position // discard only: the first failure, after which no block is requested
	totals  Totals
}

// newWalk starts a walk at root. It ends when ctx does; the owner then calls
// w.wg.Wait.
func newWalk(ctx context.Context, g block.Getter, root place, o walkOptions) *walk {
	w := &walk{
		load:   func(p place) (grown, int, error) { return o.load(ctx, g, p) },
		hurry:  func(place) {},
		o:      o,
		done:   ctx.Done(),
		cause:  func() error { return notEOF(context.Cause(ctx)) },
		wake:   make(chan struct{}, 1),
		window: o.windowBytes,
	}
	if p, ok := g.(block.Prefetcher); ok {
		w.hurry = func(of place) { p.Prefetch(ctx, of.cid) }
	}

	// The walk begins as a marker whose only child is the root.
	w.f.init()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.f.insert(&item{
		state: marker, kind: root.kind, rest: 1, pos: position{up: &position{}, depth: 1},
		next: func() (place, error) { return root, nil },
	}, nil)
	w.fill()
	return w
}

// next returns the next item in order, or io.EOF. The previous item stops counting against the window, so the consumer
// must be done with it.
func (w *walk) next() (*item, error) {
	for {
		if it, err := w.poll(); it != nil || err != nil {
			return it, err
		}
		if err := w.await(); err != nil {
			return nil, err
		}
	}
}

// await blocks until poll may have a new result. The getter sees the Gets in flight in no order, so await first tells
// it which block the consumer needs.
func (w *walk) await() error {
	if p, waits := w.waitsFor(); waits {
		w.hurry(p)
	}
	select {
	case <-w.wake:
		return nil
	case <-w.done:
		return w.ended()
	}
}

// waitsFor returns the consumer's next block if it is in flight, but only once for each block.
func (w *walk) waitsFor() (place, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	it := w.f.first()
	if it == nil || it.state != inFlight || it.hurried || it.place.known {
		return place{}, false
	}
	it.hurried = true
	return it.place, true
}

// ended returns the error of a walk whose context has ended. It prefers the error of the nearest interrupted Get, which
// tells how far the search got, to the context's bare cause.
func (w *walk) ended() error {
	w.wg.Wait() // Gets end with the context
	w.mu.Lock()
	defer w.mu.Unlock()
	cause := w.cause()
	for it := w.f.first(); it != nil && it != &w.f.ring; it = it.right {
		if it.err != nil && errors.Is(it.err, cause) {
			return it.err
		}
	}
	return cause
}

// poll is next without blocking. It returns nil, nil while the next block is in flight.
func (w *walk) poll() (*item, error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	// The consumer is done with its previous item, which frees room in the window.
	w.bytes -= w.current
	w.current = 0
	w.fill()

	it := w.f.first()
	switch {
	case it == nil:
		return nil, io.EOF
	case it.state != ready:
		return nil, nil
	}
	w.f.remove(it)
	w.blocks--
	w.current = it.bytes
	return it, nil
}

// front returns the kind of the next item. ok is false at the end of the walk.
func (w *walk) front() (k kind, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if it := w.f.first(); it != nil {
		return it.kind, true
	}
	return 0, false
}

// skip drops the next items for as long as they are of kind k.
func (w *walk) skip(k kind) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for it := w.f.first(); it != nil && it.kind == k; it = w.f.first() {
		w.f.remove(it)
		switch it.state {
		case marker:
			w.bytes -= it.bytes
			w.held -= it.bytes
		case ready:
			w.bytes -= it.bytes
			w.blocks--
		case inFlight: // settle frees its share of the window
			it.state = gone
		}
	}
	w.fill()
}

// setWindow changes the window, in bytes.
func (w *walk) setWindow(bytes int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.window = bytes
}

// fill requests blocks, nearest first, while the window has room; the caller holds mu.
func (w *walk) fill() {
	for len(w.f.markers) > 0 {
		m := w.f.markers[0]
		if notify.Closed(w.done) {
			return
		}
		if w.failed != nil && w.failed.before(&m.pos) {
			return
		}

		p := m.peek()
		bytes := p.estimate()
		if w.full(m, bytes) && !w.awaited(m) {
			return
		}

		// An error becomes an item, so that the consumer gets it in order. A block that is requested again (p.bytes >
		// 0) has passed admit already, and would now be refused as a repeat.
		w.links++
		if w.links > w.o.linksMax {
			m.err = &LimitError{What: "links", Max: w.o.linksMax}
		}
		if m.err != nil || p.bytes > 0 || w.o.admit == nil || w.o.admit(*p) {
			w.ask(m, bytes)
		}
		w.advance(m)
	}
}

// full reports whether the window has no room for the next child of m; the caller holds mu. While nodes in flight may
// still add nearer children, half of the window is reserved for those. Otherwise distant blocks, which leave the window
// last, would soon fill it.
func (w *walk) full(m *item, bytes int64) bool {
	blocksMax, bytesMax := w.o.windowBlocks, w.window
	if !w.o.discard && !w.f.settled(m) {
		blocksMax, bytesMax = blocksMax/2, bytesMax/2
	}
	return w.blocks >= blocksMax || w.bytes+bytes > bytesMax
}

// awaited reports whether the consumer cannot continue without this item; the caller holds mu.
func (w *walk) awaited(it *item) bool { return w.current == 0 && w.f.first() == it }

// ask turns the next child of marker m into an item; the caller holds mu.
func (w *walk) ask(m *item, bytes int64) {
	it := &item{pos: m.pos, kind: m.place.kind, place: m.place, bytes: bytes, err: m.err}
	w.f.insert(it, m.left)
	w.blocks++
	w.bytes += bytes
	if it.err != nil || it.place.known {
		w.settle(it, 0, grown{link: it.place.link}, it.err)
		return
	}
	w.wg.Add(1)
	go w.run(it)
}

// advance moves marker m to its next child; the caller holds mu.
func (w *walk) advance(m *item) {
	m.rest--
	m.pos.index++
	m.peeked = false
	if m.rest == 0 {
		w.f.remove(m)
		w.bytes -= m.bytes
		w.held -= m.bytes
	}
}

// run loads and expands one block. It wakes the consumer if that can continue, or wants to hear of every block.
func (w *walk) run(it *item) {
	defer w.wg.Done()
	g, size, err := w.load(it.place)
	w.mu.Lock()
	w.settle(it, size, g, err)
	w.fill()
	first := w.f.first()
	news := first == nil || first.state == ready || w.o.eager
	w.mu.Unlock()
	if news {
		notify.Send(w.wake)
	}
}

// settle records the result of loading an item, and replaces its estimated size in the window by the real one; the
// caller holds mu.
func (w *walk) settle(it *item, size int, g grown, err error) {
	estimate := it.bytes
	w.bytes -= estimate
	it.bytes = 0
	w.f.landed(it)
	if it.state == gone { // skipped while in flight
		w.blocks--
		return
	}

	// The block stays in memory for its data, until the consumer has read it, and for its links, until all children are
	// requested.
	var data, node int64
	if len(g.data) > 0 && !w.o.discard {
		data = int64(size)
	}
	if g.links > 0 {
		node = int64(size)
	}

	// A block that exceeds both its estimate and the window is dropped and fetched again later, unless the consumer
	// waits for it. Through that exception the nodes on one path could pile up, so they have a limit of their own.
	overflows := err == nil && w.bytes+data+node > w.window && data+node > estimate
	if overflows && !w.awaited(it) {
		w.requestAgain(it, data+node)
		return
	}
	if err == nil && w.held+node > w.window+heldExtraMax {
		err = &LimitError{What: "bytes of nodes in one path", Max: uint64(w.window + heldExtraMax)}
	}

	it.state, it.err = ready, err
	if err != nil {
		w.fail(it)
		return
	}

	it.bytes = data
	w.bytes += data
	it.grown = g
	if g.links > 0 {
		w.addMarker(it, node)
	}

	if w.o.discard {
		w.totals.Blocks++
		w.totals.Bytes += int64(size)
		w.f.remove(it)
		w.blocks--
	}
}

// addMarker inserts a marker for an item's children right after the item; the caller holds mu.
func (w *walk) addMarker(it *item, bytes int64) {
	at := it.pos
	w.f.insert(&item{
		state: marker, kind: it.grown.kind, bytes: bytes,
		pos:  position{up: &at, depth: at.depth + 1},
		next: it.grown.next, rest: it.grown.links,
	}, it)
	it.grown.next = nil
	w.bytes += bytes
	w.held += bytes
}

// requestAgain replaces an item by a marker for the same block, now with its real size; the caller holds mu.
func (w *walk) requestAgain(it *item, bytes int64) {
	p := it.place
	p.bytes = bytes
	m := &item{
		state: marker, kind: it.kind, pos: it.pos, rest: 1,
		next: func() (place, error) { return p, nil },
	}
	w.f.insert(m, it)
	w.f.remove(it)
	w.blocks--
}

// fail remembers the first failure in order; the caller holds mu.
func (w *walk) fail(it *item) {
	if w.o.discard && (w.failed == nil || it.pos.before(w.failed)) {
		at := it.pos
		w.failed = &at
	}
}
