package crdt

import (
	"encoding/binary"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/exact"
)

// Counter edits a counter.
type Counter struct {
	tx *Tx
	at *path
}

// Counter returns the counter under key.
func (m Keys) Counter(key string) Counter { return Counter{m.tx, m.child(key, commit.Counter)} }

// GrowCounter returns the grow-only counter under key.
func (m Keys) GrowCounter(key string) Counter { return Counter{m.tx, m.child(key, commit.GrowCounter)} }

// Add adds n, which must not be negative for a grow-only counter. The sum is exact; if it
// overflows, readers see the nearest int64.
func (c Counter) Add(n int64) {
	if n < 0 && c.at.known().name.kind == commit.GrowCounter {
		c.tx.fail("add %d to grow-only counter %q: %w", n, c.at.name.key, commit.ErrMalformed)
	}
	c.tx.replace(c.at)
	c.tx.add(c.at, commit.Op{Code: commit.OpAdd, Delta: n})
}

// Value returns the sum of all additions, or the nearest int64.
func (c Counter) Value() int64 {
	var n exact.Sum
	if before, ok := c.tx.have(c.at).(*sum); ok {
		n = before.total()
	}
	for _, op := range c.tx.ops(c.at) {
		n.Add(op.Delta)
	}
	return n.Int64()
}

// sum is the content of a Counter or GrowCounter: the sum of its dots. The sum is exact, and only readers round it to
// the nearest int64, so the order of additions does not matter.
type sum struct{ dots []dot }

func (c *sum) do(s *step, op commit.Op) {
	if k := len(c.dots) - 1; k >= 0 && c.dots[k].commit == s.commit {
		var both exact.Sum
		both.Add(c.dots[k].delta)
		both.Add(op.Delta)
		if both.Fits() {
			c.dots[k].delta += op.Delta
			return
		}
	}
	c.dots = append(c.dots, dot{commit: s.commit, delta: op.Delta})
}

func (c *sum) clear(s *step) { c.dots = s.unseenDots(c.dots) }
func (c *sum) live() bool    { return len(c.dots) > 0 }
func (c *sum) spent() bool   { return !c.live() }

func (c *sum) view(*history) any { return c.total().Int64() }

func (c *sum) total() exact.Sum {
	var a exact.Sum
	for _, d := range c.dots {
		a.Add(d.delta)
	}
	return a
}

func (c *sum) dump(h *history, b []byte) []byte {
	return dumpDots(h, b, c.fold(h, h.floor()).dots)
}

// fold merges the dots up to a horizon into as few as can hold their sum: one, if it fits an int64.
func (c *sum) fold(_ *history, horizon int) *sum {
	old, rest := until(c.dots, horizon)
	if len(old) == 0 {
		return c
	}
	var dots []dot
	for _, n := range (&sum{dots: old}).total().Parts() {
		dots = append(dots, dot{commit: horizon, delta: n})
	}
	return &sum{dots: append(dots, rest...)}
}

func (c *sum) foldInto(to *object, h *history) {
	to.content.(*sum).dots = renumber(c.fold(h, h.graph.Len()-1).dots)
}

func (c *sum) addBlobs(*roots) {}

func (c *sum) encode(w *writer) {
	w.dots(c.dots, func(d dot) { w.b = binary.AppendVarint(w.b, d.delta) })
}

func (c *sum) decode(r *restorer, _ *object, _ int) {
	c.dots = r.dots(nil, func(d *dot) { d.delta = r.Signed() })
}

func (c *sum) fork(to *copying, names []name) {
	for _, n := range c.total().Parts() {
		to.add(names, commit.Op{Code: commit.OpAdd, Delta: n})
	}
}

func (c *sum) revert(_ *reverting, tx *Tx, p *path, v revision) {
	now := c.total()
	then := v.then.content.(*sum).total()
	is := v.now.live()
	if then.Compare(now) < 0 && p.name.kind == commit.GrowCounter {
		tx.clear(p)
		now = exact.Sum{}
		is = false
	}
	if now != then || !is {
		for _, n := range then.Minus(now).Parts() {
			tx.add(p, commit.Op{Code: commit.OpAdd, Delta: n})
		}
	}
}

func (c *sum) overhead() int { return 0 }

func (c *sum) liveAfter(_ *Tx, p *path) bool { return len(p.edits) > 0 || c.live() }

func (c *sum) keepOlder(f *rollback, v revision) { v.then.content.(*sum).dots = f.older(c.dots) }

func (c *sum) bringBack(l loss) { c.dots = append(c.dots, l.dots...) }

func (c *sum) wasLive(_ *rollback, v revision) bool { return v.then.live() }

func (c *sum) describe(h *history, d *Delta) { d.New = c.view(h) }

func (c *sum) track(h *history, live bool) tracker { return trackValue(h, c, live) }

func (c *sum) recall(f *rollback, v revision, live bool) (tracker, error) {
	return trackValue(f.doc.history, v.then.content, live), nil
}
