package holders

import (
	"context"
	"fmt"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/node/internal/access"
)

// LinkError means that a public pin would publish a private block. It matches access.ErrPrivate, and block.ErrNotFound
// as on a node without that block. Its text is for the owner alone.
type LinkError struct {
	block  cid.Cid
	origin string
}

func (e *LinkError) Error() string {
	return fmt.Sprintf("it would publish %s, which belongs to %s, and no public source has sent those bytes; "+
		"to publish them on purpose: p2pnode pin add --with-private %s", e.block, e.origin, e.block)
}

func (e *LinkError) Unwrap() []error { return []error{access.ErrPrivate, block.ErrNotFound} }

// RefuseLink returns the LinkError for a hidden block.
func (h *Holders) RefuseLink(ctx context.Context, c cid.Cid) error {
	if t := h.ticketReaching(ctx, c, func(t *heldTicket) bool { return t.issued }); t != nil {
		return &LinkError{c, fmt.Sprintf("the private share %q (%s)", t.Name, t.Root)}
	}
	label := h.route(c).label
	if t := lookup(h, func(r keyring) *heldTicket { return r.byScope[label.Scope] }); t != nil {
		return &LinkError{c, fmt.Sprintf("the received private share %q (%s)", t.Name, t.Root)}
	}
	if label.Origin == access.Attachment {
		return &LinkError{c, "an attachment of a private document"}
	}
	return &LinkError{c, "a private pin, an earlier private share or restored content"}
}
