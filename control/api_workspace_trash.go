package control

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"net/url"
	"time"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
)

// DeletedDoc is a document in a workspace's trash.
type DeletedDoc struct {
	WorkspaceDoc
	// Expires is the earliest time at which the node drops it. Days on which the node does not run can postpone that.
	Expires time.Time `json:"expires"`
	// Spared means that it is purged or expired, and stays on the node for edits that its deleter lacked, until it is purged there.
	Spared bool `json:"spared,omitempty"`
	// By says who has deleted it, and when. It is nil once the workspace's list is compacted.
	By *Creation `json:"by,omitempty"`
}

// DeleteInWorkspace moves a document into the trash of all members.
func (c *Client) DeleteInWorkspace(ctx context.Context, workspace, doc string) error {
	return c.command(ctx, "workspace/delete", url.Values{"workspace": {workspace}, "doc": {doc}})
}

// WorkspaceTrash yields the deleted documents that the node can restore.
func (c *Client) WorkspaceTrash(ctx context.Context, workspace string) iter.Seq2[DeletedDoc, error] {
	return items[DeletedDoc](ctx, c, "workspace/trash", url.Values{"workspace": {workspace}})
}

// RestoreInWorkspace brings a document back from the trash for all members.
func (c *Client) RestoreInWorkspace(ctx context.Context, workspace, doc string) (WorkspaceDoc, error) {
	return post[WorkspaceDoc](ctx, c, "workspace/restore", url.Values{"workspace": {workspace}, "doc": {doc}})
}

// PurgeInWorkspace destroys documents in the trash for all members and keepers. It needs the role manage.
func (c *Client) PurgeInWorkspace(ctx context.Context, workspace string, docs ...string) error {
	_, err := postForm[struct{}](ctx, c, "workspace/purge", url.Values{"workspace": {workspace}, "doc": docs})
	return err
}

func workspaceDelete(ctx context.Context, r *request, w *replica.Workspace) (any, error) {
	return nil, w.Delete(ctx, r.text("doc"))
}

func workspaceTrash(ctx context.Context, r *request, w *replica.Workspace) (any, error) {
	list, err := w.Trash(ctx)
	return nil, cmp.Or(sendAll(r.out, convert(list, deletedOf)), err)
}

func deletedOf(d replica.DeletedDoc) DeletedDoc {
	expires := time.Now().UTC().Truncate(time.Second).Add(d.Left.Truncate(time.Second))
	deleted := DeletedDoc{WorkspaceDoc: workspaceDocOf(d.WorkspaceDoc), Expires: expires, Spared: d.Spared}
	if d.By.Unknown != "" {
		return deleted
	}

	deleted.By = &Creation{Device: d.By.Author.String()}
	if d.By.Person != (commit.Person{}) {
		deleted.By.Person = d.By.Person.String()
	}
	if end := time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC); d.By.Wall <= uint64(end.UnixMilli()) { // JSON has no later time
		deleted.By.Time = time.UnixMilli(int64(d.By.Wall)).UTC()
	}
	return deleted
}

func workspaceRestore(ctx context.Context, r *request, w *replica.Workspace) (any, error) {
	d, err := w.Restore(ctx, r.text("doc"))
	return workspaceDocOf(d), err
}

func workspacePurge(ctx context.Context, r *request, w *replica.Workspace) (any, error) {
	docs := r.query["doc"]
	if len(docs) == 0 {
		r.fail("doc", errors.New("name a document in the trash"))
		return nil, r.err
	}
	return struct{}{}, w.Purge(ctx, docs...)
}
