package control

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"net/url"
	"time"

	"github.com/p2pnode/p2pnode/crdt/replica"
)

// A workspace's name or ID is that of its index, a private document. So the routes of documents issue and redeem its
// tickets, list its members, change their roles, add its keepers and recover it. They take "WORKSPACE/NAME" for one of
// its documents.

// WorkspaceDoc names a document of a workspace.
type WorkspaceDoc struct {
	ID   string `json:"id"`
	Name string `json:"name,omitempty"` // the same for all members
}

// PendingDoc is a document that a change of its workspace's members has not reached.
type PendingDoc struct {
	WorkspaceDoc
	Need string `json:"need"` // fetch, index, manager, owner, recovery-key or copy
}

// WorkspaceStatus says whether all documents have the members of their workspace, on this node.
type WorkspaceStatus struct {
	// Complete means that no document is pending, no removal is void, and the members are confirmed.
	Complete bool         `json:"complete"`
	Pending  []PendingDoc `json:"pending"`
	// LostWork is as in Doc, for all documents. A removal leaves it out.
	LostWork *LostWork `json:"lost_work,omitempty"`
	// LateWork is as in Doc, for all documents. A removal leaves it out.
	LateWork []LateWork `json:"late_work,omitempty"`
	// VoidRemovals lists the members that this node has removed or demoted in vain. A removal leaves it out.
	VoidRemovals []Member `json:"void_removals,omitempty"`
	// Unconfirmed is as in Doc, for all documents. A removal leaves it out.
	Unconfirmed *Unconfirmed `json:"unconfirmed,omitempty"`
	// Peers lists the other devices, keepers first. A removal and SettleWorkspace leave it out.
	Peers []SyncPeer `json:"peers,omitempty"`
}

// WorkspaceRemoval is the outcome of RevokeInWorkspace.
type WorkspaceRemoval struct {
	Removal
	WorkspaceStatus
}

// CreateWorkspace creates a workspace, and returns its index. The arguments are those of CreatePrivateDoc. ShareDoc,
// InviteCard, OpenDoc, DocMembers, SetRole, AddKeeper, RecoverDoc and ReapplyDoc take a workspace in place of a
// document.
func (c *Client) CreateWorkspace(ctx context.Context, name, recoveryCard string) (PrivateDoc, error) {
	return c.postPrivate(ctx, "workspace/create", url.Values{"name": {name}}, recoveryCard)
}

// Workspaces yields the indexes of the node's workspaces.
func (c *Client) Workspaces(ctx context.Context) iter.Seq2[Doc, error] {
	return items[Doc](ctx, c, "workspace/ls", nil)
}

// WorkspaceDocs yields the documents of a workspace. Other methods take one by its ID, or as "WORKSPACE/NAME".
func (c *Client) WorkspaceDocs(ctx context.Context, workspace string) iter.Seq2[WorkspaceDoc, error] {
	return items[WorkspaceDoc](ctx, c, "workspace/docs", url.Values{"workspace": {workspace}})
}

// AddToWorkspace creates a document in a workspace. The name may be empty.
func (c *Client) AddToWorkspace(ctx context.Context, workspace, name string) (WorkspaceDoc, error) {
	return post[WorkspaceDoc](ctx, c, "workspace/add", url.Values{"workspace": {workspace}, "name": {name}})
}

// RenameInWorkspace gives a document of a workspace another name, for all members.
func (c *Client) RenameInWorkspace(ctx context.Context, workspace, doc, name string) error {
	return c.command(ctx, "workspace/rename", url.Values{"workspace": {workspace}, "doc": {doc}, "name": {name}})
}

// UnlistInWorkspace gives up a document that is listed but lost.
func (c *Client) UnlistInWorkspace(ctx context.Context, workspace, doc string) error {
	return c.command(ctx, "workspace/unlist", url.Values{"workspace": {workspace}, "doc": {doc}})
}

// WatchWorkspace yields each document that arrives or changes. The workspace's own ID stands for its list and members,
// and comes first.
func (c *Client) WatchWorkspace(ctx context.Context, workspace string) iter.Seq2[WorkspaceDoc, error] {
	return items[WorkspaceDoc](ctx, c, "workspace/watch", url.Values{"workspace": {workspace}})
}

// RevokeInWorkspace removes a person, or one device, from all documents of a workspace. Without the recovery key, which
// may be "", those that the member owns stay pending, and no owner can be removed.
// The daemon does not store the key.
func (c *Client) RevokeInWorkspace(ctx context.Context, workspace, member, key string, device bool) (WorkspaceRemoval, error) {
	return c.RevokeInWorkspaceWith(ctx, workspace, member, key, RevokeOptions{Device: device})
}

// RevokeInWorkspaceWith is RevokeInWorkspace with all options. For the cut, see replica.WorkspaceRemoveOptions.
func (c *Client) RevokeInWorkspaceWith(ctx context.Context, workspace, member, key string, o RevokeOptions) (WorkspaceRemoval, error) {
	form := url.Values{"workspace": {workspace}, "member": {member}, "key": {key}, "cut": o.Cut}
	setFlag(form, "device", o.Device)
	return postForm[WorkspaceRemoval](ctx, c, "workspace/revoke", form)
}

// WorkspaceStatus lists the documents that a change of members has not reached, and says how sync goes with each device.
func (c *Client) WorkspaceStatus(ctx context.Context, workspace string) (WorkspaceStatus, error) {
	return get[WorkspaceStatus](ctx, c, "workspace/status", url.Values{"workspace": {workspace}})
}

// SettleWorkspace passes all changes of members on to the documents now. For key, which may be "", and force, see
// replica.SettleOptions.
func (c *Client) SettleWorkspace(ctx context.Context, workspace, key string, force bool) (WorkspaceStatus, error) {
	form := url.Values{"workspace": {workspace}, "key": {key}}
	setFlag(form, "force", force)
	return postForm[WorkspaceStatus](ctx, c, "workspace/settle", form)
}

// WaitWorkspaceKept waits until a keeper has all that the node has of a workspace. A timeout of 0 means no limit.
func (c *Client) WaitWorkspaceKept(ctx context.Context, workspace string, timeout time.Duration) error {
	return c.command(ctx, "workspace/keeper/wait", withTimeout(url.Values{"workspace": {workspace}}, timeout))
}

// ForgetWorkspace removes a workspace and its documents from the node. It refuses as ForgetDoc does.
func (c *Client) ForgetWorkspace(ctx context.Context, workspace string) error {
	return c.command(ctx, "workspace/forget", url.Values{"workspace": {workspace}})
}

// ForceForgetWorkspace is ForgetWorkspace, but gives up the edits and attachments that no other device has.
func (c *Client) ForceForgetWorkspace(ctx context.Context, workspace string) error {
	return c.command(ctx, "workspace/forget", url.Values{"workspace": {workspace}, "force": {"true"}})
}

// onWorkspace passes f the request's workspace.
func (s *server) onWorkspace(f handlerOf[*replica.Workspace]) handler {
	return checked(s.onReplica(func(ctx context.Context, r *request, docs *replica.Replica) (any, error) {
		w, err := docs.Workspace(ctx, r.text("workspace"))
		if errors.Is(err, replica.ErrUnknown) {
			return nil, &Error{Code: CodeNotFound, Message: err.Error(), Hint: "to list the workspaces: p2pnode workspace ls", cause: err}
		}
		if err != nil {
			return nil, err
		}
		return f(ctx, r, w)
	}))
}

func (s *server) workspaceCreate(ctx context.Context, r *request) (any, error) {
	return s.newPrivate(ctx, r, func(docs *replica.Replica, o replica.PrivateOptions) (*replica.Doc, error) {
		w, err := docs.CreateWorkspace(ctx, r.text("name"), o)
		if err != nil {
			return nil, err
		}
		return w.Index(), nil
	})
}

func workspaceList(ctx context.Context, r *request, docs *replica.Replica) (any, error) {
	list, err := docs.Workspaces(ctx)
	for _, w := range list {
		x, err := summaryOf(ctx, w.Index())
		if err == nil {
			err = r.out.item(x)
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, err
}

func workspaceDocOf(d replica.WorkspaceDoc) WorkspaceDoc { return WorkspaceDoc{d.ID.String(), d.Name} }

func workspaceDocs(ctx context.Context, r *request, w *replica.Workspace) (any, error) {
	list, err := w.Docs(ctx)
	return nil, cmp.Or(sendAll(r.out, convert(list, workspaceDocOf)), err)
}

func workspaceAdd(ctx context.Context, r *request, w *replica.Workspace) (any, error) {
	d, err := w.Create(ctx, r.text("name"))
	if err != nil {
		return nil, err
	}
	return WorkspaceDoc{d.ID().String(), r.text("name")}, nil
}

func workspaceRename(ctx context.Context, r *request, w *replica.Workspace) (any, error) {
	return nil, w.Rename(ctx, r.text("doc"), r.text("name"))
}

func workspaceUnlist(ctx context.Context, r *request, w *replica.Workspace) (any, error) {
	return nil, w.Unlist(ctx, r.text("doc"))
}

func workspaceWatch(ctx context.Context, r *request, w *replica.Workspace) (any, error) {
	for d, err := range w.Watch(ctx) {
		if err == nil {
			err = r.out.item(workspaceDocOf(d))
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, ctx.Err()
}

func workspaceStatusOf(pending []replica.PendingDoc) WorkspaceStatus {
	return WorkspaceStatus{Complete: len(pending) == 0, Pending: convert(pending, func(d replica.PendingDoc) PendingDoc {
		return PendingDoc{workspaceDocOf(d.WorkspaceDoc), string(d.Need)}
	})}
}

func workspaceRevoke(ctx context.Context, r *request, w *replica.Workspace) (any, error) {
	who, terms := r.requireMember("member"), r.removeOptions()
	o := replica.WorkspaceRemoveOptions{Device: terms.Device, Key: r.optionalKey(), Cut: terms.Cut}
	if r.err != nil {
		return nil, r.err
	}
	removal, pending, err := w.Remove(ctx, who, o)
	return WorkspaceRemoval{removalOf(removal), workspaceStatusOf(pending)}, err
}

func workspaceStatus(ctx context.Context, _ *request, w *replica.Workspace) (any, error) {
	pending, err := w.Pending(ctx)
	if err != nil {
		return nil, err
	}
	status, err := fullStatusOf(ctx, w, pending)
	if err != nil {
		return nil, err
	}
	peers, err := w.Peers(ctx)
	status.Peers = convert(peers, syncPeerOf)
	return status, err
}

func fullStatusOf(ctx context.Context, w *replica.Workspace, pending []replica.PendingDoc) (WorkspaceStatus, error) {
	status := workspaceStatusOf(pending)
	void, err := w.VoidRemovals(ctx)
	if err != nil {
		return status, err
	}
	status.VoidRemovals = convert(void, memberOf)
	unconfirmed, err := w.Index().Unconfirmed(ctx)
	if err != nil {
		return status, err
	}
	status.Unconfirmed = unconfirmedOf(unconfirmed)
	status.Complete = status.Complete && len(void) == 0 && status.Unconfirmed == nil

	late, err := w.LateWork(ctx)
	if err != nil {
		return status, err
	}
	status.LateWork = convert(late, lateWorkOf)

	lost, err := w.Index().LostWork(ctx)
	if !lost.Empty() {
		status.LostWork = new(lostWorkOf(lost))
	}
	return status, err
}

func workspaceSettle(ctx context.Context, r *request, w *replica.Workspace) (any, error) {
	o := replica.SettleOptions{Key: r.optionalKey(), Force: r.flag("force")}
	if r.err != nil {
		return nil, r.err
	}
	pending, err := w.Settle(ctx, o)
	if err != nil {
		return nil, err
	}
	return fullStatusOf(ctx, w, pending)
}

func workspaceWaitKept(ctx context.Context, _ *request, w *replica.Workspace) (any, error) {
	return nil, w.WaitKept(ctx)
}

func workspaceForget(ctx context.Context, r *request, w *replica.Workspace) (any, error) {
	forget := w.ForgetIfSent
	if r.flag("force") {
		forget = w.Forget
	}
	if r.err != nil {
		return nil, r.err
	}
	return nil, forget(ctx)
}
