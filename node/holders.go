package node

import (
	"bytes"
	"context"
	"iter"
	"sync"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/exchange"
)

// ticketsMax is how many tickets of others a node remembers. The oldest make room.
const ticketsMax = 256

// holders finds peers for the exchange: by the name of what is wanted, but for what was shared by ticket.
// Strangers hear no name of that. Its holders are found by a key that only those know who have the ticket.
type holders struct {
	exchange.Finder                                      // of all else; nil when offline
	connect         func(context.Context, peer.AddrInfo) // the same

	fetching chan fetching // see Node.meeting

	mu    sync.RWMutex // guards the following fields
	roots map[cid.Cid]ticketed
	last  uint64
}

// ticketed is content that only those find who have a ticket.
type ticketed struct {
	key    cid.Cid
	public bool          // it is found by its name too
	maker  peer.AddrInfo // of the ticket; nobody if that is this node
	nth    uint64        // that was added
}

func newHolders() *holders {
	return &holders{fetching: make(chan fetching, meetingsMax), roots: make(map[cid.Cid]ticketed)}
}

// add has a root found by another key.
func (h *holders) add(root cid.Cid, x ticketed) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if old, known := h.roots[root]; known && old.maker.ID == "" && x.maker.ID != "" {
		return // it is shared here
	}
	h.last++
	x.nth = h.last
	h.roots[root] = x
	given, oldest := 0, root
	for r, o := range h.roots {
		if o.maker.ID == "" {
			continue
		}
		if given++; o.nth < h.roots[oldest].nth {
			oldest = r
		}
	}
	if given > ticketsMax {
		delete(h.roots, oldest)
	}
}

// remove has a root found by its name again.
func (h *holders) remove(root cid.Cid) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.roots, root)
}

// of returns what is known of a root that is found by ticket alone.
func (h *holders) of(root cid.Cid) (x ticketed, ok bool) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	x, ok = h.roots[root]
	return x, ok && !x.public
}

// byKey returns the root that is found by a key.
func (h *holders) byKey(key cid.Cid) (root cid.Cid, ok bool) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	for root, x := range h.roots {
		if bytes.Equal(x.key.Hash(), key.Hash()) {
			return root, true
		}
	}
	return cid.Undef, false
}

// FindProviders implements exchange.Finder.
func (h *holders) FindProviders(ctx context.Context, c cid.Cid) iter.Seq2[peer.AddrInfo, error] {
	x, ok := h.of(c)
	if !ok {
		return h.Finder.FindProviders(ctx, c)
	}
	return func(yield func(peer.AddrInfo, error) bool) {
		if x.maker.ID != "" && !yield(x.maker, nil) {
			return
		}
		var dials sync.WaitGroup
		defer dials.Wait()
		for p, err := range h.Finder.FindProviders(ctx, x.key) {
			if err == nil && p.ID == x.maker.ID {
				// It may have moved. The exchange dials a peer once, and has begun with the ticket's addresses.
				dials.Go(func() { h.connect(ctx, p) })
			}
			if !yield(p, err) {
				return
			}
		}
	}
}

// fetches says that something is fetched until done is closed.
func (h *holders) fetches(root cid.Cid, done <-chan struct{}) {
	if _, ok := h.of(root); !ok {
		return
	}
	select {
	case h.fetching <- fetching{root, done}:
	default: // many are
	}
}

// unlisted are the roots that are found by ticket alone.
func (h *holders) unlisted() (roots []cid.Cid) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	for root, x := range h.roots {
		if !x.public {
			roots = append(roots, root)
		}
	}
	return roots
}
