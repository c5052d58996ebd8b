package exchange_test

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/control"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// shutOnce lets no dial through but from the second on.
type shutOnce struct{ dials atomic.Int64 }

func (s *shutOnce) InterceptPeerDial(peer.ID) bool                                  { return s.dials.Add(1) > 1 }
func (s *shutOnce) InterceptAddrDial(peer.ID, ma.Multiaddr) bool                    { return true }
func (s *shutOnce) InterceptAccept(network.ConnMultiaddrs) bool                     { return true }
func (s *shutOnce) InterceptUpgraded(network.Conn) (bool, control.DisconnectReason) { return true, 0 }
func (s *shutOnce) InterceptSecured(network.Direction, peer.ID, network.ConnMultiaddrs) bool {
	return true
}

// TestDialAgain: one failed dial is no reason to give the only provider up.
func TestDialAgain(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	store := blockstore.NewMem()
	cids := fill(t, store, 1, 1000)
	seed := loopback(t)
	run(t, seed, exchange.Options{Store: store})
	gate := new(shutOnce)
	h, err := libp2p.New(libp2p.NoListenAddrs, libp2p.ConnectionGater(gate), libp2p.DisableRelay(), libp2p.DisableMetrics())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { h.Close() })
	x := run(t, h, exchange.Options{Store: blockstore.NewMem(), Finder: finder{{ID: seed.ID(), Addrs: seed.Addrs()}}})
	getAll(ctx, t, x.Session(ctx), cids)
	if n := gate.dials.Load(); n < 2 {
		t.Errorf("%d dials", n)
	}
}

// breaksOnce is a host of which the first stream cannot be opened.
type breaksOnce struct {
	host.Host
	opened atomic.Int64
}

func (b *breaksOnce) NewStream(ctx context.Context, p peer.ID, pids ...protocol.ID) (network.Stream, error) {
	if b.opened.Add(1) == 1 {
		b.Network().ClosePeer(p)
		return nil, errors.New("connection closed by the other end")
	}
	return b.Host.NewStream(ctx, p, pids...)
}

// unidentified is a peer that has a block, and does not say who it is.
func unidentified(t *testing.T) (host.Host, []cid.Cid) {
	t.Helper()
	store := blockstore.NewMem()
	cids := fill(t, store, 1, 1000)
	seed := loopback(t)
	run(t, seed, exchange.Options{Store: store})
	seed.RemoveStreamHandler(identify.ID)
	seed.RemoveStreamHandler(identify.IDPush)
	return seed, cids
}

// TestDialAgainWhenClosed: a connection that ends as it begins, as the peer gives up a dial
// of its own, is no reason to give the only provider up.
func TestDialAgainWhenClosed(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	seed, cids := unidentified(t)
	h := &breaksOnce{Host: loopback(t)}
	x := run(t, h, exchange.Options{Store: blockstore.NewMem(), Finder: finder{{ID: seed.ID(), Addrs: seed.Addrs()}}})
	getAll(ctx, t, x.Session(ctx), cids)
	if n := h.opened.Load(); n < 2 {
		t.Errorf("%d streams were opened", n)
	}
}

// TestUnidentified: a provider that could not be identified is asked which protocol it
// speaks.
func TestUnidentified(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	seed, cids := unidentified(t)
	h := loopback(t)
	x := run(t, h, exchange.Options{Store: blockstore.NewMem(), Finder: finder{{ID: seed.ID(), Addrs: seed.Addrs()}}})
	getAll(ctx, t, x.Session(ctx), cids)
}

// refusedOnce is a host whose first dial joins one that was refused during an outage.
type refusedOnce struct {
	host.Host
	dials atomic.Int64
}

func (h *refusedOnce) Connect(ctx context.Context, p peer.AddrInfo) error {
	if h.dials.Add(1) > 1 {
		return h.Host.Connect(ctx, p)
	}
	time.Sleep(4 * time.Second) // virtual
	refused := &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	return &swarm.DialError{DialErrors: []swarm.TransportError{{Address: ma.StringCast("/ip4/20.1.0.7/tcp/4001"), Cause: refused}}}
}

// TestDialAgainAfterAnOutage: a slow refusal by a provider that was connected a moment ago may be stale.
func TestDialAgainAfterAnOutage(t *testing.T) {
	inWorld(t, 20*time.Millisecond, func(w *world) {
		store := blockstore.NewMem()
		cids := fill(w.t, store, 1, 1000)
		seed, h := w.seed(mbit, mbit, store), &refusedOnce{Host: w.host(mbit, mbit)}
		connect(w.t, h.Host, seed)
		must.Succeed(w.t, h.Network().ClosePeer(seed.ID()))
		x := w.run(h, exchange.Options{Finder: finder{{ID: seed.ID(), Addrs: seed.Addrs()}}})
		getAll(w.ctx, w.t, x.Session(w.ctx), cids)
	})
}
