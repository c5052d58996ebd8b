package node_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/network"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/node"
)

// silentDNS never answers.
type silentDNS struct {
	network.MultiaddrDNSResolver
	asked chan struct{}
	ended atomic.Bool
}

func (d *silentDNS) ResolveDNSComponent(ctx context.Context, _ ma.Multiaddr, _ int) ([]ma.Multiaddr, error) {
	select {
	case d.asked <- struct{}{}:
	case <-ctx.Done():
	}
	<-ctx.Done()
	d.ended.Store(true)
	return nil, ctx.Err()
}

func TestADeadNameDelaysNoDial(t *testing.T) {
	server := online(t, node.Options{})
	dns := &silentDNS{asked: make(chan struct{})}
	client := online(t, node.Options{
		Bootstrap: append(server.Addrs(), "/dns4/dead.invalid/tcp/1/p2p/"+server.ID().String()),
		Libp2p:    []libp2p.Option{libp2p.MultiaddrResolver(dns)},
	})
	<-dns.asked
	if err := client.Connect(t.Context(), server.Addrs()[0]); err != nil || dns.ended.Load() {
		t.Errorf("the dial has waited for DNS: %v", err)
	}
}
