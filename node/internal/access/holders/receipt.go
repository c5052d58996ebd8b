package holders

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/multiformats/go-multistream"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/access"
	"github.com/p2pnode/p2pnode/node/internal/access/followers"
)

// receiptProtocolID tells the issuer of a ticket that a receiver has written its content. A follower names the version
// by its sequence number, and a single download sends 0 (receipt_download.go).
//
//	request: scope (16), sequence number (8), root CID padded with zeros (71), flags (1)
//	answer:  0 (1)
const receiptProtocolID = "/p2pnode/receipt/1"

const (
	receiptRootOffset = 16 + 8
	receiptSize       = receiptRootOffset + paddedCIDSize
	// paddedCIDSize has room for a CID with a hash of 512 bits.
	paddedCIDSize = 72
)

// The flags of a receipt; see followers.Receipt. They lie in the padding of the CID, which release 0.6.0 ignores.
const (
	receiptPartial = 1 << iota
	receiptOnce
)

// Contact returns when the issuer of a received live ticket last gave its head, or zero.
func (h *Holders) Contact(given ticket.Ticket) time.Time {
	t, _, _ := h.current(newHeldTicket(given, time.Time{}).scope)
	if t == nil || t.dag.heard.Load() == nil {
		return time.Time{}
	}
	return *t.dag.heard.Load()
}

// Applied has a running Follow send a receipt to the issuer, and again whenever the issuer returns.
func (h *Holders) Applied(given ticket.Ticket, r followers.Receipt) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if t := h.ring.byScope[newHeldTicket(given, time.Time{}).scope]; t != nil {
		if old := t.dag.applied.Swap(&r); old == nil || *old != r {
			h.wakeFollowers()
		}
	}
}

// TakeLeave sends the receipt of Applied for a caller that does not follow on, if the issuer can be reached soon.
func (h *Holders) TakeLeave(ctx context.Context, given ticket.Ticket) {
	t := h.validTicket(newHeldTicket(given, time.Time{}).scope)
	if t == nil || t.issued || t.dag.applied.Load() == nil {
		return
	}
	r := *t.dag.applied.Load()
	r.Once = true
	h.confirm(ctx, t, r)
}

func (h *Holders) sendReceipts(ctx context.Context, t *heldTicket) {
	for ctx.Err() == nil {
		_, news, _ := h.current(t.scope)
		if h.sendReceipt(ctx, t) == nil {
			notify.Wait(ctx, news)
		} else {
			backoff.Sleep(ctx, issuerPauseMax)
		}
	}
}

// sendReceipt sends the last receipt, if the issuer is there and lacks it.
func (h *Holders) sendReceipt(ctx context.Context, t *heldTicket) error {
	r := t.dag.applied.Load()
	due := false
	h.withHolder(t.Peer.ID, t.scope, func(x *holder) {
		due = r != nil && x.answers && x.receipt != *r
		if due {
			x.receipt = *r // before it is sent, so that a new proof meanwhile makes it due again
		}
	})
	if !due {
		return nil
	}
	err := h.askToTake(ctx, t, *r)
	if err == nil || errors.Is(err, multistream.ErrNotSupported[protocol.ID]{}) {
		return nil
	}
	h.withHolder(t.Peer.ID, t.scope, func(x *holder) { x.receipt = followers.Receipt{} })
	return err
}

// askToTake sends a receipt to the issuer of a ticket.
func (h *Holders) askToTake(ctx context.Context, t *heldTicket, r followers.Receipt) error {
	request := make([]byte, receiptSize)
	copy(request, binary.BigEndian.AppendUint64(t.scope[:], r.Sequence))
	copy(request[receiptRootOffset:], r.Cid.Bytes())
	if r.Partial {
		request[receiptSize-1] |= receiptPartial
	}
	if r.Once {
		request[receiptSize-1] |= receiptOnce
	}
	_, err := h.receipts.Ask(ctx, h.net.Host, t.Peer.ID, receiptProtocolID, request)
	return err
}

func (h *Holders) respondReceipt(ctx context.Context, s network.Stream, request []byte) []byte {
	scope, from := access.Scope(request), s.Conn().RemotePeer()
	_, root, err := cid.CidFromBytes(request[receiptRootOffset:])
	t := h.validTicket(scope)
	if t == nil || !t.issued || err != nil {
		return []byte{0}
	}

	flags := request[receiptSize-1]
	r := followers.Receipt{Cid: root, Sequence: binary.BigEndian.Uint64(request[len(scope):]), Partial: flags&receiptPartial != 0, Once: flags&receiptOnce != 0}
	proven := h.isProven(from, scope)
	if proven && t.Live && r.Sequence > 0 {
		h.o.Followers.Reported(ctx, t.Root, from, r)
	}
	holds := proven || !t.Proof // such a ticket has no other proof than its scope
	if holds && root == t.content() && !r.Partial {
		h.written.add(root, from)
	}
	return []byte{0}
}
