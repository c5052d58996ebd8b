package repair

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
)

// A removal can void a migration on which valid edits build, among them the corrections that have withdrawn its rivals.
// Those edits would then be all that is left of a counter or text. A revival writes the migration's part again. It
// takes the content from a valid source, so it brings back nothing that only the removed member has written.

// buildsOnVoid reports whether a valid changeset has seen a void one in effect.
func (c *correction) buildsOnVoid(s, void *changeset) bool {
	return void.void && !s.void && c.saw(s.first(), void) && !c.IsVoid(s.commits[:1], void.first())
}

// isMissed reports whether valid edits of the object build on a void migration, and have not removed the object.
func (c *correction) isMissed(m *changeset) bool {
	builds := func(s *changeset) bool { return c.buildsOnVoid(s, m) }
	return m.void && len(c.all.changing(c.path, builds)) > 0 && !c.all.removes(c.path, builds)
}

// revive writes the migration's part of the object if that is missed, and takes back revivals that are not needed.
func (c *correction) revive() {
	e := c.own.on(c.path)
	kind := c.path[len(c.path)-1].Kind
	switch {
	case !c.own.isMigration():
	case kind == commit.Register:
		// A void conversion has moved the register into a map that still exists, so the old value is moved again.
		if e.set && c.own.void && !c.target.isThere() && c.Object(c.path[:len(c.path)-1]).isThere() {
			c.moveOrigin()
		}
	case c.target == nil || !e.adds():
	case kind == commit.Counter:
		c.settle(c.source().added, c.repairs(marker.Revival, c.own))
	case c.target.ordered():
		c.reviveSequence()
	}
}

// source returns the content that the migration's revival must have, which is zero if it needs none. That is the
// content of a withdrawn rival, or else the value of the converted register.
func (c *correction) source() effect {
	if !c.isMissed(c.own) || c.wasRemovedSince() {
		return effect{}
	}

	// Sort the other runs. A valid one that was not withdrawn makes a revival needless, and of several void ones that are
	// missed only the best is revived.
	var withdrawn []*changeset
	missed := []*changeset{c.own}
	for _, m := range c.all.changing(c.path, c.repeats) {
		switch {
		case c.saw(c.own.first(), m): // an earlier run is no rival
		case m.marker != "" && c.isMissed(m):
			missed = append(missed, m)
		case m.void:
		case c.withdrawn(m):
			withdrawn = append(withdrawn, m)
		default:
			return effect{} // it stands in for the void one
		}
	}
	if c.best(missed) != c.own {
		return effect{}
	}

	if rival := c.best(withdrawn); rival != nil {
		return rival.on(c.path)
	}
	if o := c.Object(beside(c.path, commit.Register)); c.own.isConversion() && o.hasValue() {
		if content, ok := contentOf(o.winner(), c.target.Kind); ok {
			return content
		}
	}
	return effect{}
}

// wasRemovedSince reports whether an edit has cleared the counter after the removal, so that nothing in it builds on
// the migration any more. A text keeps the tombstones of its revival instead.
func (c *correction) wasRemovedSince() bool {
	return c.target.Kind == commit.Counter && !slices.ContainsFunc(c.target.Dots, func(d Dot) bool {
		s := c.all.byCommit[d.Commit]
		return s != nil && c.buildsOnVoid(s, c.own)
	})
}

// reviveSequence leaves one revival of a text or list if it needs one, and otherwise none.
func (c *correction) reviveSequence() {
	source := c.source()
	standing := c.standingRevivals()
	if len(standing) == 0 && len(source.inserted) > 0 {
		c.reinsert(source)
	}
	if len(standing) == 0 {
		return
	}

	var kept *changeset
	if len(source.inserted) > 0 {
		kept = c.best(standing)
	}
	isSurplus := func(n int) bool { return c.all.byCommit[n] != kept && slices.Contains(standing, c.all.byCommit[n]) }
	for _, at := range slices.Backward(c.passages(isSurplus)) {
		c.delete(c.path, at.start, at.end-at.start)
	}
}

// standingRevivals returns the revivals that have inserted elements, and that no later one has taken back.
func (c *correction) standingRevivals() []*changeset {
	return slices.DeleteFunc(c.repairs(marker.Revival, c.own), func(r *changeset) bool {
		takesBack := func(n int) bool { return c.MarkOf(n) == r.marker }
		isTakenBack := func(s stretch) bool { return r.has(s.Inserted) && slices.ContainsFunc(s.Deleted, takesBack) }
		return !r.on(c.path).adds() || slices.ContainsFunc(c.outline(), isTakenBack)
	})
}

// reinsert inserts the source's content in the places of the void elements. A text that was written as one value is
// rewritten to the source's. Otherwise only the insertions that both runs have made return, since the rival has
// withdrawn just those.
func (c *correction) reinsert(source effect) {
	void := c.elementsOf(c.own)
	isOneValue := len(source.inserted) == 1 && len(c.own.on(c.path).inserted) == 1
	if c.target.Kind == commit.Text && (c.own.isConversion() || isOneValue) {
		c.rewrite(void, source.text())
		return
	}

	var shared []bool
	for _, data := range c.own.on(c.path).inserted {
		shared = append(shared, slices.Contains(source.inserted, data))
	}
	c.newSplicer().restore(slices.DeleteFunc(void, func(e element) bool { return !shared[e.insertion] }))
}
