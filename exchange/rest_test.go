package exchange_test

import (
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
)

// A member that restarts while the peer's first frame is under way takes the peer's old control stream for a new one.
// The two must not go on restarting each other, whether one of them downloads or both.
func TestCrossedRestartsEnd(t *testing.T) {
	const (
		rtt      = 100 * time.Millisecond
		patience = 4 * time.Second // two pauses, and the transfer
	)
	for _, mutual := range []bool{false, true} {
		for _, after := range []time.Duration{rtt / 4, rtt * 3 / 4} {
			t.Run(fmt.Sprintf("mutual=%t/after=%v", mutual, after), func(t *testing.T) {
				inWorld(t, rtt, func(w *world) {
					t := w.t
					annsStore, bobsStore := blockstore.NewMem(), blockstore.NewMem()
					annsFile := file(t, annsStore, 1, 1<<20, 64<<10)
					bobsFile := file(t, bobsStore, 2, 1<<20, 64<<10)
					annsHost, bobsHost := w.host(100*mbit, 100*mbit), w.host(100*mbit, 100*mbit)
					ann := w.run(annsHost, exchange.Options{Links: linksOf, Store: annsStore})
					bob := w.run(bobsHost, exchange.Options{Links: linksOf, Store: bobsStore})
					connect(t, annsHost, bobsHost)
					connect(t, bobsHost, annsHost)

					// No block is asked for by its CID, since bitswap would then stand in for the swarm.
					ann.Session(w.ctx).FetchDAG(bobsFile, exchange.FetchOptions{})
					if mutual {
						bob.Session(w.ctx).FetchDAG(annsFile, exchange.FetchOptions{})
					}
					time.AfterFunc(after, func() { ann.Rejoin(w.ctx, bobsHost.ID()) })
					time.Sleep(patience)

					wantLeaves(t, annsStore, leavesOf(t, bobsStore, bobsFile))
					if mutual {
						wantLeaves(t, bobsStore, leavesOf(t, annsStore, annsFile))
					}
				})
			})
		}
	}
}

// A host resets a stream before any handler if it exceeds a resource limit, or names its protocol too late. If that is
// the seed's first control stream, the seed restarts, and the downloader has no stream whose end could tell it so.
func TestRestartOfAnUnheardPeerIsNoticed(t *testing.T) {
	const (
		rtt      = 100 * time.Millisecond
		heldUp   = 10 * time.Second
		patience = heldUp + 40*time.Second // the next stall after the longest backoff, and the transfer
	)
	inWorld(t, rtt, func(w *world) {
		t := w.t
		seedsStore, mine := blockstore.NewMem(), blockstore.NewMem()
		root := file(t, seedsStore, 1, 1<<20, 64<<10)
		seedsHost, myHost := w.host(100*mbit, 100*mbit), &deafHost{Host: w.host(100*mbit, 100*mbit), until: time.Now().Add(heldUp)}
		seed := w.run(seedsHost, exchange.Options{Links: linksOf, Store: seedsStore})
		x := w.run(myHost, exchange.Options{Links: linksOf, Store: mine})
		connect(t, myHost, seedsHost)

		// As with a ticket, the seed is known to have the file, so its answer is awaited through stalls.
		session := x.Session(w.ctx)
		session.Restrict(func(p peer.ID) bool { return p == seedsHost.ID() })
		session.FetchDAG(root, exchange.FetchOptions{})
		time.AfterFunc(time.Until(myHost.until), func() { seed.Rejoin(w.ctx, myHost.ID()) })
		time.Sleep(patience)

		wantLeaves(t, mine, leavesOf(t, seedsStore, root))
	})
}

// deafHost hands no stream to its handler that arrives before a time.
type deafHost struct {
	host.Host
	until time.Time
}

func (h *deafHost) SetStreamHandler(id protocol.ID, handle network.StreamHandler) {
	h.Host.SetStreamHandler(id, func(s network.Stream) {
		if time.Now().Before(h.until) {
			io.Copy(io.Discard, s)
			s.Reset()
			return
		}
		handle(s)
	})
}

func wantLeaves(t *testing.T, store blockstore.Store, leaves []cid.Cid) {
	t.Helper()
	for i, c := range leaves {
		if _, err := store.Get(t.Context(), c); err != nil {
			t.Fatalf("leaf %d of %d has not arrived: %v", i, len(leaves), err)
		}
	}
}
