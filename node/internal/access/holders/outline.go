package holders

import (
	"context"
	"slices"
	"sync"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
)

// This file serves a fetch that learns the outline of a tree before its content, or instead of it.

// AwaitNodes waits for the inner nodes of the DAG that is being fetched, if a swarm sends them.
func (r *Reader) AwaitNodes(ctx context.Context) error {
	r.mu.Lock()
	s := r.last
	r.mu.Unlock()
	return s.AwaitNodes(ctx)
}

// Sources are the peers that a reader may ask about its blocks outside the exchange.
type Sources struct {
	r      *Reader
	search sync.Once
}

// Sources returns the sources of a reader that does not act for a stranger.
func (r *Reader) Sources() *Sources { return &Sources{r: r} }

// Find returns the issuer of a block's ticket, and the peers that have sent blocks in the same way. There are none if all
// blocks so far were in the store. It then greets the issuer, or fetches the first node again.
func (f *Sources) Find(ctx context.Context, c cid.Cid) []peer.ID {
	s, err := f.r.sessionFor(ctx, c)
	if err != nil {
		return nil // Get reports it
	}
	if known := f.known(s); len(known) > 0 {
		return known
	}

	root := f.r.root()
	if s.ticket != nil {
		f.search.Do(func() { f.r.h.greet(ctx, s.ticket.Peer, s.ticket) })
	} else if root.Defined() && root != c && !f.r.route(root).private {
		f.search.Do(func() { _, _, _ = s.Refetch(ctx, root) })
	}
	return f.known(s)
}

// Regain waits for a source of a block as the fetch itself would, and reports whether one is back. It fetches the first
// node again, which costs no content.
func (f *Sources) Regain(ctx context.Context, c cid.Cid) bool {
	root := f.r.root()
	s, err := f.r.sessionFor(ctx, c)
	if err != nil || s.wait == nil || !root.Defined() || root == c {
		return false
	}
	if rootSession, _ := f.r.sessionFor(ctx, root); rootSession != s { // these sources may not learn of the root
		return false
	}

	_, _, err = s.refetch(ctx, root)
	return err == nil
}

func (f *Sources) known(s *session) (peers []peer.ID) {
	if t := s.ticket; t != nil && f.r.h.mayLearnCIDs(t.Peer.ID, t) {
		peers = append(peers, t.Peer.ID)
	}
	for _, source := range s.Progress().Sources {
		if source.Bytes > 0 && !slices.Contains(peers, source.Peer) {
			peers = append(peers, source.Peer)
		}
	}
	return peers
}

// MayLearn reports whether the reader would ask a peer for a block.
func (f *Sources) MayLearn(ctx context.Context, p peer.ID, c cid.Cid) bool {
	s, err := f.r.sessionFor(ctx, c)
	if err != nil {
		return false
	}
	if s.ticket == nil {
		return !f.r.h.isOutsider(p) && f.r.h.net.Neighbours.Clearance(p, c).Allows()
	}
	return f.r.h.mayLearnCIDs(p, s.ticket)
}
