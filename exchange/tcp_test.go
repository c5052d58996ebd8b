package exchange_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"sort"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
)

// This file runs real yamux over a model of TCP, in virtual time.

const (
	tcpRate     = 100 * mbit * 1448 / 1500 // bits/s of payload
	tcpRTT      = 50 * time.Millisecond
	tcpInitial  = 10 * 1448 // bytes of the first congestion window
	tcpBuffer   = tcpRTT    // of data that a socket accepts ahead of the link
	segmentSize = 8 << 10
)

// tcpLine is one direction of a connection: slow start, then the link's rate.
type tcpLine struct {
	flight chan segment

	mu   sync.Mutex // guards the following field
	sent []segment
}

type segment struct {
	data []byte
	end  int       // bytes up to here
	left time.Time // the link
}

// book returns a segment with its time of departure.
func (l *tcpLine) book(data []byte) segment {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := segment{end: len(data), left: time.Now()}
	notBefore := func(at time.Time) { s.left = s.left.Add(max(0, at.Sub(s.left))) }
	if n := len(l.sent); n > 0 {
		s.end += l.sent[n-1].end
		notBefore(l.sent[n-1].left)
	}
	if acked := (s.end - tcpInitial) / 2; acked > 0 { // each acknowledged byte lets two more out
		notBefore(l.sent[sort.Search(len(l.sent), func(i int) bool { return l.sent[i].end >= acked })].left.Add(tcpRTT))
	}
	s.left = s.left.Add(linkTime(len(data), tcpRate))
	l.sent = append(l.sent, s)
	s.data = append(s.data, data...)
	return s
}

// tcpConn reads from a pipe, and writes to it through a tcpLine.
type tcpConn struct {
	net.Conn
	line          *tcpLine
	done          <-chan struct{}
	local, remote ma.Multiaddr
}

func (c *tcpConn) LocalMultiaddr() ma.Multiaddr  { return c.local }
func (c *tcpConn) RemoteMultiaddr() ma.Multiaddr { return c.remote }

func (c *tcpConn) Write(p []byte) (int, error) {
	for at := 0; at < len(p); at += segmentSize {
		s := c.line.book(p[at:min(len(p), at+segmentSize)])
		select {
		case c.line.flight <- s:
		case <-c.done:
			return at, io.ErrClosedPipe
		}
		time.Sleep(time.Until(s.left) - tcpBuffer)
	}
	return len(p), nil
}

func (c *tcpConn) deliver() {
	for {
		select {
		case s := <-c.line.flight:
			time.Sleep(time.Until(s.left) + tcpRTT/2)
			c.Conn.Write(s.data) // an error means that the test is over
		case <-c.done:
			return
		}
	}
}

// pipeTransport upgrades the one connection that it is given, whichever address is dialled.
type pipeTransport struct {
	upgrader  transport.Upgrader
	conn      manet.Conn
	direction network.Direction
}

func (p *pipeTransport) Dial(ctx context.Context, _ ma.Multiaddr, id peer.ID) (transport.CapableConn, error) {
	return p.upgrader.Upgrade(ctx, p, p.conn, p.direction, id, &network.NullScope{})
}
func (p *pipeTransport) Listen(ma.Multiaddr) (transport.Listener, error) {
	return nil, io.ErrClosedPipe
}
func (p *pipeTransport) CanDial(ma.Multiaddr) bool { return true }
func (p *pipeTransport) Protocols() []int          { return []int{ma.P_TCP} }
func (p *pipeTransport) Proxy() bool               { return false }

// tcpPair returns two connected hosts.
func (w *world) tcpPair() (hosts [2]host.Host) {
	addrs := [2]ma.Multiaddr{ma.StringCast("/ip4/20.1.0.7/tcp/1"), ma.StringCast("/ip4/20.2.0.7/tcp/1")}
	var ends [2]net.Conn
	ends[0], ends[1] = net.Pipe()
	for i, direction := range []network.Direction{network.DirInbound, network.DirOutbound} {
		c := &tcpConn{ends[i], &tcpLine{flight: make(chan segment, 1<<12)}, w.ctx.Done(), addrs[i], addrs[1-i]}
		go c.deliver()
		h, err := libp2p.New(libp2p.NoListenAddrs, libp2p.NoSecurity, libp2p.DisableRelay(), libp2p.DisableMetrics(),
			libp2p.DisableIdentifyAddressDiscovery(), libp2p.ResourceManager(&network.NullResourceManager{}),
			libp2p.Transport(func(u transport.Upgrader) *pipeTransport { return &pipeTransport{u, c, direction} }))
		if err != nil {
			w.t.Fatal(err)
		}
		hosts[i], w.ends = h, append(w.ends, func() { h.Close(); time.Sleep(time.Second) })
	}
	var dials sync.WaitGroup
	for i, h := range hosts {
		dials.Go(func() {
			if err := h.Connect(w.ctx, peer.AddrInfo{ID: hosts[1-i].ID(), Addrs: addrs[1-i : 2-i]}); err != nil {
				w.t.Error(err)
			}
		})
	}
	dials.Wait()
	return hosts
}

// TestSimTCP: one seed keeps a long link busy. The request and slow start leave it idle for six round
// trips, and a leaf beyond a new stream's window for up to two more. A leaf of 256 KiB is beyond it only by its header, and
// enough of them are written at a time that the link waits for yamux's credit at most once, for the last.
func TestSimTCP(t *testing.T) {
	for _, c := range []struct{ size, chunk, idleTrips int }{{32 << 20, 256 << 10, 7}, {100 << 20, 1 << 20, 9}} {
		t.Run(fmt.Sprintf("%d in %d", c.size, c.chunk), func(t *testing.T) {
			inWorld(t, tcpRTT, func(w *world) {
				store, mine := blockstore.NewMem(), blockstore.NewMem()
				root, hosts := file(t, store, 1, c.size, c.chunk), w.tcpPair()
				w.run(hosts[0], exchange.Options{Store: store, Links: linksOf})
				x := w.run(hosts[1], exchange.Options{Store: mine, Links: linksOf})
				time.Sleep(time.Second) // of virtual time, for identify
				began := time.Now()
				fetch(w.ctx, t, x, mine, root)
				idle := time.Since(began) - linkTime(c.size, tcpRate)
				t.Logf("the link was idle for %v", idle)
				if idle > time.Duration(c.idleTrips)*tcpRTT {
					t.Errorf("that is more than %d round trips", c.idleTrips)
				}
			})
		})
	}
}
