package fabric

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

const (
	// handshakeTrips is how many round trips a dial takes: TCP, TLS.
	handshakeTrips = 2
	// dialTimeout is how long a dial waits for an answer.
	dialTimeout = 15 * time.Second
	// retryFirst is the delay before an unanswered dial is retried. It doubles with each retry.
	retryFirst = time.Second
	// backlogMax is how many connections may wait to be accepted.
	backlogMax = 128
	// ephemeral is the first port of dialers.
	ephemeral = 49152
)

// Errors of a dial.
var (
	errRefused     = errors.New("connection refused")
	errUnreachable = errors.New("no answer")
	errReset       = errors.New("connection reset by peer")
)

// Transport is the libp2p transport of one host on the fabric.
type Transport struct {
	nic       *NIC
	id        peer.ID
	key       crypto.PubKey
	port      uint16 // of the last dial
	listening uint16 // the port of the last listener
	resources network.ResourceManager
}

// Transport returns a libp2p option that makes n the host's only transport. It uses TCP multiaddrs, so that code which
// inspects addresses sees ordinary ones.
func (n *NIC) Transport() libp2p.Option {
	return libp2p.Transport(func(id peer.ID, key crypto.PrivKey, r network.ResourceManager) (transport.Transport, error) {
		return n.NewTransport(id, key, r), nil
	})
}

// NewTransport is like Transport, for a swarm that is assembled without libp2p.New.
func (n *NIC) NewTransport(id peer.ID, key crypto.PrivKey, r network.ResourceManager) *Transport {
	return &Transport{nic: n, id: id, key: key.GetPublic(), port: ephemeral, resources: r}
}

var _ transport.Transport = (*Transport)(nil)

func (t *Transport) Protocols() []int { return []int{ma.P_TCP} }
func (t *Transport) Proxy() bool      { return false }
func (t *Transport) String() string   { return "fabric" }

// CanDial reports whether addr is a TCP address, the only kind on the fabric.
func (t *Transport) CanDial(addr ma.Multiaddr) bool {
	_, err := endpoint(addr)
	return err == nil
}

func endpoint(addr ma.Multiaddr) (netip.AddrPort, error) {
	first, err := manet.ToNetAddr(addr)
	if err != nil {
		return netip.AddrPort{}, err
	}
	tcp, ok := first.(*net.TCPAddr)
	if !ok {
		return netip.AddrPort{}, fmt.Errorf("%s: not TCP", addr)
	}
	ap := tcp.AddrPort()
	return netip.AddrPortFrom(ap.Addr().Unmap(), ap.Port()), nil
}

func multiaddr(ap netip.AddrPort) ma.Multiaddr {
	kind := "ip4"
	if ap.Addr().Is6() {
		kind = "ip6"
	}
	return ma.StringCast("/" + kind + "/" + ap.Addr().String() + "/tcp/" + strconv.Itoa(int(ap.Port())))
}

// Listen returns the multiaddr with which a host listens on an address and port.
func (f *Fabric) Listen(at netip.AddrPort) string { return multiaddr(at).String() }

// admit reserves a connection in the host's resource manager, as libp2p's transports do.
func (t *Transport) admit(dir network.Direction, far ma.Multiaddr, p peer.ID) (network.ConnManagementScope, error) {
	scope, err := t.resources.OpenConnection(dir, true, far)
	if err != nil {
		return nil, err
	}
	if err := scope.SetPeer(p); err != nil {
		scope.Done()
		return nil, err
	}
	return scope, nil
}

// Dial connects to p, in two round trips.
func (t *Transport) Dial(ctx context.Context, addr ma.Multiaddr, p peer.ID) (transport.CapableConn, error) {
	to, err := endpoint(addr)
	if err != nil {
		return nil, fmt.Errorf("dial %s: %w", addr, err)
	}
	scope, err := t.admit(network.DirOutbound, addr, p)
	if err != nil {
		return nil, fmt.Errorf("dial %s: %w", addr, err)
	}
	simultaneous, _, _ := network.GetSimultaneousConnect(ctx)
	punches := simultaneous && t.nic.f.o.HolePunching
	c, err := t.dial(ctx, &dial{t: t, to: to, peer: p, scope: scope, punches: punches, done: make(chan struct{})})
	if err != nil {
		scope.Done()
		return nil, fmt.Errorf("dial %s: %w", addr, err)
	}
	return c, nil
}

// dial starts a simulated dial, and waits for its connection. If ctx ends or the dial times out first, it abandons the
// dial and closes a connection that was made meanwhile.
func (t *Transport) dial(ctx context.Context, d *dial) (transport.CapableConn, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, dialTimeout, errUnreachable)
	defer cancel()
	f := t.nic.f
	f.mu.Lock()
	f.at(time.Now(), d.begin)
	f.mu.Unlock()
	select {
	case <-d.done:
		if d.err != nil {
			return nil, d.err
		}
		return d.conn, nil
	case <-ctx.Done():
		f.mu.Lock()
		defer f.mu.Unlock()
		d.given = true
		if d.conn != nil { // it succeeded at the same moment
			c := d.conn
			f.at(time.Now(), func(time.Time) { c.closeQuietly() })
		}
		return nil, context.Cause(ctx)
	}
}

// dial is a connection attempt in progress.
type dial struct {
	tries int
	t     *Transport
	to    netip.AddrPort
	peer  peer.ID
	scope network.ConnManagementScope
	done  chan struct{}
	given bool // the dialer has given up
	// punches means that the dial is a hole punch.
	punches bool
	// answered means that the other end has received the first packet.
	answered bool
	conn     *conn
	err      error
}

func (d *dial) end(c *conn, err error) {
	d.conn, d.err = c, err
	close(d.done)
}

// begin sends the first packet, and repeats it until it is answered, as TCP does.
func (d *dial) begin(now time.Time) {
	f := d.t.nic.f
	if d.t.nic.dead || d.given || d.answered {
		return
	}
	f.at(now.Add(retryFirst<<d.tries), d.begin)
	d.tries++
	d.openHole(now)
	to := f.nics[d.to.Addr()]
	if to == nil {
		return
	}
	f.at(now.Add(f.delay(d.t.nic, to)), func(now time.Time) { d.knock(now, to) })
}

// knock handles the arrival of the first packet at the other end.
func (d *dial) knock(now time.Time, to *NIC) {
	f, from := d.t.nic.f, d.t.nic
	if to.dead || !d.passesNAT(now, to) || !f.joined(from, to) || d.answered {
		return
	}
	if p := from.line.LossTo(to.line); p > lossLight && f.lost(2, p) > 0 { // this packet, or its answer
		return
	}
	d.answered = true
	back := now.Add(f.delay(to, from))
	if to.listeners[d.to.Port()] == nil {
		f.at(back, func(time.Time) { d.end(nil, errRefused) })
		return
	}
	trips := time.Duration(handshakeTrips-1) * (f.delay(from, to) + f.delay(to, from))
	f.at(now.Add(trips), func(now time.Time) { d.accept(now, to) })
}

// accept completes the handshake. The listener gets its end of the connection now, and the dialer one trip later. Where
// accept returns without an answer, the dial runs into its timeout.
func (d *dial) accept(now time.Time, to *NIC) {
	f, from := d.t.nic.f, d.t.nic
	l := to.listeners[d.to.Port()]
	if d.given || from.dead || to.dead || l == nil || !f.joined(from, to) {
		return
	}

	back := now.Add(f.delay(to, from))
	if l.t.id != d.peer {
		f.at(back, func(time.Time) { d.end(nil, fmt.Errorf("peer is %s, not %s", l.t.id, d.peer)) })
		return
	}
	if len(l.backlog) >= backlogMax {
		return
	}

	d.t.port = max(d.t.port+1, ephemeral)
	near := multiaddr(netip.AddrPortFrom(from.addr, d.t.port))
	scope, err := l.t.admit(network.DirInbound, near, d.t.id)
	if err != nil {
		f.at(back, func(time.Time) { d.end(nil, errReset) })
		return
	}

	c, r := f.newConn(d.t, l.t, near, multiaddr(d.to))
	c.scope, r.scope = d.scope, scope
	f.note(now, from.addr, to.addr, frame{kind: traceConn, stream: uint64(d.to.Port())})
	l.backlog = append(l.backlog, r)
	l.ready.Signal()

	f.at(back, func(time.Time) {
		if d.given {
			c.closeQuietly()
			return
		}
		d.end(c, nil)
	})
}

// newConn makes both ends of a connection: c is the dialer's.
func (f *Fabric) newConn(from, to *Transport, near, far ma.Multiaddr) (c, r *conn) {
	end := func(t, o *Transport, addr, farAddr ma.Multiaddr, next uint64) *conn {
		f.conns++
		c := &conn{
			nic: t.nic, transport: t, key: o.key, peer: o.id, addr: addr, farAddr: farAddr,
			ready: sync.NewCond(&f.mu), streams: make(map[uint64]*stream), next: next,
		}
		c.sender = ideal{c}
		if f.o.Congestion {
			c.sender = newCongested(c)
		}
		t.nic.conns[c] = f.conns
		return c
	}
	c, r = end(from, to, near, far, 1), end(to, from, far, near, 2)
	c.remote, r.remote = r, c
	return c, r
}

// closeQuietly closes a connection that no host has received yet.
func (c *conn) closeQuietly() {
	c.push(frame{kind: frameBye, code: uint32(network.ConnNoError)})
	queue := c.queue
	c.end(errClosed)
	c.queue = queue
}

// listener accepts connections on a port.
type listener struct {
	t       *Transport
	at      netip.AddrPort
	backlog []*conn
	ready   *sync.Cond
	closed  bool
}

// Listen accepts connections on a port of the NIC's address, or on a free one.
func (t *Transport) Listen(addr ma.Multiaddr) (transport.Listener, error) {
	at, err := endpoint(addr)
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", addr, err)
	}
	f := t.nic.f
	f.mu.Lock()
	defer f.mu.Unlock()
	if at.Addr() != t.nic.addr {
		return nil, fmt.Errorf("listen on %s: address is not %s", addr, t.nic.addr)
	}
	port := at.Port()
	if port == 0 {
		for port = 1024; t.nic.listeners[port] != nil; port++ {
		}
	}
	if t.nic.listeners[port] != nil {
		return nil, fmt.Errorf("listen on %s: port is taken", addr)
	}
	l := &listener{t: t, at: netip.AddrPortFrom(at.Addr(), port), ready: sync.NewCond(&f.mu)}
	t.nic.listeners[port] = l
	t.listening = port
	return l, nil
}

func (l *listener) Accept() (transport.CapableConn, error) {
	f := l.t.nic.f
	f.mu.Lock()
	defer f.mu.Unlock()
	for len(l.backlog) == 0 {
		if l.closed {
			return nil, transport.ErrListenerClosed
		}
		l.ready.Wait()
	}
	c := l.backlog[0]
	l.backlog = l.backlog[1:]
	return c, nil
}

// end refuses further connections, and closes those in the backlog.
func (l *listener) end() {
	l.closed = true
	for _, c := range l.backlog {
		c.closeQuietly()
	}
	l.backlog = nil
	l.ready.Broadcast()
}

func (l *listener) Close() error {
	f := l.t.nic.f
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(l.t.nic.listeners, l.at.Port())
	l.end()
	return nil
}

func (l *listener) Addr() net.Addr          { return net.TCPAddrFromAddrPort(l.at) }
func (l *listener) Multiaddr() ma.Multiaddr { return multiaddr(l.at) }
