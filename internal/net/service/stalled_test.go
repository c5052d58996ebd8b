package service_test

import (
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// stallingProxy forwards one TCP connection to a server. After stall it takes no more bytes from the client.
func stallingProxy(t *testing.T, server ma.Multiaddr) (addr ma.Multiaddr, stall func()) {
	l := must.Get(manet.Listen(ma.StringCast("/ip4/127.0.0.1/tcp/0")))
	t.Cleanup(func() { l.Close() })
	clients := make(chan net.Conn, 1)
	go func() {
		client, upstream := must.Get(l.Accept()), must.Get(manet.Dial(server))
		t.Cleanup(func() { client.Close(); upstream.Close() })
		clients <- client
		go io.Copy(client, upstream)
		_, _ = io.Copy(upstream, client) // it ends with the stall
	}()
	return l.Multiaddr(), func() { must.Succeed(t, (<-clients).SetReadDeadline(time.Now())) }
}

// On a full TCP connection, yamux cannot even queue the end of a stream.
func TestCloseLeavesAStalledConnectionOpen(t *testing.T) {
	const listen = "/ip4/127.0.0.1/tcp/0"
	client, server := newSide(t, listen), newSide(t, listen)
	must.Get(server.Listen(nil, "test"))
	proxy, stall := stallingProxy(t, server.host.Addrs()[0])
	var conns []net.Conn
	for range 100 {
		conns = append(conns, must.Get(client.Dial(t.Context(), nil, peer.AddrInfo{ID: server.host.ID(), Addrs: []ma.Multiaddr{proxy}}, "test")))
	}

	stall()
	var writers sync.WaitGroup
	for _, c := range conns {
		must.Succeed(t, c.SetWriteDeadline(time.Now().Add(time.Second)))
		writers.Go(func() { _, _ = c.Write(make([]byte, 1<<20)) }) // until the deadline
	}
	writers.Wait()

	client.Close(errClosed)
	if len(client.host.Network().Conns()) == 0 {
		t.Error("Close has waited until the host gave the connection up")
	}
}
