package holders

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/node/internal/access"
	"github.com/p2pnode/p2pnode/node/internal/access/receivers"
)

// Only the issuer knows of a withdrawal. It tells the receivers that it knows (package receivers). All ask it before they
// fetch or serve, and go on without an answer, so that a swarm outlives its issuer.
const (
	// issuerWait is how long a receiver waits for the issuer's answer before it deals with other holders.
	issuerWait = time.Second
	// issuerCheckInterval is how long a receiver serves other holders before it asks the issuer again.
	issuerCheckInterval = time.Minute
	// reinstateTime is how long the issuer may take to answer when a refused ticket is opened again.
	reinstateTime = 3 * time.Second
)

// validTicket returns the ticket of a scope, or nil if that has ended or is unknown.
func (h *Holders) validTicket(s access.Scope) *heldTicket {
	if t := lookup(h, func(r keyring) *heldTicket { return r.byScope[s] }); t != nil && t.ended() == nil {
		return t
	}
	return nil
}

// consultIssuer proves a received ticket to its issuer. It waits for the outcome for issuerWait, and the time of the
// path if the issuer is connected by then.
func (h *Holders) consultIssuer(ctx context.Context, t *heldTicket) {
	c := t.dag.consulted.Load()
	if !c.running() {
		c = &consultation{began: time.Now(), done: make(chan struct{})}
		t.dag.consulted.Store(c)
		h.spawn(func(ctx context.Context) {
			defer close(c.done)
			defer redial.Await(h.net.Host, t.Peer)()
			h.greet(ctx, t.Peer, t)
			answered := h.connected(t.Peer.ID) || redial.Promising(h.net.Host, t.Peer.ID)
			c.slow.Store(answered && time.Since(c.began) >= proofTime)
		})
	}

	if sleep(ctx, c.done, issuerWait-time.Since(c.began)) {
		sleep(ctx, c.done, netpath.Of(h.net.Host, t.Peer.ID).Timeout(issuerWait)-time.Since(c.began))
	}
}

// consultation is an exchange of proofs with the issuer, which shows whether it has withdrawn the ticket.
type consultation struct {
	began time.Time
	done  chan struct{}
	slow  atomic.Bool // the issuer has answered a dial, and the line has not carried the rest in time
}

func (c *consultation) running() bool { return c != nil && !notify.Closed(c.done) }

// stillValid reports whether a ticket that a peer has proven is valid, after asking the issuer if that is
// due.
func (h *Holders) stillValid(ctx context.Context, t *heldTicket) bool {
	last := t.dag.consulted.Load()
	if !t.issued && t.ended() == nil && (last == nil || last.running() || time.Since(last.began) > issuerCheckInterval) {
		h.consultIssuer(ctx, t)
	}
	return h.validTicket(t.scope) != nil
}

// reinstated reports whether the issuer accepts a ticket that it has refused, as it does once a lost repo is restored.
func (h *Holders) reinstated(ctx context.Context, t *heldTicket) bool {
	ctx, cancel := redial.Within(ctx, h.net.Host, t.Peer.ID, reinstateTime)
	defer cancel()
	return redial.Connect(ctx, h.net.Host, t.Peer) == nil && h.prove(ctx, t.Peer.ID, t) == nil
}

// admit grants a ticket to a peer that has proven it. The receiver of one of this node's is remembered first, so that
// none is served and then left out of a withdrawal.
func (h *Holders) admit(ctx context.Context, p peer.ID, t *heldTicket) {
	if t.issued {
		h.o.Admitted(h.net.Host, receivers.Receiver{Root: t.Root, Ticket: t.Secret.ID(), Expires: t.Expires, Peer: p,
			Outsider: h.isOutsider(p), Notice: t.request(withdrawer, h.net.Host.ID(), p), Proof: t.request(initiator, p, h.net.Host.ID())})
	}
	h.grant(ctx, p, t)
}

// SendNotice implements receivers.Line.Send, on any host that has this node's key.
func (h *Holders) SendNotice(ctx context.Context, from host.Host, to peer.ID, notice []byte) error {
	_, err := h.proofs.Ask(ctx, from, to, protocolID, notice)
	return err
}

// markWithdrawn ends a ticket whose issuer has failed the proof or announced a withdrawal. Its fetches fail, and its
// blocks go to no other holder.
func (h *Holders) markWithdrawn(ctx context.Context, scope access.Scope) {
	h.receiving.Lock()
	defer h.receiving.Unlock()
	h.mu.Lock()
	old := h.ring.byScope[scope]
	if old == nil || old.issued || old.withdrawn {
		h.mu.Unlock()
		return
	}
	t := *old
	t.withdrawn = true
	h.ring.put(&t)
	h.wakeFollowers()
	for s := range h.sessions {
		if s.ticket.scope == scope {
			s.end(t.ended())
		}
	}
	h.mu.Unlock()
	h.Reconsider()
	h.save(context.WithoutCancel(ctx), &t) // ctx may be that of one of those fetches
}
