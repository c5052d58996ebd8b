package p2phost

import (
	"net"
	"testing"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/test"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

func TestARelayThatAnswersComesFirst(t *testing.T) {
	open := func() host.Host {
		h, err := libp2p.New(libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { h.Close() })
		return h
	}
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	at, err := manet.FromNetAddr(silent.Addr())
	if err != nil {
		t.Fatal(err)
	}
	dialer, relay := open(), open()
	gone := ma.StringCast(at.String() + "/p2p/" + test.RandPeerIDFatal(t).String() + "/p2p-circuit")
	live := ma.StringCast(relay.Addrs()[0].String() + "/p2p/" + relay.ID().String() + "/p2p-circuit")
	var c circuits
	c.host.Store(&dialer)
	ranked := c.ranker(swarm.NoDelayDialRanker)([]ma.Multiaddr{gone, live})
	if len(ranked) != 2 || !ranked[0].Addr.Equal(live) || ranked[0].Delay >= ranked[1].Delay {
		t.Errorf("got %v", ranked)
	}
}
