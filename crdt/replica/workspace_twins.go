package replica

import (
	"context"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/spaces"
)

// Twin is a document that has the name of another, or has changed since it was merged into that. It has an ID, and its
// Page is the [WorkspaceDoc] that the name opens.
type Twin = spaces.Twin

// Twins returns the documents that await [Workspace.Merge], sorted by their pages. It reads every merged twin and its page.
func (w *Workspace) Twins(ctx context.Context) ([]Twin, error) {
	return w.inner.Twins(ctx)
}

// MergedTwins returns, for each page that has any, the twins that were merged into it. A link to one stands for the page.
func (w *Workspace) MergedTwins(ctx context.Context) (map[commit.ID][]commit.ID, error) {
	return w.inner.MergedTwins(ctx)
}

// Conflict is a value that both a page and its twin have changed. The page has kept its own register, or has both versions
// of a text or list. Twin is the ID of the twin, and Path is as for [Doc.Get].
type Conflict = spaces.Conflict

// Merged is the outcome of [Workspace.Merge].
type Merged struct {
	Page      WorkspaceDoc
	Conflicts []Conflict // of this call
}

// Merge gives a page the content of all its twins, which then leave [Workspace.Docs]. It takes their name, or the ID of any
// of them. A merged twin still opens by its ID and takes edits, which the next call brings over.
//
// It needs the write role unless nothing is due, and no network if the documents are here. After an error, repeat it.
func (w *Workspace) Merge(ctx context.Context, nameOrID string) (Merged, error) {
	page, conflicts, err := w.inner.Merge(ctx, nameOrID)
	return Merged{page, conflicts}, err
}
