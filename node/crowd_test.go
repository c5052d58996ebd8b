package node_test

import (
	"context"
	"fmt"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p"

	"github.com/p2pnode/p2pnode/gossip"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/node"
)

// offices are nodes of which many have one address.
type offices struct {
	t      *testing.T
	fabric *fabric.Fabric
	open   []*node.Node
}

func (o *offices) start(addr string, port int) *node.Node {
	o.t.Helper()
	n, err := node.Open(o.t.Context(), node.Options{
		Network: "test", NoMDNS: true, Listen: []string{fmt.Sprintf("/ip4/%s/tcp/%d", addr, port)},
		Libp2p: []libp2p.Option{o.fabric.NIC(netip.MustParseAddr(addr), fabric.Line{}).Transport(), libp2p.DisableIdentifyAddressDiscovery()},
	})
	if err != nil {
		o.t.Fatal(err)
	}
	o.open = append(o.open, n)
	return n
}

func (o *offices) close() {
	for _, n := range o.open {
		if err := n.Close(); err != nil {
			o.t.Error(err)
		}
	}
}

// All peers of an office, which has one address, reach a node at the same time, and so does
// somebody from elsewhere after them.
func TestOffice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := fabric.New(fabric.Options{Latency: func(a, b netip.Addr) time.Duration { return 10 * time.Millisecond }, Seed: 1})
		defer f.Close()
		o := offices{t: t, fabric: f}
		defer o.close()
		hub := o.start("20.1.0.1", 4101)
		var dials sync.WaitGroup
		for i := range 100 {
			n := o.start("20.2.0.1", 4101+i)
			dials.Go(func() {
				if err := n.Connect(t.Context(), hub.Addrs()[0]); err != nil {
					t.Errorf("peer %d: %v", i+1, err)
				}
			})
		}
		dials.Wait()
		if n := len(hub.Peers()); n != 100 {
			t.Errorf("%d peers are connected", n)
		}
		if err := o.start("20.3.0.1", 4101).Connect(t.Context(), hub.Addrs()[0]); err != nil {
			t.Errorf("from elsewhere: %v", err)
		}
	})
}

// What the peers of an office publish is heard elsewhere.
func TestOfficeTopic(t *testing.T) {
	testbed.Long(t)
	synctest.Test(t, func(t *testing.T) {
		f := fabric.New(fabric.Options{Latency: func(a, b netip.Addr) time.Duration { return 10 * time.Millisecond }, Seed: 1})
		defer f.Close()
		o := offices{t: t, fabric: f}
		defer o.close()
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		join := func(n *node.Node) (*gossip.Topic, *gossip.Subscription) {
			topic, err := n.Gossip().Join("meals", nil)
			if err != nil {
				t.Fatal(err)
			}
			s, err := topic.Subscribe()
			if err != nil {
				t.Fatal(err)
			}
			return topic, s
		}
		hub := o.start("20.1.0.1", 4101)
		there, meals := join(hub)
		for i := range 40 {
			n := o.start("20.2.0.1", 4101+i)
			topic, _ := join(n)
			if err := n.Connect(ctx, hub.Addrs()[0]); err != nil {
				t.Fatal(err)
			}
			for _, side := range []*gossip.Topic{topic, there} {
				if _, err := side.Arrival(ctx); err != nil {
					t.Fatal(err)
				}
			}
			said := fmt.Sprintf("desk %d", i)
			if err := topic.Publish(ctx, []byte(said)); err != nil {
				t.Fatal(err)
			}
			if m, err := meals.Next(ctx); err != nil || string(m.Data) != said {
				t.Fatalf("heard %q, %v; want %q", m.Data, err, said)
			}
		}
	})
}
