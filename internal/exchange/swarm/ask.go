package swarm

import (
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/source"
)

// ask is a leaf that a peer is to send.
type ask struct {
	source.Ask
	leaf      int
	successor *link         // to be asked once this peer has confirmed the cancel
	pulls     bool          // it is a Pull; Since is then the time of the latest slice
	slices    int           // that have come for it
	gap       time.Duration // the recent time between them
	revived   bool          // it had lapsed, and was not sent again
}

// ask asks the peer for a leaf, or expects it again if the peer still owes it.
func (m *Machine) ask(l *link, i int) {
	r, f := l.r, l.d.fetch
	if r.asked == 0 {
		r.src.Window.Begin(m.now)
		r.src.Expect(m.now)
		if !l.lapsed[i] {
			r.crawl = crawl{}
		}
	}
	a := &ask{Ask: source.Ask{Size: f.leafSize, Since: m.now}, leaf: i}
	a.pulls = m.mayPull(l, i)
	if a.pulls {
		m.openTail(l.d, i)
		m.watchPulls(f)
	}
	f.busy.add(i)
	m.turns++
	l.d.turn = m.turns
	l.asks, l.byLeaf[i] = append(l.asks, a), a
	r.asked++
	r.src.Pending += a.Size
	if l.lapsed[i] {
		a.revived = true
		delete(l.lapsed, i)
	} else {
		l.asking = append(l.asking, i)
	}
	m.outboxes.Touch(&r.outbox.Outbox)
	m.watch(r)
}

// cancel withdraws a request. The peer answers with a Miss or with the leaf.
func (m *Machine) cancel(l *link, a *ask) {
	if a.IsCancelled() {
		return
	}
	a.BecomeCancelling(m.now, &l.r.src)
	l.cancels++
	if k := slices.Index(l.asking, a.leaf); k >= 0 { // not sent yet
		l.asking = slices.Delete(l.asking, k, k+1)
		m.takeBack(l, a)
		return
	}
	m.send(l.r, frame.Cancel{Channel: l.mine.number, Ranges: []frame.Range{{First: a.leaf, Count: 1}}})
	m.watch(l.r)
}

func (m *Machine) cancelAll(l *link) {
	for _, a := range slices.Clone(l.asks) {
		m.cancel(l, a)
	}
}

// cancelWaiting cancels the requests to a peer that have not begun to arrive.
func (m *Machine) cancelWaiting(l *link) {
	for k, a := range slices.Clone(l.asks) {
		if k > 0 || l.r.src.Partial == 0 {
			m.cancel(l, a)
		}
	}
}

// answered ends an ask.
func (m *Machine) answered(l *link, a *ask) {
	if k := slices.Index(l.asks, a); k >= 0 {
		copy(l.asks[1:], l.asks[:k]) // answers come nearly in order, so the front is the shorter part
		l.asks = l.asks[1:]
		delete(l.byLeaf, a.leaf)
		if a.IsCancelled() {
			l.cancels--
		}
		l.r.asked--
		l.r.src.Pending -= a.Size
		m.touchLinks(l.r)
	}
	a.clearSuccessor()
}

// clearSuccessor releases the peer that was waiting to take the request over.
func (a *ask) clearSuccessor() {
	if a.successor != nil {
		a.successor.steals--
		a.successor = nil
	}
}

// takeBack ends an ask without its leaf, which goes to the successor or becomes free.
func (m *Machine) takeBack(l *link, a *ask) {
	d, successor := l.d, a.successor
	if a.pulls && !l.isParked(a) {
		l.r.record.wasted += m.now.Sub(a.Since)
	}
	m.answered(l, a)
	if d.fetch == nil || !d.fetch.need.has(a.leaf) || d.askedOf(a.leaf) > 0 {
		return
	}
	d.fetch.busy.remove(a.leaf)
	isOwed := slices.ContainsFunc(d.links, func(o *link) bool { return o.lapsed[a.leaf] })
	if d.tailLen(a.leaf) == 0 && !isOwed {
		m.closeTail(d, a.leaf)
	}
	if successor != nil && successor.hasRoom() && m.offers(successor, a.leaf) {
		m.ask(successor, a.leaf)
	}
	m.touch(d)
}

// askedOf returns how many peers are asked for a leaf.
func (d *dag) askedOf(i int) int {
	return count(d.links, func(l *link) bool { return l.askFor(i) != nil })
}

// takeBackAll ends all requests to the peer, whose answers will not come.
func (m *Machine) takeBackAll(l *link) {
	clear(l.lapsed)
	l.unproven = nil
	l.asking = l.asking[:0]
	for _, a := range slices.Clone(l.asks) {
		m.takeBack(l, a)
	}
}

// askFor returns the ask for a leaf, or nil.
func (l *link) askFor(i int) *ask { return l.byLeaf[i] }
