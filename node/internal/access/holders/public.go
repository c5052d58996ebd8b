package holders

import (
	"context"
	"slices"

	"github.com/ipfs/go-cid"
)

// Hides reports whether a block is kept from strangers: it is private without a public copy, or the missing root of a ticket.
func (h *Holders) Hides(ctx context.Context, c cid.Cid) bool {
	if h.o.Labels.Hidden(ctx, c) {
		return true
	}
	if !h.route(c).private {
		return false
	}
	_, err := h.o.Store.Size(ctx, c)
	return err != nil
}

// Secrets returns a test for the stored blocks whose CIDs no stranger may learn: the private ones, and those of
// legacy tickets, for which the CID is all that a reader needs. Later legacy tickets are not covered.
func (h *Holders) Secrets(ctx context.Context) func(cid.Cid) bool {
	legacy := lookup(h, func(r keyring) (list []*heldTicket) {
		for _, t := range r.byScope {
			if !t.Proof && r.withRoot(t.Root) != nil {
				list = append(list, t)
			}
		}
		return list
	})
	for _, t := range legacy {
		h.walkDAG(ctx, t)
	}
	return func(c cid.Cid) bool {
		return h.o.Labels.Hidden(ctx, c) || slices.ContainsFunc(legacy, func(t *heldTicket) bool { return t.dag.has(c) })
	}
}

// Anyone who knows the CID of a private node can link to it from a public DAG. That makes only this CID public: the
// node's own links are known to the holders of its ticket alone.

// Secret reports whether the CID of a block is kept from peers without a ticket. It does no I/O.
func (h *Holders) Secret(c cid.Cid) bool { return h.route(c).private }

// routeBelow returns the route that the links of a node inherit: the one by which it was reached, unless that is public
// and the node belongs to a valid ticket. After the ticket has ended, only a public fetch can get the rest.
func (r *Reader) routeBelow(ctx context.Context, node cid.Cid) route {
	way, own := r.route(node), r.h.route(node)
	if way.private || !own.private {
		return way
	}
	if t := r.h.ticketFor(ctx, own, node); t != nil && t.Proof && t.ended() == nil {
		return own
	}
	return way
}
