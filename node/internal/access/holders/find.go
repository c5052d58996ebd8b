package holders

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multihash"
	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/node/internal/access"
	"github.com/p2pnode/p2pnode/node/internal/outage"
)

const (
	// dialTime is the timeout of a dial to a holder.
	dialTime = 30 * time.Second
	// ticketHeadStart is about the time of a dial through a relay.
	ticketHeadStart = 1500 * time.Millisecond
	// proofsMax limits the concurrent proofs of one search or fetch.
	proofsMax = 32
)

// route says under which ticket a block is fetched. The zero route is that of public blocks.
type route struct {
	unlisted bool         // the CID goes to no DHT server
	private  bool         // nor to any peer without the ticket
	label    access.Label // of the ticket, or else of the block
	entry    cid.Cid      // the private node without a valid ticket below which it lies, if a public route has led there
}

func routeOf(t *heldTicket) route {
	return route{unlisted: true, private: t.Proof, label: t.scope.Label()}
}

// route returns the route of a block, judged by its own ticket or label. It does no I/O.
func (h *Holders) route(c cid.Cid) route {
	if !c.Defined() {
		return route{}
	}
	t := lookup(h, func(r keyring) *heldTicket { return r.withRoot(c) })
	switch {
	case t != nil && !t.Proof:
		return routeOf(t)
	case !h.o.Blocks.Secret(c):
		return route{}
	case t != nil:
		return routeOf(t)
	}
	return route{unlisted: true, private: true, label: h.o.Blocks.Status(c).Heir()}
}

// ticketFor returns the ticket of a route to c, or nil if this node has none.
func (h *Holders) ticketFor(ctx context.Context, r route, c cid.Cid) *heldTicket {
	if r.private && r.label.Origin == access.Added {
		return h.ticketReaching(ctx, c, func(t *heldTicket) bool { return t.issued })
	}
	return lookup(h, func(ring keyring) *heldTicket {
		t := ring.byScope[r.label.Scope]
		if t == nil || t.ended() == nil {
			return t
		}
		return cmp.Or(ring.withRoot(t.Root), t) // a newer ticket may have replaced it
	})
}

// decoy returns a CID like c that no peer has, and that does not reveal c.
func (h *Holders) decoy(c cid.Cid) cid.Cid {
	prefix := c.Prefix()
	prefix.MhType, prefix.MhLength = multihash.SHA2_256, -1
	d, _ := prefix.Sum([]byte(h.salt + string(c.Hash()))) // SHA-256 is always available
	return d
}

// Unlisted reports whether a CID must not go to a router, and returns the key that stands for it there. A CID that a
// stranger is asking for is no secret.
func (h *Holders) Unlisted(c cid.Cid) (key cid.Cid, ok bool) {
	if h.isSought(c) {
		return cid.Undef, false
	}
	return h.searchKey(c)
}

// searchKey is Unlisted, whatever strangers ask for.
func (h *Holders) searchKey(c cid.Cid) (key cid.Cid, unlisted bool) {
	r := h.route(c)
	if !r.unlisted {
		return cid.Undef, false
	}
	if t := lookup(h, func(ring keyring) *heldTicket { return ring.byScope[r.label.Scope] }); t != nil {
		return t.key, true
	}
	return h.decoy(c), true
}

// Providers yields the peers that may have c. For an unlisted block these are the holders of its ticket.
func (h *Holders) Providers(ctx context.Context, c cid.Cid) iter.Seq2[peer.AddrInfo, error] {
	h.o.Blocks.SettledStatus(ctx, c) // waits until the labels know whether a pin makes it public
	if key, unlisted := h.searchKey(c); unlisted {
		c = key
	}
	return h.find(ctx, c, func(*heldTicket, peer.AddrInfo) {})
}

// PublicProviders is Providers on behalf of a stranger. It searches for a private block like any other, and so reveals
// neither the holders nor that a ticket exists. The CID of a legacy ticket opens its content, and goes to no DHT server.
func (h *Holders) PublicProviders(ctx context.Context, c cid.Cid) iter.Seq2[peer.AddrInfo, error] {
	h.o.Blocks.SettledStatus(ctx, c) // waits until the labels know whether a pin makes it public
	if way := h.route(c); way.unlisted && !way.private {
		c = h.decoy(c)
	}
	return h.net.Router.FindProviders(ctx, c)
}

// FindProviders implements exchange.Finder. A search for the key of a ticket lasts until the holders that it has
// found were asked for their proofs, because the exchange gives up soon after it.
func (h *Holders) FindProviders(ctx context.Context, key cid.Cid) iter.Seq2[peer.AddrInfo, error] {
	return func(yield func(peer.AddrInfo, error) bool) {
		var greetings errgroup.Group
		greetings.SetLimit(proofsMax)
		defer greetings.Wait()
		greeted := make(map[*heldTicket]bool) // tickets whose issuer was greeted at the ticket's addresses
		h.find(ctx, key, func(t *heldTicket, p peer.AddrInfo) {
			greetings.Go(func() error { h.greet(ctx, p, t); return nil })
			if p.ID == t.Peer.ID {
				if greeted[t] && !t.Internet {
					greetings.Go(func() error { h.findIssuer(ctx, t); return nil })
				}
				if !greeted[t] && t.Internet {
					greetings.Go(func() error { h.findIssuerSoon(ctx, t); return nil })
				}
				greeted[t] = true
			}
		})(yield)
	}
}

// find searches the DHT. For the key of a ticket it yields the issuer first, and passes every holder to found. If
// the DHT names the issuer too, found gets it a second time, since its address may have changed.
func (h *Holders) find(ctx context.Context, key cid.Cid, found func(*heldTicket, peer.AddrInfo)) iter.Seq2[peer.AddrInfo, error] {
	tickets := lookup(h, func(r keyring) []*heldTicket { return r.ticketsToSearch(key) })
	if len(tickets) == 0 {
		return h.net.Router.FindProviders(ctx, key)
	}
	return func(yield func(peer.AddrInfo, error) bool) {
		for _, t := range tickets {
			if t.Peer.ID != "" && t.Peer.ID != h.net.Host.ID() {
				found(t, t.Peer)
				if !yield(t.Peer, nil) {
					return
				}
			}
			if t.Proof && t.ended() != nil {
				continue // no other holder serves it
			}
			for p, err := range h.net.Router.FindProviders(ctx, t.key) {
				if err == nil {
					found(t, p)
				}
				if !yield(p, err) || err != nil {
					return
				}
			}
		}
	}
}

// ticketsToSearch returns the tickets whose holders a search for key covers. For a share, these are all its
// tickets.
func (r keyring) ticketsToSearch(key cid.Cid) []*heldTicket {
	t := r.withKey(key)
	if t == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(r.byRoot[string(t.Root.Hash())]), func(other *heldTicket) bool { return other.dag != t.dag })
}

// greet connects to a holder and exchanges proofs with it.
func (h *Holders) greet(ctx context.Context, p peer.AddrInfo, t *heldTicket) {
	if p.ID == h.net.Host.ID() {
		return
	}
	dial, cancel := redial.Within(ctx, h.net.Host, p.ID, dialTime)
	defer cancel()
	err := h.net.Host.Connect(dial, p)
	if err == nil && t.Proof && t.ended() == nil {
		err = h.prove(ctx, p.ID, t)
	}
	if err != nil {
		h.o.Logger.Debug("cannot greet a ticket holder", "peer", p.ID, "err", err)
	}
}

// findIssuerSoon is findIssuer after a head start for the ticket's own addresses.
func (h *Holders) findIssuerSoon(ctx context.Context, t *heldTicket) {
	if !h.connected(t.Peer.ID) && backoff.Sleep(ctx, ticketHeadStart) {
		h.findIssuer(ctx, t)
	}
}

// findIssuer looks up an issuer by its ID, since its provider record may be older than its last move, or have
// left with its servers. The issuer of an internet ticket is looked up in the public network alone: a lookup dials it,
// and so would admit it to this node's network.
func (h *Holders) findIssuer(ctx context.Context, t *heldTicket) {
	if h.connected(t.Peer.ID) {
		return
	}
	findPeer := h.net.Router.FindPeer
	if t.Internet && h.net.Internet != nil {
		findPeer = h.net.Internet.FindPeer
	}
	lookup, cancel := context.WithTimeout(ctx, netpath.Stretch(h.net.Host, outage.SearchTime))
	defer cancel()
	if p, err := findPeer(lookup, t.Peer.ID); err == nil && h.connected(p.ID) {
		h.greet(ctx, p, t)
	}
}

// Introduce returns nil if a connected peer may learn the CID c: the block is not private, or the peer has now
// proven its ticket. The error is ticket.ErrWithdrawn, ticket.ErrExpired, access.ErrPrivate, or that of the
// connection.
func (h *Holders) Introduce(ctx context.Context, p peer.ID, c cid.Cid) error {
	h.o.Blocks.SettledStatus(ctx, c) // waits until the labels know whether a pin makes it public
	r := h.route(c)
	if !r.private {
		return nil
	}
	t := h.ticketFor(ctx, r, c)
	if t == nil {
		return access.ErrPrivate
	}
	if err := t.ended(); err != nil {
		return err
	}
	if t.issued && h.mayLearnCIDs(p, t) {
		return nil
	}
	return h.prove(ctx, p, t)
}
