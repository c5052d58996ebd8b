package repair

import (
	"cmp"
	"math"
	"slices"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
)

// An old version of an app may set a register while a new one converts it, and the counter or text then hides that
// edit. A carry changes the winning conversion's part, as if it had converted the register's final value.

// contentOf returns a register's value as the content of a counter or text. ok is false if that kind cannot hold it.
func contentOf(value string, kind commit.Kind) (content effect, ok bool) {
	switch v := commit.Value([]byte(value)).(type) {
	case int64:
		content.added.Add(v)
		return content, kind == commit.Counter
	case float64:
		content.added.Add(int64(v))
		return content, kind == commit.Counter && v == math.Trunc(v) && math.Abs(v) < math.MaxInt64
	case string:
		return effect{inserted: []string{v}}, kind == commit.Text
	case []byte:
		return effect{inserted: []string{string(v)}}, kind == commit.Text && utf8.Valid(v)
	}
	return content, false
}

// plainEdits returns the edits that have set the converted register without knowing of a conversion.
func (c *correction) plainEdits() []*changeset {
	at := beside(c.path, commit.Register)
	runs := append(c.rivals(), c.own)
	return c.all.changing(at, func(s *changeset) bool {
		return s.marker == "" && s.on(at).set && !slices.ContainsFunc(runs, func(m *changeset) bool { return c.saw(s.first(), m) })
	})
}

// finalEdit returns the plain edit that wins in a version, or nil.
func (c *correction) finalEdit(edits []*changeset, version []int) *changeset {
	return c.best(slices.DeleteFunc(slices.Clone(edits), func(s *changeset) bool {
		return !c.Graph.Contains(version, s.first()) || c.IsVoid(version, s.first())
	}))
}

// contentAfter returns the content that a conversion would have written after a plain edit, which may be nil.
func (c *correction) contentAfter(m, final *changeset) effect {
	if final != nil && !c.saw(m.first(), final) {
		if content, ok := contentOf(final.on(beside(c.path, commit.Register)).value, c.target.Kind); ok {
			return content
		}
	}
	return m.on(c.path)
}

// carry brings a conversion that stands up to date with the edits of its register.
func (c *correction) carry() {
	edits := c.plainEdits()
	if len(edits) == 0 {
		return
	}

	final := c.finalEdit(edits, c.Tips)
	wanted := c.contentAfter(c.own, final)
	switch c.target.Kind {
	case commit.Counter:
		if slices.ContainsFunc(c.target.Dots, c.isOwn) {
			c.settle(wanted.added, append(c.repairs(marker.Carry, c.own), c.own))
		}
	case commit.Text:
		if all, ok := c.replayCarries(c.own); ok && slices.ContainsFunc(c.target.Made, c.isOwn) {
			c.rewrite(c.comparedWith(final, all, c.Tips), wanted.text())
		}
	}
}

// baseOf returns the code points of a migration's copy of a text after its carries, without other edits.
func (c *correction) baseOf(m *changeset) []element {
	all, _ := c.replayCarries(m)
	return withoutDropped(all)
}

func withoutDropped(all []element) []element {
	return slices.DeleteFunc(slices.Clone(all), func(e element) bool { return e.droppedBy != nil })
}

// comparedWith returns the code points that a carry compares with the value of a plain edit. If that edit beats a
// concurrent one, it brings back the code points that the loser has dropped. Those that a user has deleted too stay in
// the comparison, so that the carry does not insert them as new.
func (c *correction) comparedWith(final *changeset, all []element, version []int) []element {
	isEdit := func(n int) bool { return c.MarkOf(n) == "" && c.Graph.Contains(version, n) }
	return slices.DeleteFunc(slices.Clone(all), func(e element) bool {
		if e.droppedBy == nil {
			return false
		}
		return final == nil || c.saw(final.first(), e.droppedBy) || !slices.ContainsFunc(e.Deleted, isEdit)
	})
}

// replayCarries returns the code points of a conversion's text after its carries, including those that the last carry
// has dropped. It repeats each carry's diff, since the text does not keep the order of new elements and deleted ones.
// ok is false if a carry has made other edits than that diff, as when two were concurrent.
func (c *correction) replayCarries(m *changeset) (all []element, ok bool) {
	all = c.elementsOf(m)
	edits := c.plainEdits()
	for _, carry := range c.repairs(marker.Carry, m) {
		// Reconstruct the two sides of the diff, as the carry's author saw them.
		var next []element
		version := carry.commits[:1]
		final := c.finalEdit(edits, version)
		old := c.comparedWith(final, all, version)
		added := c.elementsOf(carry)
		wanted := c.contentAfter(m, final).text()

		// Kept and dropped code points come from the old text, and inserted ones from the carry.
		for _, r := range RunsBetween(dataOf(old), wanted) {
			from := &added
			if r.Was {
				from = &old
			}
			n := min(r.N, len(*from))
			for _, e := range (*from)[:n] {
				e.droppedBy = nil
				if !r.Is {
					e.droppedBy = cmp.Or(final, carry)
				}
				next = append(next, e)
			}
			*from = (*from)[n:]
		}

		if len(added) > 0 || dataOf(withoutDropped(next)) != wanted {
			return all, false
		}
		all = next
	}
	return all, true
}

// rewrite edits some code points of the text so that they spell another string. Users' edits among them stay.
func (c *correction) rewrite(old []element, to string) {
	w := c.newSplicer()
	wanted := []rune(to)
	pos := 0
	if len(old) > 0 {
		pos = slices.MinFunc(old, func(a, b element) int { return a.start() - b.start() }).start()
	}

	for _, r := range RunsBetween(dataOf(old), to) {
		switch {
		case !r.Was:
			w.insert(pos, r.N, string(wanted[:r.N]))
		case r.Is:
			w.restore(old[:r.N])
		default:
			w.delete(old[:r.N])
		}

		// Advance in both strings. The next insertion goes behind the last old code point that was not deleted before.
		for i := 0; i < r.N && r.Was; i++ {
			if len(old[0].Deleted) == 0 {
				pos = old[0].end()
			}
			old = old[1:]
		}
		if r.Is {
			wanted = wanted[r.N:]
		}
	}
}
