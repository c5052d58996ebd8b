package holders

import (
	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// Transfers lists the exchange's transfers on an online node. One that has lost its sources has the phase
// "waiting", as in Reader.Progress.
func (h *Holders) Transfers() []exchange.Transfer {
	waiting := make(map[cid.Cid]bool)
	h.mu.RLock()
	for w := range h.stalled {
		if root := w.lane.dag.Load(); root != nil && w.waiting.Load() {
			waiting[*root] = true
		}
	}
	h.mu.RUnlock()
	list := h.net.Exchange.Transfers()
	for i := range list {
		if waiting[list[i].Root] {
			list[i].Phase = string(redial.PeerAway)
		}
	}
	return list
}

// listStalled makes a wait visible to Transfers until unlist is called.
func (h *Holders) listStalled(w *wait) (unlist func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stalled[w] = struct{}{}
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		delete(h.stalled, w)
	}
}
