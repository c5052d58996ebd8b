package meshsync

import (
	"context"
	"crypto/ed25519"
	"testing"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/carrier"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/station"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// connectedHost is connected to every peer.
type connectedHost struct {
	host.Host
	streams chan peer.ID // gets the peer of each new stream
}

func (h connectedHost) NewStream(_ context.Context, to peer.ID, _ ...protocol.ID) (network.Stream, error) {
	h.streams <- to
	return nil, network.ErrReset
}

func (connectedHost) Network() network.Network { return connectedNetwork{} }

type connectedNetwork struct{ network.Network }

func (connectedNetwork) Connectedness(peer.ID) network.Connectedness { return network.Connected }

// Run drops the partner of a removed device, and may be faster than the goroutine that has removed it.
func TestRemovedDeviceIsNotifiedAfterItsPartnerWasDropped(t *testing.T) {
	h := connectedHost{streams: make(chan peer.ID, 1)}
	m := meshOn(h)
	flush := m.o.Station.OpenLingering(t.Context())
	removed := commit.Author{1}

	m.NewDoc(carrier.New(new(stored.Doc), m.o.Station)).notifyRemoved(removed)
	flush()

	if p := m.partners.all[removed]; p == nil || len(h.streams) == 0 || <-h.streams != roster.Peer(removed) {
		t.Error("no news is sent to the removed device")
	}
}

func meshOn(h host.Host) *Mesh {
	set := stored.NewSet(stored.Options{Key: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))})
	return New(Options{Set: set, Station: &station.Station{Options: station.Options{Host: h}}})
}
