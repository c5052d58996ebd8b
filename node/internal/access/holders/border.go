package holders

import (
	"context"

	"github.com/ipfs/go-cid"
)

// Anyone who knows the CID of a private node can link to it from a public DAG. That makes only this CID public: the
// node's own links are known to the holders of its ticket alone.

// Secret reports whether the CID of a block is kept from peers without a ticket. It does no I/O.
func (h *Holders) Secret(c cid.Cid) bool { return h.route(c).private }

// routeBelow returns the route that the links of a node inherit: the one by which it was reached, unless that is public
// and the node belongs to a live ticket. After the ticket has ended, only the public can have the rest.
func (r *Reader) routeBelow(ctx context.Context, node cid.Cid) route {
	way, own := r.route(node), r.h.route(node)
	if way.private || !own.private {
		return way
	}
	if t := r.h.ticketFor(ctx, own, node); t != nil && t.Proof && t.over() == nil {
		return own
	}
	return way
}
