package state

import (
	"encoding/binary"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
)

// Counter is the content of a Counter or GrowCounter: the sum of its dots. The sum is exact, and only readers round it to
// the nearest int64, so the order of additions does not matter.
type Counter struct{ Dots []Dot }

func (c *Counter) do(s *Step, op commit.Op) {
	if k := len(c.Dots) - 1; k >= 0 && c.Dots[k].Commit == s.commit {
		var both Sum
		both.Add(c.Dots[k].Delta)
		both.Add(op.Delta)
		if both.Fits() {
			c.Dots[k].Delta += op.Delta
			return
		}
	}
	c.Dots = append(c.Dots, Dot{Commit: s.commit, Delta: op.Delta})
}

func (c *Counter) clear(s *Step) { c.Dots = s.unseenDots(c.Dots) }

func (c *Counter) Live() bool { return len(c.Dots) > 0 }

func (c *Counter) Spent() bool { return !c.Live() }

func (c *Counter) View(*history.History) any { return c.Total().Int64() }

// Total returns the exact value.
func (c *Counter) Total() Sum {
	var a Sum
	for _, d := range c.Dots {
		a.Add(d.Delta)
	}
	return a
}

func (c *Counter) dump(h *history.History, floor int, b []byte) []byte {
	return dumpDots(h, b, c.fold(h, floor).Dots)
}

// fold merges the dots up to a horizon into as few as can hold their sum: one, if it fits an int64.
func (c *Counter) fold(_ *history.History, horizon int) *Counter {
	old, rest := until(c.Dots, horizon)
	if len(old) == 0 {
		return c
	}
	var dots []Dot
	for _, n := range (&Counter{Dots: old}).Total().Parts() {
		dots = append(dots, Dot{Commit: horizon, Delta: n})
	}
	return &Counter{Dots: append(dots, rest...)}
}

func (c *Counter) foldInto(to *Object, h *history.History) {
	to.Content.(*Counter).Dots = renumber(c.fold(h, h.Graph.Len()-1).Dots)
}

func (c *Counter) addBlobs(*Roots) {}

func (c *Counter) encode(w *writer) {
	w.dots(c.Dots, func(d Dot) { w.Data = binary.AppendVarint(w.Data, d.Delta) })
}

func (c *Counter) decode(r *restorer, _ *Object, _ int) {
	c.Dots = r.dots(nil, func(d *Dot) { d.Delta = r.Signed() })
}

func (c *Counter) Recreate(*history.History) []commit.Op { return additions(c.Total()) }

// Revert adds the difference. A grow-only counter cannot subtract, so it starts again.
func (c *Counter) Revert(_ *history.History, v Revision) (ops []commit.Op) {
	now := c.Total()
	then := v.Then.Content.(*Counter).Total()
	if then.Compare(now) < 0 && v.Now.Name.Kind == commit.GrowCounter {
		return append([]commit.Op{{Code: commit.OpClear}}, additions(then)...)
	}
	if now == then && v.Now.Live() {
		return nil
	}
	return additions(then.Minus(now))
}

// additions returns at least one operation, even for zero.
func additions(amount Sum) (ops []commit.Op) {
	for _, n := range amount.Parts() {
		ops = append(ops, commit.Op{Code: commit.OpAdd, Delta: n})
	}
	return ops
}

func (c *Counter) LiveAfter(ops []commit.Op) bool { return len(ops) > 0 || c.Live() }

func (c *Counter) overhead() int { return 0 }

func (c *Counter) keepOlder(f *Rollback, v Revision) {
	v.Then.Content.(*Counter).Dots = f.older(c.Dots)
}

func (c *Counter) bringBack(l loss) { c.Dots = append(c.Dots, l.dots...) }

func (c *Counter) wasLive(_ *Rollback, v Revision) bool { return v.Then.Live() }

func (c *Counter) describe(h *history.History, d *Delta) { d.New = c.View(h) }

func (c *Counter) track(h *history.History, live bool) tracker { return trackValue(h, c, live) }

func (c *Counter) recall(f *Rollback, v Revision, live bool) (tracker, error) {
	return trackValue(f.state.history, v.Then.Content, live), nil
}
