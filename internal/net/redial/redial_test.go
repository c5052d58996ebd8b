package redial_test

import (
	"errors"
	"fmt"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"

	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
)

// world has hosts 20 ms apart, in virtual time.
type world struct {
	*testing.T
	fabric *fabric.Fabric
	hosts  []host.Host
}

func inWorld(t *testing.T, f func(*world)) {
	o := fabric.Options{Seed: 1, Latency: func(_, _ netip.Addr) time.Duration { return 20 * time.Millisecond }}
	synctest.Test(t, func(t *testing.T) {
		w := &world{T: t, fabric: fabric.New(o)}
		defer func() {
			for _, h := range w.hosts {
				h.Close()
			}
			w.fabric.Close()
		}()
		f(w)
	})
}

func (w *world) host(line fabric.Line, more ...libp2p.Option) (host.Host, *fabric.NIC) {
	addr := netip.AddrFrom4([4]byte{20, 1, byte(len(w.hosts)), 1})
	nic := w.fabric.NIC(addr, line)
	h, err := libp2p.New(append(more, nic.Transport(), libp2p.ListenAddrStrings(fmt.Sprintf("/ip4/%s/tcp/4001", addr)),
		libp2p.DisableMetrics(), libp2p.DisableRelay(), libp2p.DisableIdentifyAddressDiscovery())...)
	if err != nil {
		w.Fatal(err)
	}
	w.hosts = append(w.hosts, h)
	return h, nic
}

func (w *world) dial(from, to host.Host) {
	w.Helper()
	if err := redial.Dial(w.Context(), from, *host.InfoFromHost(to)); err != nil {
		w.Fatal(err)
	}
}

func TestDialIgnoresBackoff(t *testing.T) {
	inWorld(t, func(w *world) {
		a, _ := w.host(fabric.Line{})
		b, _ := w.host(fabric.Line{})
		a.Network().(*swarm.Swarm).Backoff().AddBackoff(b.ID(), b.Addrs()[0])
		if err := a.Connect(w.Context(), peer.AddrInfo{ID: b.ID(), Addrs: b.Addrs()}); !errors.Is(err, swarm.ErrDialBackoff) {
			w.Fatalf("a plain dial: %v", err)
		}
		synctest.Wait()
		w.dial(a, b)
	})
}
