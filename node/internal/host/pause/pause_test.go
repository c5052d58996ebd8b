package pause_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/conngater"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/node/internal/host/pause"
)

func newHost(t *testing.T, listen string) (*pause.Gate, host.Host) {
	g := pause.New()
	gater, limits := g.Wrap(new(conngater.BasicConnectionGater), new(network.NullResourceManager))
	h, err := libp2p.New(libp2p.ConnectionGater(gater), libp2p.ResourceManager(limits), libp2p.ListenAddrStrings(listen), libp2p.DisableRelay())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { h.Close() })
	if err := g.Pause(); !errors.Is(err, pause.ErrForeignHost) {
		t.Fatalf("without a host: %v", err)
	}
	g.Attach(pause.Options{Host: h, OnChange: func(bool) {}, Skip: func(peer.ID) bool { return false }})
	return g, h
}

func TestAPausedHostCompletesNoHandshake(t *testing.T) {
	g, h := newHost(t, "/ip4/127.0.0.1/udp/0/quic-v1")
	_, other := newHost(t, "/ip4/127.0.0.1/udp/0/quic-v1")
	if err := g.Pause(); err != nil {
		t.Fatal(err)
	}
	other.Peerstore().AddAddrs(h.ID(), h.Addrs(), time.Hour)
	if _, err := other.Network().DialPeer(t.Context(), h.ID()); err == nil {
		t.Error("the dial has succeeded")
	}
}

func TestResumeRestartsTasksAndLostListeners(t *testing.T) {
	g, h := newHost(t, "/ip4/127.0.0.1/tcp/0")
	periods := make(chan context.Context)
	go g.While(t.Context(), func(ctx context.Context) error {
		periods <- ctx
		<-ctx.Done()
		return ctx.Err()
	})

	first := <-periods
	if err := g.Pause(); err != nil || first.Err() == nil {
		t.Fatalf("the task still runs, or: %v", err)
	}
	if err := h.Connect(t.Context(), peer.AddrInfo{ID: "other"}); !errors.Is(err, swarm.ErrGaterDisallowedConnection) {
		t.Errorf("a dial during the pause: %v", err)
	}
	port := h.Network().ListenAddresses()[0]
	h.Network().(*swarm.Swarm).ListenClose(port)
	if err := g.Resume(); err != nil || !ma.Contains(h.Network().ListenAddresses(), port) {
		t.Fatalf("the port is still closed, or: %v", err)
	}
	if second := <-periods; second.Err() != nil {
		t.Error("the task was not restarted")
	}
}
