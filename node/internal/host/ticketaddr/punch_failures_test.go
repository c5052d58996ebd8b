package ticketaddr_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/node/internal/host/ticketaddr"
)

type watched struct {
	network.Network
	watchers chan network.Notifiee
}

func (w watched) Notify(n network.Notifiee) { w.watchers <- n }
func (watched) StopNotify(network.Notifiee) {}

type conn struct {
	network.Conn
	peer  peer.ID
	stats network.Stats
}

func (c conn) RemotePeer() peer.ID     { return c.peer }
func (c conn) Stat() network.ConnStats { return network.ConnStats{Stats: c.stats} }

func TestFailedPunchIsReportedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var v ticketaddr.Visits
		n, reports, start := watched{watchers: make(chan network.Notifiee)}, make(chan peer.ID, 9), time.Now()
		go v.Run(t.Context(), n, func(peer.ID) bool { return time.Since(start) > 5*time.Second }, func(p peer.ID) { reports <- p })
		w, visit := <-n.watchers, network.Stats{Limited: true, Direction: network.DirInbound}
		for _, c := range []conn{
			{peer: "stuck", stats: visit}, {peer: "punched", stats: visit}, {peer: "punched"},
			{peer: "dialled", stats: network.Stats{Limited: true, Direction: network.DirOutbound}},
		} {
			w.Connected(n, c)
		}
		first := <-reports
		w.Connected(n, conn{peer: "stuck", stats: visit})
		time.Sleep(2 * time.Minute)
		if first != "stuck" || len(reports) > 0 || !slices.Equal(v.Failed(), []peer.ID{"stuck"}) {
			t.Errorf("reported %q and %d more; failed: %v", string(first), len(reports), v.Failed())
		}
		if w.Connected(n, conn{peer: "stuck"}); len(v.Failed()) > 0 {
			t.Error("a direct connection leaves the failure")
		}
	})
}
