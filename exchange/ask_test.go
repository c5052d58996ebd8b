package exchange_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
)

// TestAsk: a peer says what it has and what not, small blocks and large ones, as often as it is asked.
func TestAsk(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	store, here := blockstore.NewMem(), blockstore.NewMem()
	small, large := fill(t, store, 1, 100)[0], fill(t, store, 1, 100<<10)[0]
	lacking := fill(t, blockstore.NewMem(), 1, 200)[0]
	seed, h := loopback(t), loopback(t)
	run(t, seed, exchange.Options{Store: store})
	x := run(t, h, exchange.Options{Store: here})
	if _, err := x.Ask(ctx, seed.ID(), small); !errors.Is(err, exchange.ErrNotHeard) {
		t.Errorf("asked one who is not connected: %v", err)
	}
	connect(t, h, seed)
	for range 2 {
		for c, want := range map[string]struct {
			of  func() (bool, error)
			has bool
		}{
			"small":   {func() (bool, error) { return x.Ask(ctx, seed.ID(), small) }, true},
			"large":   {func() (bool, error) { return x.Ask(ctx, seed.ID(), large) }, true},
			"lacking": {func() (bool, error) { return x.Ask(ctx, seed.ID(), lacking) }, false},
		} {
			if has, err := want.of(); err != nil || has != want.has {
				t.Errorf("%s: got %t, %v", c, has, err)
			}
		}
	}
	if junk := x.Stats().JunkBytes; junk > 0 {
		t.Errorf("%d bytes were taken for junk", junk)
	}
	if _, err := here.Size(ctx, large); err == nil {
		t.Error("it was fetched")
	}
}

// A peer is asked as soon as it is connected, before the host has learned what it speaks.
func TestAskUnidentified(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	store := blockstore.NewMem()
	c := fill(t, store, 1, 100)[0]
	seed, silent, h := loopback(t), loopback(t), loopback(t)
	seed.RemoveStreamHandler(identify.ID)
	h.RemoveStreamHandler(identify.IDPush)
	h.RemoveStreamHandler(identify.ID) // or the seed might speak first
	seed.RemoveStreamHandler(identify.IDPush)
	run(t, seed, exchange.Options{Store: store})
	x := run(t, h, exchange.Options{Store: blockstore.NewMem()})
	connect(t, h, seed)
	if has, err := x.Ask(ctx, seed.ID(), c); !has || err != nil {
		t.Errorf("got %t, %v", has, err)
	}
	connect(t, h, silent)
	if _, err := x.Ask(ctx, silent.ID(), c); !errors.Is(err, exchange.ErrNotHeard) {
		t.Errorf("asked one who exchanges no blocks: %v", err)
	}
}

// Identify may deliver an old list of a starting peer's protocols after its wants. They are still answered.
func TestAskDespiteStaleIdentify(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	store := blockstore.NewMem()
	cids := fill(t, store, 10, 100)
	seed, h := loopback(t), loopback(t)
	seed.RemoveStreamHandler(identify.IDPush)
	run(t, seed, exchange.Options{Store: store})
	x := run(t, h, exchange.Options{Store: blockstore.NewMem()})
	connect(t, h, seed)
	identified, err := seed.EventBus().Emitter(new(event.EvtPeerIdentificationCompleted))
	if err != nil {
		t.Fatal(err)
	}
	defer identified.Close()
	for _, c := range cids {
		if has, err := x.Ask(ctx, seed.ID(), c); !has || err != nil {
			t.Fatalf("got %t, %v", has, err)
		}
		err := errors.Join(seed.Peerstore().SetProtocols(h.ID(), identify.ID), identified.Emit(event.EvtPeerIdentificationCompleted{Peer: h.ID()}))
		if err != nil {
			t.Fatal(err)
		}
	}
}
