package holders

import (
	"cmp"
	"context"
	"maps"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/node/internal/access"
	"github.com/p2pnode/p2pnode/node/internal/access/followers"
)

// A holder is a connected peer that has proven a ticket. Its fields concern live tickets, and Holders.mu guards them.
type holder struct {
	answers bool              // it is the issuer, and has answered the last request for the head
	receipt followers.Receipt // the last that was sent to it, if it is the issuer
}

// withHolder calls f with mu held, if a peer has proven a ticket.
func (h *Holders) withHolder(p peer.ID, s access.Scope, f func(*holder)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if found := h.grants[p][s]; found != nil {
		f(found)
	}
}

// isProven reports whether a connected peer has proven a ticket.
func (h *Holders) isProven(p peer.ID, s access.Scope) (proven bool) {
	h.withHolder(p, s, func(*holder) { proven = true })
	return proven
}

// Proof implements access.Prover. It starts from the block, so its cost does not depend on the peer's other proofs.
func (h *Holders) Proof(p peer.ID, c cid.Cid, label access.Label) (proof access.Proof) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if len(h.grants[p]) == 0 {
		return 0
	}

	if h.hasProven(p, label.Scope) {
		proof |= access.OfOrigin
	}
	for d := range h.sharing.reaching(c) {
		if h.hasProvenDAG(p, d) {
			return proof | access.OfShare
		}
	}
	return proof
}

// hasProven reports whether a peer has proven a ticket that is still valid. It is called with mu held.
func (h *Holders) hasProven(p peer.ID, scope access.Scope) bool {
	t := h.ring.byScope[scope]
	return t != nil && h.grants[p][scope] != nil && t.ended() == nil
}

// hasProvenDAG is hasProven for any ticket of a DAG. Either the peer or the DAG may have thousands, so it goes through
// those of the one with fewer.
func (h *Holders) hasProvenDAG(p peer.ID, d *ticketDAG) bool {
	scopes := maps.Keys(h.ring.byDAG[d])
	if len(h.grants[p]) < len(h.ring.byDAG[d]) {
		scopes = maps.Keys(h.grants[p])
	}
	for scope := range scopes {
		if h.ring.byDAG[d][scope] && h.hasProven(p, scope) {
			return true
		}
	}
	return false
}

// mayLearnCIDs reports whether a peer may learn the CIDs of a ticket's DAG: it has proven the ticket, or another one
// that this node has issued for the same root.
func (h *Holders) mayLearnCIDs(p peer.ID, t *heldTicket) bool {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.hasProvenDAG(p, t.dag)
}

// provenTickets returns the tickets that a peer has proven.
func (h *Holders) provenTickets(p peer.ID) (tickets []*heldTicket) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	for scope := range h.grants[p] {
		if t := h.ring.byScope[scope]; t != nil {
			tickets = append(tickets, t)
		}
	}
	return tickets
}

// dropGrants forgets the proofs of a ticket that has left the keyring. It is called with mu held.
func (h *Holders) dropGrants(scope access.Scope) {
	for _, proven := range h.grants {
		delete(proven, scope)
	}
}

// grant records a proof for as long as the peer is connected.
func (h *Holders) grant(ctx context.Context, p peer.ID, t *heldTicket) {
	if t.issued {
		h.walkDAG(ctx, t)
	}
	h.mu.Lock()
	if h.grants[p] == nil {
		h.grants[p] = make(map[access.Scope]*holder)
	}
	h.changes.Add(1)
	h.grants[p][t.scope] = cmp.Or(h.grants[p][t.scope], new(holder))
	if t.Live && !t.issued {
		h.grants[p][t.scope].receipt = followers.Receipt{} // an issuer that needs a new proof has forgotten it
		h.wakeFollowers()
	}
	h.mu.Unlock()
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
		for scope := range h.grants[p] {
			if t := h.ring.byScope[scope]; t != nil && t.issued && t.Live {
				h.o.Followers.Left(t.Root, p)
			}
		}
		delete(h.grants, p)
		h.wakeFollowers()
	}
}

func (h *Holders) connected(p peer.ID) bool {
	return h.net.Host.Network().Connectedness(p) != network.NotConnected
}
