package p2phost

import (
	"testing"

	"github.com/libp2p/go-libp2p/core/network"
	rcmgr "github.com/libp2p/go-libp2p/p2p/host/resource-manager"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"
)

// A peer that often restarts on new ports leaves dead QUIC addresses behind, and each dial of one counts as a
// connection until it times out.
func TestDialsDoNotLockOutTheirPeer(t *testing.T) {
	resources, err := rcmgr.NewResourceManager(rcmgr.NewFixedLimiter(limitsFor(0, 384)), rcmgr.WithMetricsDisabled())
	if err != nil {
		t.Fatal(err)
	}
	defer resources.Close()
	open := func(direction network.Direction) {
		t.Helper()
		scope, err := resources.OpenConnection(direction, false, ma.StringCast("/ip4/127.0.0.1/udp/1/quic-v1"))
		if err == nil {
			err = scope.SetPeer("follower")
		}
		if err != nil {
			t.Fatalf("%s connection: %v", direction, err)
		}
	}
	for range swarm.DefaultPerPeerRateLimit {
		open(network.DirOutbound)
	}
	open(network.DirInbound)
}
