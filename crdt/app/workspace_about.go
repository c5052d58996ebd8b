package app

import (
	"context"
	"fmt"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/node"
)

// Title returns the workspace's title, or "". Unlike its name, that is the same for all members. [Workspace.Watch] yields the
// workspace's own ID when it changes.
func (w *Workspace) Title(ctx context.Context) (string, error) { return w.space.Title(ctx) }

// SetTitle sets the title, which is one line of at most 255 bytes. It needs the role Write.
func (w *Workspace) SetTitle(ctx context.Context, title string) error {
	return w.space.SetTitle(ctx, title)
}

// FormerMembers returns those who were removed or have left, with their last names and no role. An [Author] may name one.
func (w *Workspace) FormerMembers(ctx context.Context) (members []Member, err error) {
	list, err := w.space.FormerMembers(ctx)
	for _, former := range list {
		m := Member{ID: former.Person.String(), Name: former.Name}
		for _, device := range former.Devices {
			m.Devices = append(m.Devices, device.String())
		}
		members = append(members, m)
	}
	return members, err
}

// Creator returns who has created a document, and when. It fetches the document if need be, and fails as [LoadIn] does.
func (w *Workspace) Creator(ctx context.Context, nameOrID string) (Author, error) {
	c, err := w.space.Creator(ctx, nameOrID)
	if err != nil {
		return Author{}, err
	}
	a := Author{Device: c.Device.String(), Time: c.Time}
	if c.Person != (commit.Person{}) {
		a.Member = c.Person.String()
	}
	return a, nil
}

// AddDevice gives a further device of a member, by its [App.Card], that member's role, but at most Manage. It needs the role
// Manage. The ticket is for [App.JoinWorkspace] on that device.
//
// A writer's linked devices join by themselves. AddDevice is for those of a reader, and of a member who was invited again.
// Any device can claim to be a member's, so get the card from that member.
func (w *Workspace) AddDevice(ctx context.Context, card string) (ticket string, err error) {
	c, err := commit.ParseCard(card)
	if err != nil {
		return "", fmt.Errorf("add a device to %s: %w", w.ID(), err)
	}
	ticket, err = w.index.share(ctx, node.DocShareOptions{Card: &c, SamePerson: true})
	return ticket, w.settleUnless(ctx, err)
}

// WaitDelivered waits until other members or keepers have the list and the edits of all documents on disk, without those
// in the trash. It also waits while the app is offline, and returns at once if the workspace has no other member. If ctx
// ends while a keeper refuses, the error names it, and also matches [ErrQuota], [ErrNotServed] or [ErrKeeperFailed].
func (w *Workspace) WaitDelivered(ctx context.Context) error { return w.space.WaitDelivered(ctx) }

// WaitSent is [Workspace.WaitDelivered] for the attachments too. It waits for a keeper to fetch them. Without a keeper the
// error is an [UnsentError], unless members have them already.
func (w *Workspace) WaitSent(ctx context.Context) error { return w.space.WaitSent(ctx) }

// WorkspaceStatus says how far a workspace is synced. Documents in the trash need no delivery.
type WorkspaceStatus struct {
	// Delivered means that other devices have just confirmed all edits, or that there is no other member or keeper.
	Delivered bool
	// Undelivered lists the documents that none has just confirmed, which is all while the others are off. [Peer.Behind]
	// remembers what those had. The workspace's own ID stands for its list and members.
	Undelivered []WorkspaceDoc
	// Unsent lists those with an attachment that no other device is known to have in full: see [Status].
	Unsent []WorkspaceDoc
	// Pending is [Workspace.Pending], which includes the documents that have yet to arrive.
	Pending []PendingDoc
	// Spared lists the purged or expired documents that stay on this device for its edits: see [DeletedDoc].
	Spared []WorkspaceDoc
	// Peers is [Workspace.Peers], which says why a delivery fails.
	Peers []Peer
}

// Status asks the connected members and keepers what they have, for a few seconds. Offline it returns at once, and
// Delivered is false unless the workspace has no other member.
func (w *Workspace) Status(ctx context.Context) (WorkspaceStatus, error) {
	d, err := w.space.Delivery(ctx)
	if err != nil {
		return WorkspaceStatus{}, err
	}
	pending, err := w.Pending(ctx)
	if err != nil {
		return WorkspaceStatus{}, err
	}
	trash, err := w.Trash(ctx)
	if err != nil {
		return WorkspaceStatus{}, err
	}

	status := WorkspaceStatus{Delivered: len(d.Undelivered) == 0, Undelivered: workspaceDocsOf(d.Undelivered), Unsent: workspaceDocsOf(d.Unsent), Pending: pending}
	if status.Peers, err = w.Peers(ctx); err != nil {
		return WorkspaceStatus{}, err
	}
	for _, deleted := range trash {
		if deleted.Spared {
			status.Spared = append(status.Spared, deleted.WorkspaceDoc)
		}
	}
	return status, nil
}
