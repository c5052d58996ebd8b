package holders

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/node/internal/access/followers"
)

// The exchange knows which leaves a peer has acknowledged, but the peer may still fail to keep them. Only a receipt says
// that its output is written.

const (
	// receiptTime is how long a finished download waits for its sender, besides the time of the path.
	receiptTime = 3 * time.Second
	// receiptsMax is how many receipts are kept for a root, and receiptRootsMax for how many roots. The oldest go first.
	receiptsMax     = 128
	receiptRootsMax = 1024
	// receiptNewsTime is how long a receipt counts as new.
	receiptNewsTime = time.Minute
)

// ConfirmDownload sends a receipt for root to the issuer of its ticket, if that can be reached soon. It does nothing for
// a root without a received ticket.
func (h *Holders) ConfirmDownload(ctx context.Context, root cid.Cid) {
	t := lookup(h, func(r keyring) *heldTicket { return r.withRoot(root) })
	if t != nil && !t.issued && t.ended() == nil {
		h.confirm(ctx, t, followers.Receipt{Cid: root})
	}
}

// confirm makes one brief attempt to send a receipt.
func (h *Holders) confirm(ctx context.Context, t *heldTicket, r followers.Receipt) {
	ctx, cancel := netpath.WithTimeout(ctx, h.net.Host, t.Peer.ID, receiptTime)
	defer cancel()

	// A proof ends with its connection, and a download from the cache or from other receivers has needed none.
	if !h.isProven(t.Peer.ID, t.scope) {
		h.greet(ctx, t.Peer, t)
	}
	if t.Proof && !h.isProven(t.Peer.ID, t.scope) { // the peer must not learn the CID
		return
	}
	if err := h.askToTake(ctx, t, r); err != nil {
		h.o.Logger.Debug("cannot send a receipt", "peer", t.Peer.ID, "err", err)
	}
}

// Downloaders returns the peers that have lately sent a receipt for a root, the earliest first.
func (h *Holders) Downloaders(root cid.Cid) []peer.ID {
	h.written.mu.Lock()
	defer h.written.mu.Unlock()
	if i := h.written.index(root); i >= 0 {
		return slices.Clone(h.written.roots[i].peers)
	}
	return nil
}

// Downloaded returns the roots with a new receipt.
func (h *Holders) Downloaded() (roots []cid.Cid) {
	h.written.mu.Lock()
	defer h.written.mu.Unlock()
	for _, r := range h.written.roots {
		if time.Since(r.latest) < receiptNewsTime {
			roots = append(roots, r.root)
		}
	}
	return roots
}

// A receiptLog lists the peers that have written the content of an issued ticket. It outlasts their connections.
type receiptLog struct {
	mu    sync.Mutex     // guards the following field
	roots []rootReceipts // by the time of the latest receipt
}

type rootReceipts struct {
	root   cid.Cid
	peers  []peer.ID
	latest time.Time
}

// index needs mu.
func (l *receiptLog) index(root cid.Cid) int {
	return slices.IndexFunc(l.roots, func(r rootReceipts) bool { return r.root == root })
}

func (l *receiptLog) add(root cid.Cid, p peer.ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := rootReceipts{root: root, latest: time.Now()}
	if i := l.index(root); i >= 0 {
		r.peers = l.roots[i].peers
		l.roots = slices.Delete(l.roots, i, i+1)
	}

	if !slices.Contains(r.peers, p) {
		r.peers = append(r.peers[max(0, len(r.peers)+1-receiptsMax):], p)
	}
	l.roots = append(l.roots[max(0, len(l.roots)+1-receiptRootsMax):], r)
}
