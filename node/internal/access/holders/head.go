package holders

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/access"
	"github.com/p2pnode/p2pnode/node/internal/routing/namesys"
)

// headProtocolID is a long poll for the head of a live ticket, between peers that have proven it. See docs/protocols/live.md.
//
//	request: scope (16), the highest known sequence number (8), seconds to wait for a higher one (1)
//	answer:  1 (1), length of the responder's head (2), that head, zeros; or only zeros to a peer without a proof
const headProtocolID = "/p2pnode/head/1"

const (
	headRequestSize = 16 + 8 + 1
	// headAnswerSize has room for a record with the longest root.
	headAnswerSize = 768
	// headWait is the longest wait for a new head. The next request shows whether the connection still works.
	headWait = 20 * time.Second
)

var errUnproven = errors.New("the peer has no proof of the ticket")

// wakeFollowers is called with mu held.
func (h *Holders) wakeFollowers() {
	close(h.news)
	h.news = make(chan struct{})
}

// current returns the ticket of a scope, and a channel that is closed when that may have changed. The error says why
// the ticket is no longer valid.
func (h *Holders) current(s access.Scope) (_ *heldTicket, news <-chan struct{}, _ error) {
	t := lookup(h, func(r keyring) *heldTicket { news = h.news; return r.byScope[s] })
	if t == nil {
		return nil, news, ticket.ErrWithdrawn
	}
	return t, news, t.ended()
}

// currentToOwner is current for this node's own reads, which a pause of its ticket does not concern.
func (h *Holders) currentToOwner(s access.Scope) (_ *heldTicket, news <-chan struct{}, _ error) {
	t, news, err := h.current(s)
	if errors.Is(err, ticket.ErrPaused) {
		return t, news, nil
	}
	return t, news, err
}

// respondHead answers a long poll of headProtocolID. It returns this node's head as soon as that is newer than the
// peer's, or else when the wait ends. A peer that has not proven a valid ticket gets only zeros.
func (h *Holders) respondHead(ctx context.Context, s network.Stream, request []byte) []byte {
	scope, known := access.Scope(request), binary.BigEndian.Uint64(request[len(access.Scope{}):])
	wait, cancel := context.WithTimeout(ctx, min(time.Duration(request[headRequestSize-1])*time.Second, headWait))
	defer cancel()
	waits := request[headRequestSize-1] > 0
	if t := h.validTicket(scope); waits && t != nil && t.issued && t.Live && h.isProven(s.Conn().RemotePeer(), scope) {
		h.o.Followers.Heard(ctx, t.Root, s.Conn().RemotePeer())
	}
	answer := make([]byte, headAnswerSize)
	for {
		t, news, err := h.current(scope)
		if err != nil || !h.mayLearnCIDs(s.Conn().RemotePeer(), t) {
			return answer
		}
		if t.head.Sequence <= known && notify.Wait(wait, news) {
			continue
		}
		if t.issued {
			h.walkDAG(ctx, t) // the peer asks for the new blocks next
		}
		answer[0] = 1
		binary.BigEndian.PutUint16(answer[1:], uint16(copy(answer[3:], t.head.Record)))
		return answer
	}
}

// poll asks a connected peer for a newer head than this node's, and adopts it. It proves the ticket if either side lacks a
// proof.
func (h *Holders) poll(ctx context.Context, p peer.ID, t *heldTicket, wait time.Duration) error {
	err := redial.Across(ctx, h.net.Host, p, func() error {
		if err := h.askHead(ctx, p, t.scope, wait); !errors.Is(err, errUnproven) {
			return err
		}
		if err := h.prove(ctx, p, t); err != nil {
			return err
		}
		return h.askHead(ctx, p, t.scope, wait)
	})
	if p == t.Peer.ID && (err == nil || ctx.Err() == nil) {
		h.noteIssuer(t, err == nil)
	}
	return err
}

// noteIssuer records whether the issuer has answered a request for the head.
func (h *Holders) noteIssuer(t *heldTicket, answers bool) {
	if answers {
		t.dag.heard.Store(new(time.Now()))
	}
	h.withHolder(t.Peer.ID, t.scope, func(x *holder) {
		if x.answers != answers {
			x.answers = answers
			h.wakeFollowers()
		}
	})
}

// issuerAnswers reports whether a new head would arrive from the issuer. A connection alone does not show that.
func (h *Holders) issuerAnswers(t *heldTicket) (answers bool) {
	h.withHolder(t.Peer.ID, t.scope, func(x *holder) { answers = x.answers })
	return answers
}

// askHead sends p one request of headProtocolID, which p may hold for the time wait, and adopts the head in the answer
// if it is newer. errUnproven tells poll to prove the ticket and ask again.
func (h *Holders) askHead(ctx context.Context, p peer.ID, scope access.Scope, wait time.Duration) error {
	t, _, err := h.current(scope)
	if err != nil {
		return err
	}
	if !h.mayLearnCIDs(p, t) {
		return errUnproven
	}
	if p == t.Peer.ID && !h.issuerAnswers(t) {
		wait = 0 // the first answer shows that this node is up to date
	}
	request := append(binary.BigEndian.AppendUint64(scope[:], t.head.Sequence), byte(wait/time.Second))
	answer, err := h.heads.Ask(ctx, h.net.Host, p, headProtocolID, request)
	if err != nil {
		return fmt.Errorf("ask %s for the head: %w", p, err)
	}
	if answer[0] == 0 {
		return errUnproven
	}
	head, err := namesys.ParseHead(t.Root, answer[3:min(3+int(binary.BigEndian.Uint16(answer[1:])), len(answer))])
	if err != nil {
		return fmt.Errorf("peer %s has no valid head: %v", p, err) // not wrapped: the caller's arguments are valid
	}
	h.advance(ctx, scope, head)
	return nil
}

// advance gives a received ticket a verified head, unless it has a later one. The head is saved before it is used, so
// a follower does not go back after a restart either.
func (h *Holders) advance(ctx context.Context, scope access.Scope, head namesys.Head) {
	h.receiving.Lock()
	defer h.receiving.Unlock()
	old := h.validTicket(scope)
	if old == nil || old.issued || head.Sequence <= old.head.Sequence {
		return
	}
	t := *old
	t.head = head
	h.save(context.WithoutCancel(ctx), &t)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ring.put(&t)
	h.wakeFollowers()
}
