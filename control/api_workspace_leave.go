package control

import (
	"context"
	"net/url"
	"time"

	"github.com/p2pnode/p2pnode/crdt/replica"
)

// LeaveOptions are the terms of LeaveWorkspace.
type LeaveOptions struct {
	Force   bool          // gives up attachments and edits in the trash that only the node has, and a reader's request
	Timeout time.Duration // 0 means no limit
}

// Left is the outcome of LeaveWorkspace.
type Left struct {
	Asked bool           `json:"asked"` // the request to be removed is delivered; false only with Force
	Owned []WorkspaceDoc `json:"owned"` // by the member, so they need the recovery key after the removal
}

// LeaveWorkspace delivers the node's edits, asks for its person's removal, and forgets the workspace.
func (c *Client) LeaveWorkspace(ctx context.Context, workspace string, o LeaveOptions) (Left, error) {
	q := withTimeout(url.Values{"workspace": {workspace}}, o.Timeout)
	setFlag(q, "force", o.Force)
	return post[Left](ctx, c, "workspace/leave", q)
}

// TakeOverWorkspace makes the node an owner by the recovery key, and removes another owner as RevokeInWorkspace does. The
// daemon does not store the key.
func (c *Client) TakeOverWorkspace(ctx context.Context, workspace, owner, key string) (WorkspaceRemoval, error) {
	return postForm[WorkspaceRemoval](ctx, c, "workspace/take-over", url.Values{"workspace": {workspace}, "member": {owner}, "key": {key}})
}

func workspaceLeave(ctx context.Context, r *request, w *replica.Workspace) (any, error) {
	o := replica.LeaveOptions{Force: r.flag("force")}
	if r.err != nil {
		return nil, r.err
	}
	left, err := w.Leave(ctx, o)
	return Left{left.Asked, convert(left.Owned, workspaceDocOf)}, err
}

func workspaceTakeOver(ctx context.Context, r *request, w *replica.Workspace) (any, error) {
	owner, key := r.requireMember("member"), r.recoveryKey()
	if r.err != nil {
		return nil, r.err
	}
	removal, pending, err := w.TakeOver(ctx, owner, key)
	return WorkspaceRemoval{removalOf(removal), workspaceStatusOf(pending)}, err
}
