package holders

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/node/internal/access/labels"
	"github.com/p2pnode/p2pnode/node/internal/access/once"
)

// A Source is the origin of a private root. A pin of that root publishes the private blocks of the same origin, and no
// others: the root's author has chosen its links, and may know the CIDs of this node's shares.
type Source struct {
	// Includes reports whether a private block has that origin. It is safe for concurrent use.
	Includes func(cid.Cid) bool
	// Unknown means that no root or ticket accounts for the root's label. A rollback with release 0.5.0 gave such labels
	// to cached blocks too, so the root may be a stranger's.
	Unknown bool
}

// HasPrivateSource reports whether a block was shared or stored privately, or is the root of a ticket.
func (h *Holders) HasPrivateSource(c cid.Cid) bool {
	_, private := h.o.Labels.Scope(c)
	return private || h.o.Labels.Exposed(c) || h.Secret(c)
}

// SourceOf returns the origin of a stored root. It may use the network until ctx ends.
func (h *Holders) SourceOf(ctx context.Context, root cid.Cid) Source {
	none := Source{Includes: func(cid.Cid) bool { return false }}
	if !h.HasPrivateSource(root) {
		return none
	}
	if t := h.shareWith(ctx, root); t != nil {
		h.walkDAG(ctx, t)
		if !t.dag.blocks.Load().HasNode(root) { // a shared file may be a stranger's record, under another codec
			return none
		}
		return Source{Includes: t.dag.has}
	}

	label, _ := h.o.Labels.Scope(root)
	sameLabel := func(c cid.Cid) bool {
		other, _ := h.o.Labels.Scope(c)
		return other == label
	}

	if t := lookup(h, func(r keyring) *heldTicket { return cmp.Or(r.withRoot(root), r.byScope[label]) }); t != nil {
		return Source{Includes: h.fromIssuer(ctx, t)}
	}
	if label != (labels.Scope{}) {
		return Source{Includes: sameLabel}
	}

	unknown := !h.o.Labels.Ticketed(ctx, root)
	if unknown && h.o.Labels.IsDoubted(root) {
		return none
	}
	return Source{
		Includes: func(c cid.Cid) bool { return sameLabel(c) && h.shareWith(ctx, c) == nil },
		Unknown:  unknown,
	}
}

// fromIssuer returns a test for the blocks that the issuer of a received ticket has. One whose bytes were here before has
// another label. The issuer's ID then counts only if that peer has proven the ticket, since any ID can be written into one.
func (h *Holders) fromIssuer(ctx context.Context, t *heldTicket) func(cid.Cid) bool {
	resends := h.issuerResends(ctx, t)
	return func(c cid.Cid) bool {
		if label, _ := h.o.Labels.Scope(c); label == t.scope {
			return true
		}
		has := h.CameFrom(t.Peer.ID, c) || resends(c)
		return has && !t.dag.issuerUnproven.Load()
	}
}

// issuerResends returns a function that has the issuer of a received ticket send a stored block again.
func (h *Holders) issuerResends(ctx context.Context, t *heldTicket) (sent func(cid.Cid) bool) {
	if h.net.Exchange == nil {
		return func(cid.Cid) bool { return false }
	}
	session := h.net.Exchange.Session(ctx)
	session.Restrict(func(p peer.ID) bool { return p == t.Peer.ID })
	session.SearchBy(t.key)
	greet := once.Value(func() struct{} {
		h.meetIssuer(t)
		h.greet(ctx, t.Peer, t)
		return struct{}{}
	})
	return func(c cid.Cid) bool {
		greet()
		_, sender, err := session.Refetch(ctx, c)
		return err == nil && sender == t.Peer.ID
	}
}

// shareWith returns a ticket of a share of this node that contains a labelled block, or nil.
func (h *Holders) shareWith(ctx context.Context, c cid.Cid) *heldTicket {
	for _, t := range lookup(h, func(r keyring) []*heldTicket { return slices.Clone(r.byRoot[string(c.Hash())]) }) {
		if t.issued {
			return t
		}
	}
	if !h.o.Labels.Ticketed(ctx, c) {
		return nil
	}

	for _, t := range lookup(h, func(r keyring) []*heldTicket { return slices.Collect(maps.Values(r.byScope)) }) {
		if !t.issued {
			continue
		}
		h.walkDAG(ctx, t)
		if t.dag.has(c) {
			return t
		}
	}
	return nil
}

// LinkError means that a pin would publish a private block that the owner has not named. It matches labels.ErrPrivate,
// and block.ErrNotFound as on a node without that block. Its text is for the owner alone.
type LinkError struct {
	block  cid.Cid
	origin string
}

func (e *LinkError) Error() string {
	return fmt.Sprintf("it would publish %s, which belongs to %s, and no public source has sent those bytes; "+
		"to publish them on purpose: p2pnode pin add %s; to publish all private links of a root, pin it with --with-private", e.block, e.origin, e.block)
}

func (e *LinkError) Unwrap() []error { return []error{labels.ErrPrivate, block.ErrNotFound} }

// RefuseLink returns the LinkError for a hidden block.
func (h *Holders) RefuseLink(ctx context.Context, c cid.Cid) error {
	if t := h.shareWith(ctx, c); t != nil {
		return &LinkError{c, fmt.Sprintf("the private share %q (%s)", t.Name, t.Root)}
	}
	way := h.route(c)
	if t := lookup(h, func(r keyring) *heldTicket { return r.byScope[way.scope] }); t != nil {
		return &LinkError{c, fmt.Sprintf("the received private share %q (%s)", t.Name, t.Root)}
	}
	if way.scope.IsAttachment() {
		return &LinkError{c, "an attachment of a private document"}
	}
	return &LinkError{c, "an earlier private share or to restored content"}
}
