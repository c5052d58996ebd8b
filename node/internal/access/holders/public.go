package holders

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/exchange"
)

// Hides reports whether a block is kept from strangers: it is private, or the missing root of a ticket.
func (h *Holders) Hides(ctx context.Context, c cid.Cid) bool {
	if h.o.Labels.Private(ctx, c) {
		return true
	}
	if !h.route(c).private {
		return false
	}
	_, err := h.o.Store.Size(ctx, c)
	return err != nil
}

// publicName returns the CID that a stranger's read asks peers for. For a hidden block that is a decoy, so that the
// read fails like any other for a block that no peer has, and as late.
func (r *Reader) publicName(ctx context.Context, c cid.Cid) cid.Cid {
	if r.h.Hides(ctx, c) {
		c = r.h.decoy(c)
	}
	r.avoidOnce.Do(func() { r.avoidHolders(ctx, c) })
	return c
}

// avoidHolders keeps a stranger's read from the holders of tickets whose DAGs are not known in full. They would
// serve this node a private block that has no label here yet, and the stranger would get it. Their public blocks come
// through a vouchedFetch.
func (r *Reader) avoidHolders(ctx context.Context, first cid.Cid) {
	tickets := lookup(r.h, keyring.received)
	for _, t := range tickets {
		if mayHaveUnknownBlocks(t) && !t.Live { // whose holders may always have a later version
			r.h.walkDAG(ctx, t)
		}
	}
	if !slices.ContainsFunc(tickets, mayHaveUnknownBlocks) {
		return
	}
	r.open.Restrict(func(p peer.ID) bool { return !r.h.isOutsider(p) && !r.h.hasProven(p, mayHaveUnknownBlocks) })
	r.vouched = newVouchedFetch(r)
	if key, unlisted := r.h.Unlisted(first); unlisted {
		first = key
	}
	r.open.SearchBy(first) // a restricted session has no other search
}

// mayHaveUnknownBlocks reports whether a ticket's holders may serve this node private blocks that it has not heard of.
func mayHaveUnknownBlocks(t *heldTicket) bool {
	return t.Proof && !t.issued && t.ended() == nil && (t.Live || !t.dag.whole.Load())
}

func (r *Reader) getPublic(ctx context.Context, c cid.Cid) (block.Block, error) {
	name := r.publicName(ctx, c)
	get := r.open.Get
	if r.vouched != nil {
		get = r.vouched.get
	}
	b, err := get(ctx, name)
	if err == nil && (name != c || r.h.o.Labels.Private(ctx, c)) { // it has come by a ticket meanwhile
		return block.Block{}, &block.NotFoundError{Cid: c}
	}
	if err == nil || name == c {
		return b, err
	}
	return b, renamed(err, c)
}

// renamed returns the error of a decoy as that of c.
func renamed(err error, c cid.Cid) error {
	if e, ok := errors.AsType[*exchange.NotFoundError](err); ok {
		own := *e
		own.Cid = c
		return &own
	}
	if e, ok := errors.AsType[*exchange.TimeoutError](err); ok {
		own := *e
		own.Cid = c
		return &own
	}
	if cause := errors.Unwrap(err); cause != nil {
		return fmt.Errorf("fetch %s: %w", c, cause)
	}
	return &block.NotFoundError{Cid: c}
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
		return h.o.Labels.Private(ctx, c) || slices.ContainsFunc(legacy, func(t *heldTicket) bool { return t.dag.has(c) })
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
