package dht

import (
	"context"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// crossCheckProviders streams the providers that a cross-check finds. The cross-check begins when the ordinary
// lookup has ended, or after slowLookupTime.
func (d *DHT) crossCheckProviders(ctx context.Context, c *core, hash multihash.Multihash, ended <-chan struct{}) <-chan peer.AddrInfo {
	providers := make(chan peer.AddrInfo)
	onAnswer := func(answer *pb.Message) {
		for _, p := range pb.PBPeersToPeerInfos(answer.ProviderPeers) {
			select {
			case providers <- *p:
			case <-ctx.Done():
			}
		}
	}
	go func() {
		defer close(providers)
		slow, cancel := d.pacer.within(ctx, slowLookupTime)
		defer cancel()
		notify.Wait(slow, ended)
		d.crossCheck(ctx, c, pb.NewMessage(pb.Message_GET_PROVIDERS, hash, 0), onAnswer)
	}()
	return providers
}
