package meshsync

import (
	"context"
	"crypto/ed25519"
	"testing"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/syncer"
)

// connectedHost is connected to every peer.
type connectedHost struct{ host.Host }

func (connectedHost) Network() network.Network { return connectedNetwork{} }

type connectedNetwork struct{ network.Network }

func (connectedNetwork) Connectedness(peer.ID) network.Connectedness { return network.Connected }

// Run drops the partner of a removed device, and may be faster than the goroutine that has removed it.
func TestRemovedDeviceIsNotifiedAfterItsPartnerWasDropped(t *testing.T) {
	m := New(Options{
		Key:       ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)),
		Host:      connectedHost{},
		Online:    func() bool { return true },
		Lingering: func(func(context.Context)) bool { return true },
	})
	removed := commit.Author{1}

	m.NewDoc(syncer.Doc{}).notifyRemoved(removed)

	if p := m.partners.all[removed]; p == nil || len(p.feed.backlog) == 0 {
		t.Error("no news waits for the removed device")
	}
}
