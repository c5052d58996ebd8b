package cursor

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
	"github.com/p2pnode/p2pnode/internal/base/diff"
)

// findCopy returns the position of a cursor whose element was deleted, and then restored as a copy by an undo. ok is
// false for any other cursor.
func (f *Finder) findCopy(o *state.Object, version []int, c Cursor) (pos int, ok bool) {
	if len(f.doc.History.Undos) == 0 {
		return 0, false
	}
	first, ok := f.doc.ChangedFrom(version)
	if !ok || !f.copiedInto(o, first) {
		return 0, false
	}

	back := f.doc.Rollback(version, first)
	if o.Name.Kind == commit.Text {
		return findCopyIn(state.TextElements(back, o), c)
	}
	return findCopyIn(state.ListElements(back, o), c)
}

// copiedInto reports whether an undo has inserted into a text or list from commit first on.
func (f *Finder) copiedInto(o *state.Object, first int) bool {
	h, names := f.doc.History, o.Names()
	for n := h.Graph.Len() - 1; n >= first; n-- {
		if len(h.Undos[n]) == 0 {
			continue
		}
		for path, op := range f.doc.Reader().Edits(n) {
			if op.Code == commit.OpInsert && slices.Equal(path, names) {
				return true
			}
		}
	}
	return false
}

// findCopyIn compares the deleted passage around a cursor's element with the passage that has replaced it.
func findCopyIn[E rune | string](was *state.Elements[E], c Cursor) (pos int, ok bool) {
	words := func(elements []E) (list []string) {
		for _, e := range elements {
			list = append(list, string(e))
		}
		return list
	}
	hunks, _ := was.Hunks() // without the deleted content, the cursor stays at its tombstone
	element := c.Pos
	if c.Left {
		element--
	}

	// Find the hunk that has deleted the element. shift converts the cursor's earlier position into a present one.
	shift := 0
	for _, k := range hunks {
		at := element + shift - k.Pos
		if at < 0 {
			break
		}
		if at >= len(k.Back) {
			shift += k.N - len(k.Back)
			continue
		}

		// Within that hunk, follow the element through a diff to its copy. Without a copy, the cursor goes behind the
		// text that has taken its place.
		for _, h := range diff.List(words(k.Back), words(was.Read(was.Object, k.Pos, k.N))) {
			if h.End <= at {
				shift += h.ReplEnd - h.ReplStart - (h.End - h.Start)
			} else if h.Start <= at {
				return k.Pos + h.ReplEnd, true
			}
		}
		return c.Pos + shift, true
	}
	return 0, false
}
