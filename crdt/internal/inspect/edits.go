package inspect

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
)

// LatestEdits returns the valid edits that no other follows, sorted. Before any edit that is the commit with which the
// history begins. Edits must be sealed.
func LatestEdits(doc Doc) (latest []commit.ID, _ error) {
	d := doc.inner()
	h := d.History
	void := d.Rules.Void(h.Graph.Heads())

	// Parents have lower numbers, so this walk meets each commit after all that follow it. It ends when every path has
	// passed an edit.
	open := make(map[int]bool)
	passed := make(map[int]bool)
	for _, n := range h.Graph.Heads() {
		open[n] = true
	}
	for n := h.Count() - 1; len(open) > 0; n-- {
		isBehindEdit := passed[n]
		if open[n] && !history.Has(void, n) {
			edits, err := Edits(doc, h.IDs[n])
			if err != nil {
				return nil, err
			}
			if edits || n == 0 {
				latest = append(latest, h.IDs[n])
				isBehindEdit = true
			}
		}

		delete(open, n)
		delete(passed, n)
		for _, parent := range h.Graph.Parents(nil, n) {
			if isBehindEdit {
				passed[parent] = true
				delete(open, parent)
			} else if !passed[parent] {
				open[parent] = true
			}
		}
	}
	slices.SortFunc(latest, commit.ID.Compare)
	return latest, nil
}

// IsBase reports whether a commit is the one that stands for a compacted history.
func IsBase(doc Doc, id commit.ID) bool {
	h := doc.inner().History
	return h.Compacted() && h.IDs[0] == id
}
