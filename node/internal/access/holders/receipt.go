package holders

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/multiformats/go-multistream"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/access"
)

// receiptProtocolID tells the issuer of a ticket that a receiver has written its content. A follower names the version
// by its sequence number, and a single download sends 0 (receipt_download.go).
//
//	request: scope (16), sequence number (8), root CID padded with zeros (72)
//	answer:  0 (1)
const receiptProtocolID = "/p2pnode/receipt/1"

const (
	receiptRootOffset = 16 + 8
	receiptSize       = receiptRootOffset + paddedCIDSize
	// paddedCIDSize has room for a CID with a hash of 512 bits.
	paddedCIDSize = 72
)

// A Receipt names the version that a follower has in full. It is the follower's own claim, and decides nothing.
type Receipt struct {
	Cid      cid.Cid
	Sequence uint64
}

// A Follower is a connected peer that follows a live share. Its Receipt is zero until it has sent one.
type Follower struct {
	Peer peer.ID
	Receipt
}

// Followers lists the followers of the live share with a key, by their IDs.
func (h *Holders) Followers(key cid.Cid) (list []Follower) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	for _, t := range h.ring.byRoot[string(key.Hash())] {
		for p, proven := range h.grants {
			if x := proven[t.scope]; t.issued && x != nil && x.follows {
				list = append(list, Follower{p, x.receipt})
			}
		}
	}
	slices.SortFunc(list, func(a, b Follower) int { return cmp.Compare(a.Peer, b.Peer) })
	return list
}

// Contact returns when the issuer of a received live ticket last gave its head, or zero.
func (h *Holders) Contact(given ticket.Ticket) time.Time {
	t, _, _ := h.current(newHeldTicket(given, time.Time{}).scope)
	if t == nil || t.dag.heard.Load() == nil {
		return time.Time{}
	}
	return *t.dag.heard.Load()
}

// Applied has a running Follow send a receipt to the issuer, and again whenever the issuer returns.
func (h *Holders) Applied(given ticket.Ticket, r Receipt) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if t := h.ring.byScope[newHeldTicket(given, time.Time{}).scope]; t != nil {
		if old := t.dag.applied.Swap(&r); old == nil || *old != r {
			h.wakeFollowers()
		}
	}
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
	h.withHolder(t.Peer.ID, t.scope, func(x *holder) { x.receipt = Receipt{} })
	return err
}

// askToTake sends a receipt to the issuer of a ticket.
func (h *Holders) askToTake(ctx context.Context, t *heldTicket, r Receipt) error {
	request := make([]byte, receiptSize)
	copy(request, binary.BigEndian.AppendUint64(t.scope[:], r.Sequence))
	copy(request[receiptRootOffset:], r.Cid.Bytes())
	_, err := h.receipts.Ask(ctx, h.net.Host, t.Peer.ID, receiptProtocolID, request)
	return err
}

func (h *Holders) respondReceipt(_ context.Context, s network.Stream, request []byte) []byte {
	scope, from := access.Scope(request), s.Conn().RemotePeer()
	_, root, err := cid.CidFromBytes(request[receiptRootOffset:])
	t := h.validTicket(scope)
	if t == nil || !t.issued || err != nil {
		return []byte{0}
	}

	r := Receipt{root, binary.BigEndian.Uint64(request[len(scope):])}
	holds := !t.Proof // such a ticket has no other proof than its scope
	h.withHolder(from, scope, func(x *holder) {
		holds = true
		if r.Sequence > 0 {
			x.follows, x.receipt = true, r
		}
	})
	if holds && root == t.content() {
		h.written.add(root, from)
	}
	return []byte{0}
}
