package p2phost

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/test"
	"github.com/libp2p/go-libp2p/p2p/net/connmgr"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/relay"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node/internal/host/patch"
	"github.com/p2pnode/p2pnode/node/internal/host/proxyws"
)

func loopbackHost(t *testing.T, options ...libp2p.Option) host.Host {
	h := must.Get(libp2p.New(append(options, libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"))...))
	t.Cleanup(func() { h.Close() })
	return h
}

func circuitDialer(t *testing.T, options ...libp2p.Option) host.Host {
	return loopbackHost(t, append(options, patch.LimitDials, dialling(proxyws.FromEnvironment(slog.Default())))...)
}

// behindRelays returns a peer with the address of a circuit through each of some new relays.
func behindRelays(t *testing.T, count int, options ...relay.Option) peer.AddrInfo {
	home := loopbackHost(t)
	info := peer.AddrInfo{ID: home.ID()}
	for range count {
		h := loopbackHost(t)
		service := must.Get(relay.New(h, options...))
		t.Cleanup(func() { service.Close() })
		must.Get(client.Reserve(t.Context(), home, *host.InfoFromHost(h)))
		info.Addrs = append(info.Addrs, ma.StringCast(fmt.Sprint(h.Addrs()[0], "/p2p/", h.ID(), "/p2p-circuit")))
	}
	return info
}

// stallFirst is an access list for relays, with which the first request for a circuit gets no answer.
type stallFirst struct {
	asked atomic.Bool
	end   <-chan struct{}
}

func (*stallFirst) AllowReserve(peer.ID, ma.Multiaddr) bool { return true }

func (s *stallFirst) AllowConnect(peer.ID, ma.Multiaddr, peer.ID) bool {
	if !s.asked.Swap(true) {
		<-s.end
	}
	return true
}

func TestSlowRelayDelaysNoOther(t *testing.T) {
	dialer := circuitDialer(t)
	to := behindRelays(t, 4, relay.WithACL(&stallFirst{end: t.Context().Done()}))

	ctx, cancel := context.WithTimeout(t.Context(), client.DialRelayTimeout) // before the first request has failed
	defer cancel()
	must.Succeed(t, dialer.Connect(ctx, to))
	if conns := dialer.Network().ConnsToPeer(to.ID); len(conns) != 1 {
		t.Errorf("got %d connections, want 1", len(conns))
	}
}

func TestTrimmingSparesTheRelayOfACircuit(t *testing.T) {
	trimmer := must.Get(connmgr.NewConnManager(1, 100, connmgr.WithGracePeriod(0)))
	dialer := circuitDialer(t, libp2p.ConnectionManager(trimmer))
	to, other := behindRelays(t, 1), loopbackHost(t)
	must.Succeed(t, dialer.Connect(t.Context(), to), dialer.Connect(t.Context(), *host.InfoFromHost(other)))
	trimmer.TagPeer(to.ID, "download", 100)
	trimmer.TagPeer(other.ID(), "routing", 10)

	trimmer.TrimOpenConns(t.Context())
	via := maddr.RelayID(to.Addrs[0])
	if dialer.Network().Connectedness(via) != network.Connected {
		t.Error("the relay of the most useful peer was trimmed")
	}

	must.Succeed(t, dialer.Network().ClosePeer(to.ID))
	testbed.Await(t, time.Minute, "the end of the relay's protection", func() bool { return !trimmer.IsProtected(via, "") })
}

// The many connections of a lookup must not end a hole punch.
func TestTrimmingSparesALimitedCircuit(t *testing.T) {
	trimmer := must.Get(connmgr.NewConnManager(1, 100, connmgr.WithGracePeriod(0)))
	dialer := circuitDialer(t, libp2p.ConnectionManager(trimmer))
	to, other := behindRelays(t, 1), loopbackHost(t)
	must.Succeed(t, dialer.Connect(t.Context(), to), dialer.Connect(t.Context(), *host.InfoFromHost(other)))
	trimmer.TagPeer(other.ID(), "routing", 10)

	trimmer.TrimOpenConns(t.Context())
	if dialer.Network().Connectedness(to.ID) != network.Limited {
		t.Error("the circuit was trimmed")
	}

	must.Succeed(t, dialer.Network().ClosePeer(to.ID))
	testbed.Await(t, time.Minute, "the end of the peer's protection", func() bool { return !trimmer.IsProtected(to.ID, "") })
}

func TestDeadRelaysDelayNoLiveOne(t *testing.T) {
	dialer, to := circuitDialer(t), behindRelays(t, 1)
	for range 6 {
		gone := test.RandPeerIDFatal(t)
		for range 4 {
			silent, err := net.Listen("tcp", "127.0.0.1:0")
			must.Get(silent, err)
			defer silent.Close()
			to.Addrs = append(to.Addrs, ma.StringCast(fmt.Sprint("/ip4/127.0.0.1/tcp/", silent.Addr().(*net.TCPAddr).Port, "/p2p/", gone, "/p2p-circuit")))
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), client.DialRelayTimeout) // before any dead relay has failed
	defer cancel()
	must.Succeed(t, dialer.Connect(ctx, to))
}
