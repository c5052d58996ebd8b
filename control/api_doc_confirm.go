package control

import (
	"context"
	"net/url"

	"github.com/p2pnode/p2pnode/crdt/replica"
)

// Unconfirmed says why a private document takes no edits on this node.
type Unconfirmed struct {
	// Restored means that it stems from a backup. A sync with a keeper ends that, or one with each of the Awaited devices.
	Restored bool     `json:"restored,omitempty"`
	Awaited  []string `json:"awaited,omitempty"`
	// VoidRemovals lists the devices that this node, or a lost device, has removed in vain.
	VoidRemovals []string `json:"void_removals,omitempty"`
}

// Confirmation is the outcome of ConfirmDoc.
type Confirmation struct {
	ID    string       `json:"id"`
	Ended *Unconfirmed `json:"ended,omitempty"` // nil if the document needed none
}

// ConfirmDoc accepts the present members of a document or workspace, so that the node edits it again.
func (c *Client) ConfirmDoc(ctx context.Context, doc string) (Confirmation, error) {
	return post[Confirmation](ctx, c, "doc/confirm", url.Values{"doc": {doc}})
}

func (s *server) docConfirm(ctx context.Context, _ *request, d *replica.Doc) (any, error) {
	ended, err := d.Confirm(ctx)
	return Confirmation{d.ID().String(), unconfirmedOf(ended)}, err
}

func unconfirmedOf(u replica.Unconfirmed) *Unconfirmed {
	if !u.Restored && len(u.VoidRemovals) == 0 {
		return nil
	}
	return &Unconfirmed{u.Restored, stringsOf(u.Awaited), stringsOf(u.VoidRemovals)}
}
