package node_test

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	libp2pquic "github.com/libp2p/go-libp2p/p2p/transport/quic"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

// at opens a node that listens on addrs.
func at(t *testing.T, addrs ...string) (*node.Node, error) {
	t.Helper()
	return node.Open(t.Context(), node.Options{Network: "test", Listen: addrs, NoMDNS: true})
}

// freePort is a TCP port that nobody has at the moment.
func freePort(t *testing.T) int {
	t.Helper()
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().(*net.TCPAddr).Port
}

// A port has one node. Who comes second is told which port it is.
func TestPortIsTaken(t *testing.T) {
	for _, kind := range []string{"/ip4/127.0.0.1/tcp/%d", "/ip4/127.0.0.1/udp/%d/quic-v1"} {
		addr := fmt.Sprintf(kind, freePort(t))
		var opened atomic.Int64
		var tasks sync.WaitGroup
		nodes := make([]*node.Node, 6)
		for i := range nodes {
			tasks.Go(func() {
				n, err := at(t, addr)
				if err == nil {
					nodes[i] = n
					opened.Add(1)
				} else if !errors.Is(err, node.ErrPortTaken) || !strings.Contains(err.Error(), addr) {
					t.Errorf("%s: %v", addr, err)
				}
			})
		}
		tasks.Wait()
		if opened.Load() != 1 {
			t.Errorf("%s: %d nodes have it", addr, opened.Load())
		}
		for _, n := range nodes {
			if n != nil {
				n.Close()
			}
		}
	}
}

// A node that was stopped can be started again at once, whoever was connected, and dials from
// the port that it listens on: routers let in what comes there.
func TestPortAgain(t *testing.T) {
	port := freePort(t)
	addr := fmt.Sprintf("/ip4/127.0.0.1/tcp/%d", port)

	// A node would dial the stopped one again, and so occupy the pair of ports that the next one needs.
	other := must.Get(libp2p.New(libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"), libp2p.DisableMetrics()))
	defer other.Close()
	otherAddr := fmt.Sprintf("%s/p2p/%s", other.Addrs()[0], other.ID())

	for range 3 {
		n, err := at(t, addr, addr) // twice is no other program
		if err != nil {
			t.Fatal(err)
		}
		if err := n.Connect(t.Context(), otherAddr); err != nil {
			t.Fatal(err)
		}
		testbed.Await(t, time.Minute, "peer", func() bool { return len(other.Network().Conns()) == 1 })
		if from := other.Network().Conns()[0].RemoteMultiaddr().String(); from != addr {
			t.Errorf("dialled from %s, not %s", from, addr)
		}
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
		testbed.Await(t, time.Minute, "end", func() bool { return len(other.Network().Conns()) == 0 })
	}
}

// A machine may be without IPv6, but a node must not be without any address that it was told.
func TestNoAddressIsLeft(t *testing.T) {
	noTCP := libp2p.Transport(libp2pquic.NewTransport)
	o := node.Options{Network: "test", NoMDNS: true, Libp2p: []libp2p.Option{noTCP}}
	o.Listen = []string{"/ip6/::/tcp/0"}
	if n, err := node.Open(t.Context(), o); err == nil {
		t.Errorf("listens on %v", n.Addrs())
		n.Close()
	}
	o.Listen = append(o.Listen, "/ip4/127.0.0.1/udp/0/quic-v1")
	n, err := node.Open(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	if len(n.Addrs()) != 1 {
		t.Errorf("listens on %v", n.Addrs())
	}
}
