package holders

import (
	"context"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/access"
)

// A peer that describes a leaf learns which of its pieces an older version has, and so can test guesses at that version.
// Small pieces are therefore matched only for the peers that may have it anyway.

// An Audience is the peers that may have an older version.
type Audience struct {
	h      *Holders
	sender peer.ID     // empty for public content, which anyone may have
	series *heldTicket // the live ticket whose holders may have it too; or nil
}

// SentBy returns the audience of what a peer has sent, or without one that of public content.
func (h *Holders) SentBy(sender peer.ID) Audience { return Audience{h: h, sender: sender} }

// SentUnder returns the audience of the versions of a live ticket.
func (h *Holders) SentUnder(given ticket.Ticket) Audience {
	return Audience{h: h, sender: given.Peer.ID, series: h.withSecret(given.Secret)}
}

// AudienceOfPin returns the audience to which a pin that moves from old to next may reveal parts of old.
func (h *Holders) AudienceOfPin(reader access.Reader, old, next cid.Cid) Audience {
	ticketOf := func(c cid.Cid) *heldTicket {
		scope := h.route(c).label.Scope
		return lookup(h, func(ring keyring) *heldTicket { return ring.byScope[scope] })
	}
	t := ticketOf(next)
	if reader != access.Owner || t == nil || t.issued {
		return h.SentBy("")
	}
	if before := ticketOf(old); t.Live && before != nil && before.scope == t.scope {
		return h.SentUnder(t.Ticket)
	}
	return h.SentBy(t.Peer.ID)
}

// Includes reports whether a peer belongs to the audience. It does no I/O.
func (a Audience) Includes(p peer.ID) bool {
	return a.sender == "" || p == a.sender || (a.series != nil && a.h.mayLearnCIDs(p, a.series))
}

// Lacks reports whether a block is private, and has not come from the audience's sender. A DAG can link to any block
// whose CID its author knows, so being part of an older version proves nothing.
func (a Audience) Lacks(ctx context.Context, c cid.Cid) bool {
	if a.sender != "" && a.h.CameFrom(a.sender, c) {
		return false
	}
	return a.h.o.Blocks.For(access.Peer).Hides(ctx, c)
}

// Reuse is exchange.Session.Reuse for the session that fetches the DAG below root.
func (r *Reader) Reuse(ctx context.Context, root cid.Cid, older exchange.Older) {
	if r.public != nil {
		r.open.Reuse(older)
	} else if s, err := r.sessionFor(ctx, root); err == nil { // Get reports it
		s.Reuse(older)
	}
}

// FetchDifferences tries to fetch one block as its differences from older bytes, and leaves any failure for Get to report.
//
// An exchange's session has one DAG, so the block needs a session of its own. That asks the same peers as the reader's
// would, and relies on its proofs.
func (r *Reader) FetchDifferences(ctx context.Context, c cid.Cid, older exchange.Older) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	own := r.h.net.Exchange.Session(ctx)

	s, err := r.open, error(nil)
	if r.public == nil {
		s, err = r.sessionFor(ctx, c)
	}
	switch {
	case err != nil || s.ended.Load() != nil:
		return
	case s.ticket != nil:
		own.SearchBy(s.ticket.key)
		own.RestrictTo(string(s.ticket.scope[:]), func(p peer.ID) bool { return r.h.mayAsk(s, p) })
	case r.h.o.Blocks.Secret(c) || r.h.route(r.root()).unlisted:
		return
	case r.public != nil && r.public.view.Hides(ctx, c):
		return
	case r.public != nil:
		own.Avoid(r.public.avoids)
	}

	own.Reuse(older)
	own.FetchDAG(c, exchange.FetchOptions{RootOnly: true})
	_, _ = own.Get(ctx, c)
}
