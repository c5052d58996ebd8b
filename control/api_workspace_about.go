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

// WorkspaceTitle is the title that all members of a workspace see.
type WorkspaceTitle struct {
	Title string `json:"title"`
}

// FormerMember is a person who was removed from a workspace, or has left it.
type FormerMember struct {
	Person  string   `json:"person"`
	Devices []string `json:"devices"`
	Name    string   `json:"name,omitempty"` // as an app has stored it
}

// Creation says who has created or deleted a document of a workspace.
type Creation struct {
	Device string    `json:"device"`
	Person string    `json:"person,omitempty"` // "" if the device's claim is in doubt
	Time   time.Time `json:"time,omitzero"`    // by that device's clock
}

// WorkspaceDelivery lists what only the node is known to have of a workspace.
type WorkspaceDelivery struct {
	Delivered   bool           `json:"delivered"`   // both lists are empty
	Undelivered []WorkspaceDoc `json:"undelivered"` // no member or keeper has just confirmed their edits
	Unsent      []WorkspaceDoc `json:"unsent"`      // none is known to have one of their attachments
}

// WorkspaceTitle returns the title of a workspace, which may be empty.
func (c *Client) WorkspaceTitle(ctx context.Context, workspace string) (WorkspaceTitle, error) {
	return get[WorkspaceTitle](ctx, c, "workspace/title", url.Values{"workspace": {workspace}})
}

// SetWorkspaceTitle sets the title of a workspace for all members.
func (c *Client) SetWorkspaceTitle(ctx context.Context, workspace, title string) error {
	return c.command(ctx, "workspace/title", url.Values{"workspace": {workspace}, "title": {title}})
}

// FormerMembers yields the persons who have lost their role in a workspace.
func (c *Client) FormerMembers(ctx context.Context, workspace string) iter.Seq2[FormerMember, error] {
	return items[FormerMember](ctx, c, "workspace/former", url.Values{"workspace": {workspace}})
}

// CreatorInWorkspace returns who has created a document of a workspace.
func (c *Client) CreatorInWorkspace(ctx context.Context, workspace, doc string) (Creation, error) {
	return get[Creation](ctx, c, "workspace/creator", url.Values{"workspace": {workspace}, "doc": {doc}})
}

// WorkspaceDelivery asks the connected members and keepers what they have of a workspace.
func (c *Client) WorkspaceDelivery(ctx context.Context, workspace string) (WorkspaceDelivery, error) {
	return get[WorkspaceDelivery](ctx, c, "workspace/delivery", url.Values{"workspace": {workspace}})
}

// WaitWorkspaceDelivered waits until other members or keepers have the edits and attachments of a workspace, as
// [replica.Workspace.WaitSent] does. A timeout of 0 means no limit.
func (c *Client) WaitWorkspaceDelivered(ctx context.Context, workspace string, timeout time.Duration) error {
	return c.command(ctx, "workspace/wait", withTimeout(url.Values{"workspace": {workspace}}, timeout))
}

func workspaceTitle(ctx context.Context, _ *request, w *replica.Workspace) (any, error) {
	title, err := w.Title(ctx)
	return WorkspaceTitle{title}, err
}

func workspaceSetTitle(ctx context.Context, r *request, w *replica.Workspace) (any, error) {
	if !r.query.Has("title") {
		r.fail("title", errors.New("give a title, which may be empty"))
		return nil, r.err
	}
	return nil, w.SetTitle(ctx, r.text("title"))
}

func workspaceFormer(ctx context.Context, r *request, w *replica.Workspace) (any, error) {
	list, err := w.FormerMembers(ctx)
	formerOf := func(m replica.FormerMember) FormerMember {
		return FormerMember{m.Person.String(), stringsOf(m.Devices), m.Name}
	}
	return nil, cmp.Or(sendAll(r.out, convert(list, formerOf)), err)
}

func workspaceCreator(ctx context.Context, r *request, w *replica.Workspace) (any, error) {
	c, err := w.Creator(ctx, r.text("doc"))
	if err != nil {
		return nil, err
	}
	creation := Creation{Device: c.Device.String(), Time: c.Time.UTC()}
	if c.Person != (commit.Person{}) {
		creation.Person = c.Person.String()
	}
	return creation, nil
}

func workspaceDelivery(ctx context.Context, _ *request, w *replica.Workspace) (any, error) {
	d, err := w.Delivery(ctx)
	return WorkspaceDelivery{len(d.Undelivered)+len(d.Unsent) == 0, convert(d.Undelivered, workspaceDocOf), convert(d.Unsent, workspaceDocOf)}, err
}

func workspaceWaitDelivered(ctx context.Context, _ *request, w *replica.Workspace) (any, error) {
	return nil, w.WaitSent(ctx)
}
