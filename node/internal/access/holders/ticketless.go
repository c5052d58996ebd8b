package holders

import (
	"cmp"
	"context"
	"errors"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/node/internal/access"
)

// A fetch may meet private nodes for which it has no valid ticket. Labels err on the private side, as after a restore, so
// these may be public content. The fetch has entered them at a node whose CID is no secret: the caller has named it, or a
// public block has. But the CIDs below that entry are, until a peer sends the entry as it would to a stranger. That it
// sends it proves nothing, since it may remember a ticket that this node has lost.

var errNoTicket = errors.New("a block of private content is missing, and this node has no ticket for it; open its ticket again")

// entries is the part of a Reader that asks whether its entries are public.
type entries struct {
	turn   chan struct{} // a token, which guards the following fields and is held while the network is asked
	fetch  *publicFetch  // nil before the first question
	public map[cid.Cid]bool
}

func newEntries() entries {
	return entries{turn: make(chan struct{}, 1), public: make(map[cid.Cid]bool)}
}

// routeBelow returns the route that the links of a node inherit. A public block may link to a private node, but that
// makes only this one CID public.
func (r *Reader) routeBelow(ctx context.Context, node cid.Cid) route {
	way, own := r.route(node), r.h.route(node)
	if way.private || !own.private {
		return way
	}
	if t := r.h.ticketFor(ctx, own, node); t == nil || !t.Proof || t.ended() != nil {
		own.entry = node
	}
	return own
}

// enter notes the first private node that the caller has named.
func (r *Reader) enter(node cid.Cid) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.named.Defined() {
		r.named = node
	}
}

// mayAskInPublic reports whether a private block for which there is no ticket may be named to any peer.
func (r *Reader) mayAskInPublic(ctx context.Context, c cid.Cid, way route) bool {
	r.mu.Lock()
	named, repairs := cmp.Or(r.named, r.root(), c), r.repairsPrivate
	r.mu.Unlock()

	switch {
	case way.entry.Defined():
		return r.isPublic(ctx, way.entry, func() bool { return true })
	case repairs:
		return false // no user has named anything
	case c == named:
		return true // as on an empty repo
	}

	// The caller's CID may stand for a ticket that it has opened.
	isValid := func(t *heldTicket) bool { return t.Proof && t.ended() == nil }
	return r.isPublic(ctx, named, func() bool { return r.h.ticketReaching(ctx, named, isValid) == nil })
}

// isPublic reports whether a public source has an entry. Peers are asked once at most, and only if mayName agrees.
func (r *Reader) isPublic(ctx context.Context, entry cid.Cid, mayName func() bool) bool {
	e := &r.entries
	select {
	case e.turn <- struct{}{}:
		defer func() { <-e.turn }()
	case <-ctx.Done():
		return false
	}
	if public, known := e.public[entry]; known {
		return public
	}

	view := r.h.o.Blocks.For(access.Peer)
	public := !view.Hides(ctx, entry)
	if !public && mayName() {
		if e.fetch == nil {
			e.fetch = newPublicFetch(r, view, r.newSession(nil))
		}
		_, err := e.fetch.get(ctx, entry)
		public = err == nil
	}
	if ctx.Err() == nil {
		e.public[entry] = public
	}
	return public
}
