package internet

import (
	"context"
	"iter"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/dht"
)

// startPoll is how often a search checks whether the public DHT has started.
const startPoll = 10 * time.Millisecond

// Router is the node's DHT, but searches the public one too for the key of an internet ticket.
type Router struct {
	*dht.DHT
	Side *Side
	// IsKey reports whether a CID is the key of a ticket. Any other is searched for as content.
	IsKey func(cid.Cid) bool
}

// FindProviders yields the providers of a key. The error of the public search comes last.
func (r Router) FindProviders(ctx context.Context, key cid.Cid) iter.Seq2[peer.AddrInfo, error] {
	border := r.Side.o.Border
	find := r.DHT.FindContent
	if r.IsKey(key) {
		find = r.DHT.FindProviders
	}
	own := withProviderHook(find, border.Admit)
	if !r.Side.o.Tickets.IsInternetKey(key) || !border.isOpen() {
		return own(ctx, key)
	}
	public := withProviderHook(r.Side.findProviders, border.exclude)
	return func(yield func(peer.AddrInfo, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		found := make(chan peer.AddrInfo)
		var searches sync.WaitGroup
		var err error
		searches.Go(func() { _ = forward(own(ctx, key), found) }) // the node's network may have no peers
		searches.Go(func() { err = forward(public(ctx, key), found) })
		go func() { searches.Wait(); close(found) }()
		defer func() {
			cancel()
			for range found { // until both have ended
			}
		}()
		for p := range found {
			if !yield(p, nil) {
				return
			}
		}
		if err != nil {
			yield(peer.AddrInfo{}, err)
		}
	}
}

type search func(context.Context, cid.Cid) iter.Seq2[peer.AddrInfo, error]

// withProviderHook returns a search that passes each provider to note before it is yielded, and so before it is dialled.
func withProviderHook(find search, note func(peer.ID)) search {
	return func(ctx context.Context, key cid.Cid) iter.Seq2[peer.AddrInfo, error] {
		return func(yield func(peer.AddrInfo, error) bool) {
			find(ctx, key)(func(p peer.AddrInfo, err error) bool {
				if err == nil {
					note(p.ID)
				}
				return yield(p, err)
			})
		}
	}
}

func forward(providers iter.Seq2[peer.AddrInfo, error], to chan<- peer.AddrInfo) error {
	for p, err := range providers {
		if err != nil {
			return err
		}
		to <- p
	}
	return nil
}

func (s *Side) findProviders(ctx context.Context, key cid.Cid) iter.Seq2[peer.AddrInfo, error] {
	s.awaitStart(ctx)
	return s.dht.FindProviders(ctx, key)
}

// FindPeer looks up and dials a peer in the public network.
func (s *Side) FindPeer(ctx context.Context, p peer.ID) (peer.AddrInfo, error) {
	s.awaitStart(ctx)
	return s.dht.FindPeer(ctx, p)
}

// awaitStart waits for the public DHT if Run is about to start it.
func (s *Side) awaitStart(ctx context.Context) {
	for s.dht.Stats().Mode == "stopped" && s.o.Border.isOpen() && ctx.Err() == nil {
		time.Sleep(startPoll)
	}
}
