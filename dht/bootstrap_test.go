package dht_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/dht"
)

func TestDroppedNodeBacksOff(t *testing.T) {
	for _, kept := range []time.Duration{10 * time.Millisecond, 200 * time.Millisecond, 3 * time.Second} {
		inLab(t, func(t *testing.T, l *lab) {
			var dials atomic.Int64
			dropping := &network.NotifyBundle{ConnectedF: func(_ network.Network, c network.Conn) {
				dials.Add(1)
				time.AfterFunc(kept, func() { _ = c.Close() })
			}}
			server := l.host(nil)
			defer server.Close()
			server.Network().Notify(dropping)
			n := l.start(nil, dht.Options{Bootstrap: []peer.AddrInfo{{ID: server.ID(), Addrs: server.Addrs()}}})

			time.Sleep(5 * time.Minute)
			if got := dials.Load(); got < 5 || got > 20 {
				t.Errorf("%d dials in 5 minutes of a peer that drops them after %v, want 5 to 20", got, kept)
			}

			// A lookup does not wait for the backoff.
			server.Network().StopNotify(dropping)
			time.Sleep(kept + time.Second)
			l.run(server, dht.Options{})
			for _, err := range n.FindProviders(t.Context(), cidOf(t, "anything")) {
				t.Errorf("lookup once the peer keeps connections: %v", err)
			}
		})
	}
}
