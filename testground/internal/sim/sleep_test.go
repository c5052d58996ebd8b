package sim_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/p2p/security/noise"
	libp2ptls "github.com/libp2p/go-libp2p/p2p/security/tls"

	"github.com/p2pnode/p2pnode/internal/net/handshake"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/testground/internal/det"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// TestSkewedSleep: a laptop's timers stand still while it sleeps, and what it provides grows
// old all the same. When it wakes after a day, records are sent again, since the sweep
// renews each within 23.4 hours. After a nap they are not.
func TestSkewedSleep(t *testing.T) {
	skewed(t, 6, func(t *testing.T, n *sim.Network) {
		laptop := n.Peers()[0]
		laptop.Do(t.Context(), func(ctx context.Context) {
			for i := range 3 {
				if _, err := laptop.Node().Add(ctx, strings.NewReader(fmt.Sprint("file ", i)), node.AddOptions{}); err != nil {
					t.Fatal(err)
				}
			}
		})
		time.Sleep(30 * time.Minute)
		slept := time.Duration(0)
		for _, sleep := range []struct {
			hours time.Duration
			sends bool
		}{{24, true}, {1, false}, {24, true}, {1, false}} {
			before := records(n)
			slept += sleep.hours * time.Hour
			if err := laptop.SetSkew(slept); err != nil {
				t.Fatal(err)
			}
			time.Sleep(20 * time.Minute)
			if sent := records(n) - before; (sent > 0) != sleep.sends {
				t.Errorf("after %d hours of sleep, %v in all, it sends %d records; want any: %t", sleep.hours, slept, sent, sleep.sends)
			}
		}
	})
}

// TestSkewedHandshakes: nodes whose clocks are most of a year apart connect over the sockets of
// this machine, whoever dials.
func TestSkewedHandshakes(t *testing.T) {
	n := sim.New(sim.Config{Seed: 1})
	defer n.Close()
	const year = 364 * 24 * time.Hour
	var peers []*sim.Peer
	for _, ahead := range []time.Duration{0, year} {
		p, err := n.Add(sim.PeerOptions{Skew: ahead})
		if !det.Exact && ahead != 0 {
			if !errors.Is(err, det.ErrPlain) {
				t.Errorf("a clock is set: %v", err)
			}
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		peers = append(peers, p)
	}
	for name, o := range map[string]node.Options{
		"TCP, TLS":   {Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Libp2p: []libp2p.Option{libp2p.Security(libp2ptls.ID, handshake.New)}},
		"TCP, Noise": {Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Libp2p: []libp2p.Option{libp2p.Security(noise.ID, noise.New)}},
		"QUIC":       {Listen: []string{"/ip4/127.0.0.1/udp/0/quic-v1"}},
	} {
		o.Network, o.NoMDNS = "skewed", true
		for i, p := range peers {
			listener := openAs(t, peers[1-i], o)
			dialler := openAs(t, p, o)
			p.Do(t.Context(), func(ctx context.Context) {
				if err := dialler.Connect(ctx, listener.Addrs()[0]); err != nil {
					t.Errorf("%s: %s dials: %v", name, p, err)
				}
			})
		}
	}
}

// openAs opens a node with the clock of p.
func openAs(t *testing.T, p *sim.Peer, o node.Options) (n *node.Node) {
	t.Helper()
	p.Do(t.Context(), func(ctx context.Context) {
		var err error
		if n, err = node.Open(ctx, o); err != nil {
			t.Fatal(err)
		}
	})
	t.Cleanup(func() { n.Close() })
	return n
}
