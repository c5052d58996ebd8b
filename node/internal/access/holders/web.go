package holders

import (
	"context"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

// withSecret returns a valid ticket, or nil.
func (h *Holders) withSecret(secret ticket.Secret) *heldTicket {
	if t := lookup(h, func(r keyring) *heldTicket { return r.withKey(secret.Key()) }); t != nil && t.ended() == nil {
		return t
	}
	return nil
}

// Own returns a valid ticket that this node has issued, without its network and issuer.
func (h *Holders) Own(secret ticket.Secret) (ticket.Ticket, bool) {
	if t := h.withSecret(secret); t != nil && t.issued {
		return t.Ticket, true
	}
	return ticket.Ticket{}, false
}

// IsPaused reports whether this node has issued a ticket that works again once it is resumed.
func (h *Holders) IsPaused(secret ticket.Secret) bool {
	t := lookup(h, func(r keyring) *heldTicket { return r.withKey(secret.Key()) })
	return t != nil && t.isPaused()
}

// Gives reports whether the DAG of a valid ticket that this node has issued contains a block.
func (h *Holders) Gives(ctx context.Context, secret ticket.Secret, c cid.Cid) bool {
	t := h.withSecret(secret)
	if t == nil || !t.issued {
		return false
	}
	if !t.dag.has(c) {
		h.walkDAG(ctx, t)
	}
	return t.dag.has(c)
}

// HasReceived reports whether a ticket was received and is still valid.
func (h *Holders) HasReceived(given ticket.Ticket) bool {
	t := h.withSecret(given.Secret)
	return t != nil && t.Root == given.Root && t.Peer.ID == given.Peer.ID
}

// CameFrom reports whether a block came by a ticket of an issuer.
func (h *Holders) CameFrom(issuer peer.ID, c cid.Cid) bool {
	label := h.o.Blocks.Status(c).Label
	t := lookup(h, func(r keyring) *heldTicket { return r.byScope[label.Scope] })
	return t != nil && t.Peer.ID == issuer
}

// Under makes the reader fetch root under the ticket with this secret, even if the node has a newer ticket
// for that root from another issuer.
func (r *Reader) Under(secret ticket.Secret, root cid.Cid) {
	if t := r.h.withSecret(secret); t != nil {
		r.link(root, routeOf(t))
	}
}
