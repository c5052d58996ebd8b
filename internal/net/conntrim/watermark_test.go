package conntrim_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/host"
	manager "github.com/libp2p/go-libp2p/p2p/net/connmgr"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"

	"github.com/p2pnode/p2pnode/internal/net/conntrim"
)

// managedHost is a mock host with a real connection manager.
type managedHost struct {
	host.Host
	manager connmgr.ConnManager
}

func (h managedHost) ConnManager() connmgr.ConnManager { return h.manager }

func TestTablePeersGiveWayToAWatermark(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const low, high = 1, 3
		mock, err := mocknet.WithNPeers(8)
		if err != nil {
			t.Fatal(err)
		}
		defer mock.Close()
		m, err := manager.NewConnManager(low, high, manager.WithGracePeriod(time.Second))
		if err != nil {
			t.Fatal(err)
		}
		defer m.Close()
		h, others := managedHost{mock.Hosts()[0], m}, mock.Peers()[1:]
		h.Network().Notify(m.Notifee())

		for _, p := range others {
			m.Protect(p, "kbucket")
			if _, err := mock.LinkPeers(h.ID(), p); err != nil {
				t.Fatal(err)
			}
			if _, err := mock.ConnectPeers(h.ID(), p); err != nil {
				t.Fatal(err)
			}
		}
		m.Protect(others[0], "peering")

		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go conntrim.HoldWatermark(ctx, h, high)
		time.Sleep(time.Minute)
		synctest.Wait()
		left, named := len(h.Network().Conns()), len(h.Network().ConnsToPeer(others[0]))
		if left != low+1 || named != 1 {
			t.Errorf("%d connections are left, %d of them to the peering peer; want %d and that one", left, named, low)
		}
	})
}
