package dht_test

import (
	"context"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p"
	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-msgio/pbio"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
)

// lab is a network in memory and in virtual time, for tests that need many peers.
type lab struct {
	t      *testing.T
	fabric *fabric.Fabric
	hosts  int
	nodes  []*labNode
	light  []*standIn
}

// labNode is a DHT in a lab.
type labNode struct {
	*dht.DHT
	host host.Host
	stop func()
}

func inLab(t *testing.T, f func(*testing.T, *lab)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		net := fabric.New(fabric.Options{Latency: func(a, b netip.Addr) time.Duration { return 20 * time.Millisecond }, Seed: 1})
		defer net.Close()
		l := &lab{t: t, fabric: net}
		defer l.close()
		f(t, l)
	})
}

// close stops all nodes at once.
func (l *lab) close() {
	var tasks sync.WaitGroup
	for _, n := range l.nodes {
		tasks.Go(n.stop)
	}
	tasks.Wait()
	for _, s := range l.light {
		s.stop()
	}
}

// host opens a host, which whoever asks for it closes. A nil key is any.
func (l *lab) host(key crypto.PrivKey) host.Host {
	l.t.Helper()
	return l.hostAt(l.nextAddr(), key)
}

// nextAddr is a public address in a subnet that nobody has.
func (l *lab) nextAddr() netip.Addr {
	l.hosts++
	return netip.AddrFrom4([4]byte{20 + byte(l.hosts>>8), byte(l.hosts), 0, 1})
}

func (l *lab) hostAt(addr netip.Addr, key crypto.PrivKey) host.Host {
	l.t.Helper()
	options := []libp2p.Option{
		l.fabric.NIC(addr, fabric.Line{}).Transport(), libp2p.ListenAddrStrings(l.fabric.Listen(netip.AddrPortFrom(addr, 4001))),
		libp2p.DisableMetrics(), libp2p.DisableRelay(), libp2p.Ping(false), libp2p.ResourceManager(&network.NullResourceManager{}),
		libp2p.DisableIdentifyAddressDiscovery(),
	}
	if key != nil {
		options = append(options, libp2p.Identity(key))
	}
	h, err := libp2p.New(options...)
	if err != nil {
		l.t.Fatal(err)
	}
	return h
}

// start runs a DHT until the lab closes or it is stopped. A nil key is any.
func (l *lab) start(key crypto.PrivKey, o dht.Options) *labNode {
	l.t.Helper()
	return l.run(l.host(key), o)
}

// run runs a DHT on a host, and closes that as well.
func (l *lab) run(h host.Host, o dht.Options) *labNode {
	l.t.Helper()
	d, err := dht.New(h, o)
	if err != nil {
		l.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- d.Run(ctx) }()
	n := &labNode{DHT: d, host: h, stop: sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			l.t.Errorf("run: %v", err)
		}
		if err := h.Close(); err != nil {
			l.t.Errorf("close host: %v", err)
		}
	})}
	l.nodes = append(l.nodes, n)
	return n
}

func (n *labNode) info() peer.AddrInfo { return peer.AddrInfo{ID: n.host.ID(), Addrs: n.host.Addrs()} }

// grow starts a network that everyone enters through the first.
func (l *lab) grow(count int) []*labNode {
	l.t.Helper()
	return l.growFrom(make([]crypto.PrivKey, count))
}

// growFrom is grow with the peers' keys given.
func (l *lab) growFrom(keys []crypto.PrivKey) []*labNode {
	l.t.Helper()
	first := l.start(keys[0], dht.Options{})
	o := dht.Options{Bootstrap: []peer.AddrInfo{first.info()}}
	nodes := []*labNode{first}
	for _, key := range keys[1:] {
		nodes = append(nodes, l.start(key, o))
		time.Sleep(100 * time.Millisecond)
	}
	time.Sleep(2 * time.Minute) // for the first refresh
	return nodes
}

// answerAll has a host answer every question of the DHT as somebody who is none.
func answerAll(h host.Host, answer func(*pb.Message) *pb.Message) {
	serve(h, func(network.Stream, *pb.Message) {}, answer)
}

// serve does the same, and tells of each provider record.
func serve(h host.Host, record func(network.Stream, *pb.Message), answer func(*pb.Message) *pb.Message) {
	h.SetStreamHandler("/p2pnode/kad/1.0.0", func(s network.Stream) {
		defer s.Close()
		r, w := pbio.NewDelimitedReader(s, network.MessageSizeMax), pbio.NewDelimitedWriter(s)
		for {
			var m pb.Message
			if r.ReadMsg(&m) != nil {
				return
			}
			if m.GetType() == pb.Message_ADD_PROVIDER {
				record(s, &m)
				continue
			}
			a := answer(&m)
			a.Type, a.Key = m.Type, m.Key
			if w.WriteMsg(a) != nil {
				return
			}
		}
	})
}
