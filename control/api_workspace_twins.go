package control

import (
	"cmp"
	"context"
	"iter"
	"net/url"

	"github.com/p2pnode/p2pnode/crdt/replica"
)

// Twin is a document that has the name of another, its page, or has changed since it was merged into that.
type Twin struct {
	ID   string       `json:"id"`
	Page WorkspaceDoc `json:"page"`
}

// Merged is the outcome of a merge of twins.
type Merged struct {
	Page      WorkspaceDoc    `json:"page"`
	Conflicts []MergeConflict `json:"conflicts,omitempty"`
}

// MergeConflict is a value that both a page and its twin have changed.
type MergeConflict struct {
	Twin string   `json:"twin"`
	Path []string `json:"path"`
}

// WorkspaceTwins yields the documents that await a merge.
func (c *Client) WorkspaceTwins(ctx context.Context, workspace string) iter.Seq2[Twin, error] {
	return items[Twin](ctx, c, "workspace/twins", url.Values{"workspace": {workspace}})
}

// MergeInWorkspace gives a page the content of all its twins.
func (c *Client) MergeInWorkspace(ctx context.Context, workspace, doc string) (Merged, error) {
	return post[Merged](ctx, c, "workspace/merge", url.Values{"workspace": {workspace}, "doc": {doc}})
}

func workspaceTwins(ctx context.Context, r *request, w *replica.Workspace) (any, error) {
	list, err := w.Twins(ctx)
	twinOf := func(t replica.Twin) Twin { return Twin{t.ID.String(), workspaceDocOf(t.Page)} }
	return nil, cmp.Or(sendAll(r.out, convert(list, twinOf)), err)
}

func workspaceMerge(ctx context.Context, r *request, w *replica.Workspace) (any, error) {
	merged, err := w.Merge(ctx, r.text("doc"))
	conflictOf := func(c replica.Conflict) MergeConflict { return MergeConflict{c.Twin.String(), c.Path} }
	return Merged{workspaceDocOf(merged.Page), convert(merged.Conflicts, conflictOf)}, err
}
