package app

import (
	"context"
	"iter"

	"github.com/p2pnode/p2pnode/crdt/replica"
)

// Members is like [Doc.Members].
func (w *Workspace) Members(ctx context.Context) ([]Member, error) { return w.index.Members(ctx) }

// WatchMembers is like [Doc.WatchMembers].
func (w *Workspace) WatchMembers(ctx context.Context) iter.Seq2[Membership, error] {
	return w.index.WatchMembers(ctx)
}

// SetName is like [Doc.SetName]. The name shows in all documents that have no other for that member.
func (w *Workspace) SetName(ctx context.Context, member, name string) error {
	return w.index.SetName(ctx, member, name)
}

// Invite is like [Doc.Invite]. The ticket is for [App.JoinWorkspace], and gives the role in all present and future
// documents.
func (w *Workspace) Invite(ctx context.Context, role Role) (ticket string, err error) {
	return w.index.Invite(ctx, role)
}

// InviteCard is like [Doc.InviteCard], for all present and future documents.
func (w *Workspace) InviteCard(ctx context.Context, card string, role Role) (ticket string, err error) {
	ticket, err = w.index.InviteCard(ctx, card, role)
	return ticket, w.settleUnless(ctx, err)
}

// SetRole is like [Doc.SetRole]. A member who becomes a reader keeps the documents that they own until
// [Workspace.Settle] has had the recovery key.
func (w *Workspace) SetRole(ctx context.Context, member string, role Role) error {
	return w.settleUnless(ctx, w.index.SetRole(ctx, member, role))
}

// AddKeeper is like [Doc.AddKeeper], for all present and future documents. They reach the keeper in the background: see
// [Workspace.WaitKept].
func (w *Workspace) AddKeeper(ctx context.Context, addr string) error {
	return w.settleUnless(ctx, w.index.AddKeeper(ctx, addr))
}

// settleUnless passes a change of the index on to the documents, unless it has failed with err.
func (w *Workspace) settleUnless(ctx context.Context, err error) error {
	if err == nil {
		_, err = w.Settle(ctx, SettleOptions{})
	}
	return err
}

// Need is what a document lacks to have the members of its workspace. It is a word.
type Need = replica.Need

// The needs.
const (
	NeedFetch   = replica.NeedFetch   // the document is not on this device in full; after a recovery, Settle fetches it with the key
	NeedIndex   = replica.NeedIndex   // this device lacks a change of members that the document has
	NeedManager = replica.NeedManager // a manager must come online
	NeedOwner   = replica.NeedOwner   // an owner must come online
	NeedKey     = replica.NeedKey     // an owner must call Settle with the recovery key
	NeedCopy    = replica.NeedCopy    // a demotion or removal has voided its entry: copy its content, and forget it
)

// PendingDoc is a document that a change of members has not reached.
type PendingDoc struct {
	WorkspaceDoc
	Need Need
}

func pendingOf(list []replica.PendingDoc, err error) (docs []PendingDoc, _ error) {
	for _, d := range list {
		docs = append(docs, PendingDoc{workspaceDocOf(d.WorkspaceDoc), d.Need})
	}
	return docs, err
}

// Pending returns the documents that a change of members has not reached on this device. A removal is complete when
// there are none. Until then, their edits fail with [ErrHeld].
func (w *Workspace) Pending(ctx context.Context) ([]PendingDoc, error) {
	return pendingOf(w.space.Pending(ctx))
}

// VoidRemovals returns the devices that this one has removed or demoted in vain, as when another manager has promoted
// the member at the same time. They read on until a higher role removes them.
func (w *Workspace) VoidRemovals(ctx context.Context) ([]string, error) {
	devices, err := w.space.VoidRemovals(ctx)
	return deviceKeys(devices), err
}

// RemoveOptions are the terms of [Workspace.Remove].
type RemoveOptions struct {
	Device bool   // the ID is that of one device, and the member's other devices stay
	Key    string // as in SettleOptions
	// Cut is as in [RevokeOptions]: a version of one document, or several joined by dots. In all other documents it discards
	// the late work.
	Cut string
}

// Removal is the outcome of [Workspace.Remove].
type Removal struct {
	Revoked
	Pending []PendingDoc // none if the removal is complete on this device
}

// Remove is [Doc.Revoke] for all documents. Without the recovery key, those that the member owns stay pending: see
// [Workspace.OwnNewDocs].
func (w *Workspace) Remove(ctx context.Context, member string, o RemoveOptions) (Removal, error) {
	who, err := parseMember(member)
	if err != nil {
		return Removal{}, err
	}
	key, err := parseOptionalKey(o.Key)
	if err != nil {
		return Removal{}, err
	}
	cut, err := parseCut(o.Cut)
	if err != nil {
		return Removal{}, err
	}
	removal, left, err := w.space.Remove(ctx, who, replica.WorkspaceRemoveOptions{Device: o.Device, Key: key, Cut: cut})
	pending, err := pendingOf(left, err)
	return Removal{revokedOf(removal), pending}, err
}

// SettleOptions configure [Workspace.Settle].
type SettleOptions struct {
	// Key is the workspace's recovery key, or "". It takes documents from their removed creators, on an owner's device.
	Key string
	// Force gives up on commits that will never arrive: see [replica.SettleOptions].
	Force bool
}

// Settle passes all changes of members on to the documents now, and returns [Workspace.Pending]. All that needs no
// recovery key also happens by itself.
func (w *Workspace) Settle(ctx context.Context, o SettleOptions) ([]PendingDoc, error) {
	key, err := parseOptionalKey(o.Key)
	if err != nil {
		return nil, err
	}
	return pendingOf(w.space.Settle(ctx, replica.SettleOptions{Key: key, Force: o.Force}))
}
