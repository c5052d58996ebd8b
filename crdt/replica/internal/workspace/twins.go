package workspace

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// SetMerged enters in an index that a twin was merged into a page.
func SetMerged(tx *crdt.Tx, twin, page commit.ID) {
	tx.Map(keyDocs).Map(twin.String()).Set(keyMerged, page.String())
}

// enterMerge takes only a page with a lesser ID, so that no entries form a cycle.
func (l *Listing) enterMerge(twin commit.ID, entry any) {
	text, _ := mapOf(entry)[keyMerged].(string)
	if page, ok := parseID(text); ok && page.Compare(twin) < 0 {
		l.pages[twin] = page
		l.twins[page] = append(l.twins[page], twin)
	}
}

func (l *Listing) removeMerge(twin commit.ID) {
	page := l.pages[twin]
	delete(l.pages, twin)
	l.twins[page] = slices.DeleteFunc(l.twins[page], func(other commit.ID) bool { return other == twin })
	if len(l.twins[page]) == 0 {
		delete(l.twins, page)
	}
}

// MergedInto returns the document into which a twin was merged, or the zero ID.
func (l *Listing) MergedInto(twin commit.ID) commit.ID {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.pages[twin]
}

// MergedTwins returns the documents that were merged into a page.
func (l *Listing) MergedTwins(page commit.ID) []commit.ID {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.twins[page])
}
