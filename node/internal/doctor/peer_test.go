package doctor

import (
	"fmt"
	"testing"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/relay"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/net/dialerr"
	"github.com/p2pnode/p2pnode/node/internal/host/nat"
)

func loopbackHost(t *testing.T) host.Host {
	t.Helper()
	h, err := libp2p.New(libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"), libp2p.DisableMetrics())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { h.Close() })
	return h
}

// A limited relay carries no blocks, so a peer that is connected only through one is a problem.
func TestLimitedConnectionIsAProblem(t *testing.T) {
	h, carrier, other := loopbackHost(t), loopbackHost(t), loopbackHost(t)
	r, err := relay.New(carrier)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if _, err := client.Reserve(t.Context(), other, *host.InfoFromHost(carrier)); err != nil {
		t.Fatal(err)
	}
	d := Doctor{Network: Network{Host: h, Paths: nat.NewPaths(h.Network(), nat.Streams{})}}
	circuit := ma.StringCast(fmt.Sprintf("%s/p2p/%s/p2p-circuit", carrier.Addrs()[0], carrier.ID()))
	if err := h.Connect(t.Context(), peer.AddrInfo{ID: other.ID(), Addrs: []ma.Multiaddr{circuit}}); err != nil {
		t.Fatal(err)
	}
	f := d.connection(h.Network().ConnsToPeer(other.ID())[0], false)
	if f.State != Problem || f.Path != string(nat.Relayed) || f.Cause != string(dialerr.Limited) {
		t.Errorf("got %+v", f)
	}
}
