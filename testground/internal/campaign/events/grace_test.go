//go:build campaign

package events

import (
	"io"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// The protocol of this test repeats nothing, so only the grace period lets its request finish.
func TestGracePeriodOfARelayedConnection(t *testing.T) {
	for _, directLasts := range []bool{true, false} {
		inWorld(t, func(t *testing.T, w *world) {
			w.open(t, event{relayed: true}, "")
			w.server.host.SetStreamHandler("/slow", func(s network.Stream) { time.Sleep(4 * time.Second); s.Write([]byte{1}) })
			s := must.Get(w.client.host.NewStream(w.ctx, w.server.ID(), "/slow"))
			w.connect()
			if _, err := io.ReadFull(s, make([]byte, 1)); err != nil {
				t.Fatal(err)
			}
			for _, c := range w.client.host.Network().ConnsToPeer(w.server.ID()) {
				if !directLasts && !maddr.IsRelayed(c.RemoteMultiaddr()) {
					c.Close()
				}
			}
			if time.Sleep(2 * time.Second); s.Conn().IsClosed() != directLasts {
				t.Errorf("the direct connection lasts: %t; the relayed one is closed: %t", directLasts, !directLasts)
			}
		})
	}
}
