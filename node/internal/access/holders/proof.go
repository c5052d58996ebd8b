package holders

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/access"
)

// protocolID is the proof of a ticket: one request and one answer on a stream.
//
//	request: hint (1), tag of the initiator (32)
//	answer:  tag of the responder (32), or 32 random bytes
//
// A tag is the HMAC-SHA256, keyed by the secret, of the role, the root and the IDs of initiator and responder, each
// after its length as a varint. The connection authenticates both IDs, so a tag is of no use to another peer and
// needs no nonce. The hint spares the responder all but a 256th of its tickets, and is too short to identify one.
// The issuer announces a withdrawal by a request with the tag of that role. Its answer to the proof of a paused ticket is
// the first half of the tag of that role. To a peer that knows no pause this is a broken stream, not a withdrawal.
const protocolID = "/p2pnode/ticket/1"

const (
	// proofTime is how long a peer may take for its part of a proof.
	proofTime = 15 * time.Second
	// answersPerPeerMax is how many proofs of one peer are answered at a time.
	answersPerPeerMax = 32
	// pausedSize is the length of the answer for a paused ticket, in bytes.
	pausedSize = sha256.Size / 2
)

// A role is part of a tag, so that a peer cannot reflect a request as its answer.
type role string

const (
	initiator  role = "p2pnode ticket initiator"
	responder  role = "p2pnode ticket responder"
	withdrawer role = "p2pnode ticket withdrawal"
	pauser     role = "p2pnode ticket pause"
)

func (t *heldTicket) isPaused() bool { return errors.Is(t.ended(), ticket.ErrPaused) }

func (t *heldTicket) hint() byte { return t.scope[0] }

func (t *heldTicket) tag(r role, from, to peer.ID) []byte {
	mac := hmac.New(sha256.New, t.Secret[:])
	for _, field := range []string{string(r), t.Root.KeyString(), string(from), string(to)} {
		mac.Write(append(binary.AppendUvarint(nil, uint64(len(field))), field...))
	}
	return mac.Sum(nil)
}

func (t *heldTicket) request(r role, from, to peer.ID) []byte {
	return append([]byte{t.hint()}, t.tag(r, from, to)...)
}

// prove exchanges proofs with a connected peer. The error is ticket.ErrWithdrawn if the peer is the issuer and its
// proof fails, and ticket.ErrPaused if the issuer says so.
//
// A new connection prompts several callers at once. They share one success, and each tries itself after a failure.
func (h *Holders) prove(ctx context.Context, p peer.ID, t *heldTicket) error {
	key := proofKey{peer: p, ticket: t}
	if conns := h.net.Host.Network().ConnsToPeer(p); len(conns) > 0 {
		key.newest = conns[len(conns)-1]
	}

	own := &runningProof{done: make(chan struct{})}
	if running, found := h.proving.LoadOrStore(key, own); found {
		other := running.(*runningProof)
		if notify.Wait(ctx, other.done) && other.err == nil {
			return nil
		}
		return h.exchangeProofs(ctx, p, t)
	}

	own.err = h.exchangeProofs(ctx, p, t)
	h.proving.Delete(key)
	close(own.done)
	return own.err
}

type proofKey struct {
	peer   peer.ID
	ticket *heldTicket
	newest network.Conn // a proof on an older one may be to the peer's last run
}

type runningProof struct {
	done chan struct{} // closed after err is set
	err  error
}

func (h *Holders) exchangeProofs(ctx context.Context, p peer.ID, t *heldTicket) error {
	var answer []byte
	err := redial.Across(ctx, h.net.Host, p, func() (err error) {
		answer, err = h.proofs.Ask(ctx, h.net.Host, p, protocolID, t.request(initiator, h.net.Host.ID(), p))
		return err
	})
	paused := errors.Is(err, io.ErrUnexpectedEOF) && len(answer) >= pausedSize &&
		hmac.Equal(answer[:pausedSize], t.tag(pauser, h.net.Host.ID(), p)[:pausedSize])
	if p == t.Peer.ID && ctx.Err() == nil {
		t.dag.issuerPaused.Store(paused)
	}

	switch {
	case paused && p == t.Peer.ID:
		return ticket.ErrPaused
	case err != nil:
		return fmt.Errorf("prove ticket to %s: %w", p, err)
	case hmac.Equal(answer, t.tag(responder, h.net.Host.ID(), p)):
		h.admit(ctx, p, t)
		return nil
	case p == t.Peer.ID:
		h.markWithdrawn(ctx, t.scope)
		return ticket.ErrWithdrawn
	}
	h.revoke(p, t)
	return fmt.Errorf("%w, and peer %s has proven none", access.ErrPrivate, p)
}

func (h *Holders) respond(ctx context.Context, s network.Stream, request []byte) []byte {
	p, self := s.Conn().RemotePeer(), h.net.Host.ID()
	var answer []byte
	for _, t := range lookup(h, func(r keyring) []*heldTicket { return slices.Clone(r.byHint[request[0]]) }) {
		switch proves := hmac.Equal(request[1:], t.tag(initiator, p, self)); {
		case proves && t.isPaused():
			return t.tag(pauser, p, self)[:pausedSize]
		case proves && h.stillValid(ctx, t):
			h.admit(ctx, p, t)
			answer = t.tag(responder, p, self)
		case p == t.Peer.ID && hmac.Equal(request[1:], t.tag(withdrawer, p, self)):
			h.markWithdrawn(ctx, t.scope)
		}
	}
	if answer != nil {
		return answer
	}

	h.o.Refused(p, request)
	answer = make([]byte, sha256.Size)
	rand.Read(answer) // it never fails
	return answer
}
