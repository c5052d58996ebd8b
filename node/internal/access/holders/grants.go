package holders

import (
	"cmp"
	"context"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/node/internal/access/labels"
)

// A holder is a connected peer that has proven a ticket. Its fields concern live tickets, and Holders.mu guards them.
type holder struct {
	follows bool    // it has waited here for a head
	answers bool    // it is the issuer, and has answered the last request for the head
	receipt Receipt // the last that it has sent here or, if it is the issuer, was sent
}

// withHolder calls f with mu held, if a peer has proven a ticket.
func (h *Holders) withHolder(p peer.ID, s labels.Scope, f func(*holder)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if found := h.grants[p][s]; found != nil {
		f(found)
	}
}

// MayServe reports whether a peer may have a block. It reads only indexes. To an outsider, a peer that was met
// through the public network, every block is private.
//
// A ticket that this node has issued grants the blocks below its root. A received ticket grants only the blocks that
// were fetched under it: its issuer chooses the links, and could otherwise reach any private block whose CID it
// knows.
func (h *Holders) MayServe(p peer.ID, c cid.Cid) bool {
	if h.hasProven(p, func(t *heldTicket) bool { return t.issued && t.dag.has(c) }) { // first, since it is all in memory
		return true
	}
	label, private := h.o.Labels.Scope(c)
	hidden := private && !h.o.Labels.HasPublicCopy(c)
	if !hidden && !h.isOutsider(p) {
		return true
	}
	return h.hasProven(p, func(t *heldTicket) bool { return t.scope == label })
}

// holdsTicketFor reports whether a peer has proven a ticket by which it may have got a private block.
func (h *Holders) holdsTicketFor(p peer.ID, c cid.Cid) bool {
	label, _ := h.o.Labels.Scope(c)
	return h.hasProven(p, func(t *heldTicket) bool { return t.scope == label || t.dag.has(c) })
}

// hasProven reports whether a peer has proven a valid ticket for which fits returns true.
func (h *Holders) hasProven(p peer.ID, fits func(*heldTicket) bool) bool {
	h.mu.RLock()
	defer h.mu.RUnlock()
	for scope := range h.grants[p] {
		if t := h.ring.byScope[scope]; t != nil && fits(t) && t.ended() == nil {
			return true
		}
	}
	return false
}

// mayLearnCIDs reports whether a peer may learn the CIDs of a ticket's DAG: it has proven the ticket, or another one
// that this node has issued for the same root.
func (h *Holders) mayLearnCIDs(p peer.ID, t *heldTicket) bool {
	return h.hasProven(p, func(proven *heldTicket) bool { return proven.dag == t.dag })
}

// grant records a proof for as long as the peer is connected.
func (h *Holders) grant(ctx context.Context, p peer.ID, t *heldTicket) {
	if t.issued {
		h.walkDAG(ctx, t)
	}
	h.mu.Lock()
	if h.grants[p] == nil {
		h.grants[p] = make(map[labels.Scope]*holder)
	}
	for scope := range h.grants[p] {
		if h.ring.byScope[scope] == nil {
			delete(h.grants[p], scope)
		}
	}
	h.grants[p][t.scope] = cmp.Or(h.grants[p][t.scope], new(holder))
	if t.Live && !t.issued {
		h.grants[p][t.scope].receipt = Receipt{} // an issuer that needs a new proof has forgotten it
		h.wakeFollowers()
	}
	h.mu.Unlock()
	h.noteProof(p, t.scope)
	h.revokeIfGone(p)
	h.Reconsider(p)
}

func (h *Holders) revoke(p peer.ID, t *heldTicket) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, was := h.grants[p][t.scope]; was {
		delete(h.grants[p], t.scope)
		h.wakeFollowers()
		h.Reconsider(p)
	}
}

func (h *Holders) revokeIfGone(p peer.ID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.grants[p] != nil && !h.connected(p) {
		delete(h.grants, p)
		h.wakeFollowers()
	}
}

func (h *Holders) connected(p peer.ID) bool {
	return h.net.Host.Network().Connectedness(p) != network.NotConnected
}
