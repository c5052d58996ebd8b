package exchange_test

import (
	"context"
	"errors"
	"iter"
	"strings"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/holepunch"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
)

// thenGone names a provider, and later one that is gone.
type thenGone struct{ first peer.AddrInfo }

func (f thenGone) FindProviders(ctx context.Context, _ cid.Cid) iter.Seq2[peer.AddrInfo, error] {
	return func(yield func(peer.AddrInfo, error) bool) {
		if !yield(f.first, nil) {
			return
		}
		select {
		case <-time.After(6 * time.Second):
			yield(peer.AddrInfo{ID: "gone", Addrs: []ma.Multiaddr{ma.StringCast("/ip4/20.9.9.9/tcp/4001")}}, nil)
		case <-ctx.Done():
		}
	}
}

func TestGoneReceiverDoesNotHideTheCause(t *testing.T) {
	inWorld(t, 40*time.Millisecond, func(w *world) {
		seed, h := w.host(20*mbit, 20*mbit, libp2p.EnableRelay()), w.host(100*mbit, 100*mbit, libp2p.EnableRelay())
		root := file(t, blockstore.NewMem(), 1, 1000, 1000)
		issuer := peer.AddrInfo{ID: seed.ID(), Addrs: []ma.Multiaddr{place(w, seed)}}
		x := w.run(h, exchange.Options{Finder: thenGone{issuer}})
		if _, err := x.Session(w.ctx).Get(w.ctx, root); err == nil || !strings.Contains(err.Error(), "none of 2") || !strings.Contains(err.Error(), "hole punching between the NAT routers failed") {
			t.Errorf("got %v", err)
		}
	})
}

func TestFetchAwaitsTheThirdHolePunch(t *testing.T) {
	inWorld(t, 40*time.Millisecond, func(w *world) {
		seed, h := w.host(20*mbit, 20*mbit, libp2p.EnableRelay()), w.host(100*mbit, 100*mbit, libp2p.EnableRelay())
		store := blockstore.NewMem()
		root := file(t, store, 1, 1000, 1000)
		w.run(seed, exchange.Options{Store: store})
		issuer := peer.AddrInfo{ID: seed.ID(), Addrs: []ma.Multiaddr{place(w, seed)}}
		x := w.run(h, exchange.Options{Finder: only{issuer}})

		seed.SetStreamHandler(holepunch.Protocol, func(s network.Stream) { s.Reset() })
		punched := make(chan error)
		time.AfterFunc(14*time.Second, func() {
			punched <- seed.Connect(network.WithForceDirectDial(w.ctx, "punch"), peer.AddrInfo{ID: h.ID(), Addrs: h.Addrs()})
		})
		_, err := x.Session(w.ctx).Get(w.ctx, root)
		if err := errors.Join(err, <-punched); err != nil {
			t.Error(err)
		}
	})
}

// only names one provider.
type only struct{ provider peer.AddrInfo }

func (f only) FindProviders(context.Context, cid.Cid) iter.Seq2[peer.AddrInfo, error] {
	return func(yield func(peer.AddrInfo, error) bool) { yield(f.provider, nil) }
}
