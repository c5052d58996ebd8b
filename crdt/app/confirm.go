package app

import (
	"context"

	"github.com/p2pnode/p2pnode/crdt/replica"
)

// ErrUnconfirmed means that this device refuses edits, since a member whom its user takes for removed might read them. Show
// the members and [Doc.Unconfirmed], and let the user decide on [Doc.Confirm].
var ErrUnconfirmed = replica.ErrUnconfirmed

// Unconfirmed says why edits fail with [ErrUnconfirmed]. The zero value means that they do not.
type Unconfirmed struct {
	// Restored means that the document stems from a backup, which may lack a removal. A sync with a keeper ends that too, and
	// so does one with each of the Awaited devices.
	Restored bool     `json:",omitempty"`
	Awaited  []string `json:",omitempty"`
	// VoidRemovals lists the devices that this one has removed in vain, as when another manager has promoted them at the
	// same time, or that a lost device has. Their removal by a higher role ends that too.
	VoidRemovals []string `json:",omitempty"`
}

// Unconfirmed returns why the document, or its workspace, needs [Doc.Confirm].
func (d *Doc[T]) Unconfirmed(ctx context.Context) (Unconfirmed, error) {
	state, err := d.doc.Unconfirmed(ctx)
	u := Unconfirmed{Restored: state.Restored}
	for _, device := range state.Awaited {
		u.Awaited = append(u.Awaited, device.String())
	}
	for _, device := range state.VoidRemovals {
		u.VoidRemovals = append(u.VoidRemovals, device.String())
	}
	return u, err
}

// Confirm accepts the present members of the document, or of its workspace, so that this device edits again. It works offline.
func (d *Doc[T]) Confirm(ctx context.Context) error {
	_, err := d.doc.Confirm(ctx)
	return err
}

// Unconfirmed is like [Doc.Unconfirmed], for the list and all documents.
func (w *Workspace) Unconfirmed(ctx context.Context) (Unconfirmed, error) {
	return w.index.Unconfirmed(ctx)
}

// Confirm is like [Doc.Confirm], for the list and all documents.
func (w *Workspace) Confirm(ctx context.Context) error { return w.index.Confirm(ctx) }
