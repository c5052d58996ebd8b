package exchange_test

import (
	"context"
	"errors"
	"iter"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
)

// finder names fixed peers.
type finder []peer.AddrInfo

func (f finder) FindProviders(context.Context, cid.Cid) iter.Seq2[peer.AddrInfo, error] {
	return func(yield func(peer.AddrInfo, error) bool) {
		for _, p := range f {
			if !yield(p, nil) {
				return
			}
		}
	}
}

func TestMissingContentFailsWithReason(t *testing.T) {
	inWorld(t, 50*time.Millisecond, func(w *world) {
		missing := fill(t, blockstore.NewMem(), 1, 100)[0]
		dead := w.host(100*mbit, 100*mbit)
		info := peer.AddrInfo{ID: dead.ID(), Addrs: dead.Addrs()}
		dead.Close()
		home := peer.AddrInfo{ID: dead.ID(), Addrs: []ma.Multiaddr{
			ma.StringCast("/ip4/127.0.0.1/udp/4001/quic-v1"), ma.StringCast("/ip4/192.168.1.2/udp/4001/quic-v1"),
		}}
		for _, c := range []struct {
			finder  exchange.Finder
			peers   int
			phase   exchange.Phase
			private bool
		}{
			{nil, 0, exchange.PhaseNoPeers, false},
			{nil, 2, exchange.PhaseNoProviders, false},
			{finder{}, 1, exchange.PhaseNoProviders, false},
			{finder{info}, 1, exchange.PhaseUndialable, false},
			{finder{home}, 1, exchange.PhaseUndialable, true},
		} {
			h := w.host(100*mbit, 100*mbit)
			x := w.run(h, exchange.Options{Finder: c.finder})
			for range c.peers {
				connect(t, h, w.seed(100*mbit, 100*mbit, blockstore.NewMem()))
			}
			synctest.Wait()
			began := time.Now()
			_, err := x.Session(w.ctx).Get(w.ctx, missing)
			var missing *exchange.NotFoundError
			if !errors.As(err, &missing) || !errors.Is(err, block.ErrNotFound) || missing.Reason.Phase != c.phase || missing.Private() != c.private {
				t.Errorf("got %v, want phase %q, private %t", err, c.phase, c.private)
			}
			t.Logf("%v after %v", err, time.Since(began))
		}
	})
}

// TestProviderIsFoundAndDialed fetches from a peer that only the finder knows.
func TestProviderIsFoundAndDialed(t *testing.T) {
	inWorld(t, 50*time.Millisecond, func(w *world) {
		store := blockstore.NewMem()
		cids := fill(t, store, 20, 100<<10)
		seed := w.seed(100*mbit, 100*mbit, store)
		x := w.run(w.host(100*mbit, 100*mbit), exchange.Options{Finder: finder{{ID: seed.ID(), Addrs: seed.Addrs()}}})
		began := time.Now()
		getAll(w.ctx, t, x.Session(w.ctx), cids)
		t.Logf("took %v", time.Since(began))
	})
}

// TestLatePeer: a want of a session without peers is asked of one that connects.
func TestLatePeer(t *testing.T) {
	inWorld(t, 50*time.Millisecond, func(w *world) {
		store := blockstore.NewMem()
		cids := fill(t, store, 20, 1000)
		seed, h := w.seed(100*mbit, 100*mbit, store), w.host(100*mbit, 100*mbit)
		x := w.run(h, exchange.Options{})
		time.AfterFunc(time.Second, func() { h.Connect(w.ctx, peer.AddrInfo{ID: seed.ID(), Addrs: seed.Addrs()}) })
		getAll(w.ctx, t, x.Session(w.ctx), cids)
	})
}

func TestSessionEnds(t *testing.T) {
	h := loopback(t)
	x := run(t, h, exchange.Options{})
	c := fill(t, blockstore.NewMem(), 1, 10)[0]
	ctx, cancel := context.WithCancel(context.Background())
	s := x.Session(ctx)
	time.AfterFunc(50*time.Millisecond, cancel)
	if _, err := s.Get(context.Background(), c); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
	short, cancel2 := context.WithTimeout(context.Background(), 50*time.Millisecond)
	defer cancel2()
	if _, err := x.Session(context.Background()).Get(short, c); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v", err)
	}
	// A deadline reaches the session before a context that a Get has derived from its own.
	var timeout *exchange.TimeoutError
	if _, err := x.Session(short).Get(context.Background(), c); !errors.As(err, &timeout) {
		t.Errorf("got %v", err)
	}
	waitFor(t, func() bool { s := x.Stats(); return s.Wants == 0 && s.Waiting == 0 })
}
