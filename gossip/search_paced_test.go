package gossip_test

import (
	"context"
	"fmt"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/gossip"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
)

// countingPacer asks for pacing, and counts the dials that come through it.
type countingPacer struct {
	host  host.Host
	dials atomic.Int64
}

func (p *countingPacer) Pace(ctx context.Context) (context.Context, bool) { return ctx, true }

func (p *countingPacer) Connect(ctx context.Context, to peer.AddrInfo) error {
	p.dials.Add(1)
	return p.host.Connect(ctx, to)
}

// TestPacedSearchMeets: members that come late are met, even one that has moved since its record.
func TestPacedSearchMeets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := fabric.New(fabric.Options{Seed: 1})
		t.Cleanup(func() { net.Close() })
		var hosts [4]host.Host
		for i := range hosts {
			addr := netip.AddrFrom4([4]byte{20, 0, byte(i), 1})
			h, err := libp2p.New(net.NIC(addr, fabric.Line{}).Transport(), libp2p.DisableRelay(),
				libp2p.ListenAddrStrings(fmt.Sprintf("/ip4/%s/tcp/4001", addr)), libp2p.DisableMetrics())
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { h.Close() })
			hosts[i] = h
		}
		d, home, late, moved := newDirectory(), hosts[0], hosts[1], hosts[2]
		pacer := &countingPacer{host: home}
		g, err := gossip.New(home, gossip.Options{Finder: entry{d, home}, Pacer: pacer})
		if err != nil {
			t.Fatal(err)
		}
		run(t, g)
		connect(t, home, hosts[3])
		join(t, g, "news", nil)
		time.Sleep(5 * time.Minute)

		d.mu.Lock()
		d.moved[moved.ID()] = entry{d, moved}.me()
		d.mu.Unlock()
		d.put(d.keys()[0], entry{d, late}.me())
		d.put(d.keys()[0], peer.AddrInfo{ID: moved.ID()})
		time.Sleep(2 * time.Minute)
		for name, h := range map[string]host.Host{"late": late, "moved": moved} {
			if home.Network().Connectedness(h.ID()) != network.Connected {
				t.Errorf("the %s member was not met", name)
			}
		}
		if n := pacer.dials.Load(); n != 2 {
			t.Errorf("%d paced dials, want 2", n)
		}
	})
}
