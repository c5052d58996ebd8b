package crdt

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/base/diff"
)

// findCopy returns the position of a cursor whose element was deleted, and then restored as a copy by an undo. ok is
// false for any other cursor.
func (d *Doc) findCopy(o *object, version []int, c Cursor) (pos int, ok bool) {
	if len(d.history.undos) == 0 {
		return 0, false
	}
	first, ok := d.changedFrom(version)
	f := &rollback{doc: d, judge: d.history, version: version, first: first, from: d.source(nil)}
	if !ok || !f.copiedInto(o) {
		return 0, false
	}
	return o.content.(sequenceContent).findCopy(f, o, c)
}

// copiedInto reports whether an undo has inserted into a text or list since the version.
func (f *rollback) copiedInto(o *object) bool {
	h, names := f.doc.history, o.names()
	for n := h.graph.Len() - 1; n >= f.first; n-- {
		if len(h.undos[n]) == 0 {
			continue
		}
		for path, op := range f.edits(n) {
			if op.Code == commit.OpInsert && slices.Equal(path, names) {
				return true
			}
		}
	}
	return false
}

// findCopyIn compares the deleted passage around a cursor's element with the passage that has replaced it.
func findCopyIn[E rune | string](was *inserted[E], c Cursor) (pos int, ok bool) {
	words := func(elements []E) (list []string) {
		for _, e := range elements {
			list = append(list, string(e))
		}
		return list
	}
	hunks, _ := was.hunks() // without the deleted content, the cursor stays at its tombstone
	element := c.Pos
	if c.Left {
		element--
	}

	// Find the hunk that has deleted the element. shift converts the cursor's earlier position into a present one.
	shift := 0
	for _, k := range hunks {
		at := element + shift - k.pos
		if at < 0 {
			break
		}
		if at >= len(k.back) {
			shift += k.n - len(k.back)
			continue
		}

		// Within that hunk, follow the element through a diff to its copy. Without a copy, the cursor goes behind the
		// text that has taken its place.
		for _, h := range diff.List(words(k.back), words(was.read(was.object, k.pos, k.n))) {
			if h.End <= at {
				shift += h.ReplEnd - h.ReplStart - (h.End - h.Start)
			} else if h.Start <= at {
				return k.pos + h.ReplEnd, true
			}
		}
		return c.Pos + shift, true
	}
	return 0, false
}
