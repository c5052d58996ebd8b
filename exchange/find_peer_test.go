package exchange_test

import (
	"context"
	"iter"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
)

// movedProviders is a router whose records have lost their addresses. It takes a second to find a peer.
type movedProviders []host.Host

func (m movedProviders) FindProviders(context.Context, cid.Cid) iter.Seq2[peer.AddrInfo, error] {
	return func(yield func(peer.AddrInfo, error) bool) {
		for _, h := range m {
			if !yield(peer.AddrInfo{ID: h.ID()}, nil) {
				return
			}
		}
	}
}

func (m movedProviders) FindPeer(_ context.Context, id peer.ID) iter.Seq2[peer.AddrInfo, error] {
	return func(yield func(peer.AddrInfo, error) bool) {
		time.Sleep(time.Second) // of virtual time
		for _, h := range m {
			if h.ID() == id {
				yield(peer.AddrInfo{ID: id, Addrs: h.Addrs()}, nil)
			}
		}
	}
}

// More providers have moved than are looked up at a time, and each has one block.
func TestEveryMovedProviderIsLookedUp(t *testing.T) {
	inWorld(t, 50*time.Millisecond, func(w *world) {
		all := blockstore.NewMem()
		cids := fill(t, all, 12, 1000)
		var router movedProviders
		for _, c := range cids {
			h, store := w.host(100*mbit, 100*mbit), blockstore.NewMem()
			b, err := all.Get(w.ctx, c)
			if err != nil {
				t.Fatal(err)
			}
			if err := store.Put(w.ctx, b); err != nil {
				t.Fatal(err)
			}
			w.run(h, exchange.Options{Store: store})
			router = append(router, h)
		}

		x := w.run(w.host(100*mbit, 100*mbit), exchange.Options{Finder: router, Public: router})
		s := x.Session(w.ctx)
		s.Prefetch(w.ctx, cids...)
		for _, c := range cids {
			if _, err := s.Get(w.ctx, c); err != nil {
				t.Error(err)
			}
		}
	})
}
