package p2phost

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"testing"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/test"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/relay"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node/internal/host/proxyws"
)

func TestDeadRelaysDelayNoLiveOne(t *testing.T) {
	open := func(options ...libp2p.Option) host.Host {
		h, err := libp2p.New(append(options, libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"))...)
		must.Get(h, err)
		t.Cleanup(func() { h.Close() })
		return h
	}
	dialer, live, home := open(dialling(proxyws.FromEnvironment(slog.Default()))), open(), open()
	service, err := relay.New(live)
	must.Get(service, err)
	defer service.Close()
	must.Get(client.Reserve(t.Context(), home, *host.InfoFromHost(live)))

	to := peer.AddrInfo{ID: home.ID(), Addrs: []ma.Multiaddr{ma.StringCast(fmt.Sprint(live.Addrs()[0], "/p2p/", live.ID(), "/p2p-circuit"))}}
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
