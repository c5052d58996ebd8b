package fabric

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/pnet"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/core/transport"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

const (
	// handshakeTrips is how many round trips a dial takes: TCP, TLS.
	handshakeTrips = 2
	// dialTimeout is how long a dial waits for an answer.
	dialTimeout = 15 * time.Second
	// connectTimeout is how long libp2p's TCP transport waits for the answer to its first packet.
	connectTimeout = 5 * time.Second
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
	errGated       = errors.New("gater rejected connection")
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
	gater     connmgr.ConnectionGater // may be nil
	psk       pnet.PSK
}

// Transport returns a libp2p option that makes n the host's only transport. It uses TCP multiaddrs, so that code which
// inspects addresses sees ordinary ones.
func (n *NIC) Transport() libp2p.Option {
	return libp2p.Transport(func(id peer.ID, key crypto.PrivKey, r network.ResourceManager, g connmgr.ConnectionGater, psk pnet.PSK) transport.Transport {
		t := n.NewTransport(id, key, r)
		t.Guard(g, psk)
		return reporting{t}
	})
}

// reporting is a Transport that reports the answer to a dial's first packet, as libp2p's TCP does. It is a type of its
// own because a host prefers DialWithUpdates, and would bypass the Dial of a type that embeds Transport.
type reporting struct{ *Transport }

// DialWithUpdates implements transport.DialUpdater.
func (t reporting) DialWithUpdates(ctx context.Context, addr ma.Multiaddr, p peer.ID, updates chan<- transport.DialUpdate) (transport.CapableConn, error) {
	return t.connect(ctx, addr, p, updates)
}

// NewTransport is like Transport, for a swarm that is assembled without libp2p.New.
func (n *NIC) NewTransport(id peer.ID, key crypto.PrivKey, r network.ResourceManager) *Transport {
	return &Transport{nic: n, id: id, key: key.GetPublic(), port: ephemeral, resources: r}
}

// Guard gives a new transport its host's gater and the key of its private network, each of which may be nil. Only a
// strict fabric heeds them.
func (t *Transport) Guard(g connmgr.ConnectionGater, psk pnet.PSK) {
	if t.nic.f.o.Strict {
		t.gater, t.psk = g, psk
	}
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

// endpoint refuses a DNS name, for which manet would ask the machine's real resolver.
func endpoint(addr ma.Multiaddr) (netip.AddrPort, error) {
	if !manet.IsThinWaist(addr) {
		return netip.AddrPort{}, fmt.Errorf("%s: not an IP address", addr)
	}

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
	return t.connect(ctx, addr, p, nil)
}

// connect is Dial, and reports the answer to the first packet to updates, which may be nil.
func (t *Transport) connect(ctx context.Context, addr ma.Multiaddr, p peer.ID, updates chan<- transport.DialUpdate) (transport.CapableConn, error) {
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
	c, err := t.dial(ctx, &dial{t: t, to: to, peer: p, scope: scope, punches: punches, updates: updates, done: make(chan struct{})})
	if err != nil {
		scope.Done()
		return nil, fmt.Errorf("dial %s: %w", addr, err)
	}

	if t.gater != nil && !t.gater.InterceptSecured(network.DirOutbound, p, c) {
		c.Close()
		return nil, fmt.Errorf("dial %s: %w", addr, errGated)
	}
	return c, nil
}

// dial starts a simulated dial, and waits for its connection. If ctx ends or the dial times out first, it abandons the
// dial and closes a connection that was made meanwhile.
func (t *Transport) dial(ctx context.Context, d *dial) (transport.CapableConn, error) {
	deadline, _ := ctx.Deadline()
	d.untimed = time.Until(deadline) > dialTimeout
	if !d.untimed {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, dialTimeout, errUnreachable)
		defer cancel()
	}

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
			f.at(time.Now(), func(time.Time) { c.closeQuietly(errClosed) })
		}
		return nil, context.Cause(ctx)
	}
}

// dial is a connection attempt in progress.
type dial struct {
	tries  int
	waited time.Duration // until the next try
	t      *Transport
	to     netip.AddrPort
	peer   peer.ID
	scope  network.ConnManagementScope
	done   chan struct{}
	given  bool // the dialer has given up
	// untimed means that the host has replaced libp2p's timeouts with longer ones of its own, as a node does.
	untimed bool
	updates chan<- transport.DialUpdate // may be nil
	// punches means that the dial is a hole punch.
	punches bool
	// answered means that the other end has received the first packet.
	answered bool
	conn     *conn
	err      error
}

func (d *dial) end(c *conn, err error) {
	if d.err != nil {
		return // an answer after the timeout
	}
	d.conn, d.err = c, err
	close(d.done)
}

// begin sends the first packet, and repeats it until it is answered, as TCP does.
func (d *dial) begin(now time.Time) {
	f := d.t.nic.f
	if d.t.nic.dead || d.given || d.answered {
		return
	}

	pause := retryFirst << d.tries
	if f.o.Strict && !d.untimed {
		pause = min(pause, connectTimeout-d.waited)
	}
	if pause == 0 {
		d.given = true
		d.end(nil, os.ErrDeadlineExceeded)
		return
	}
	f.at(now.Add(pause), d.begin)
	d.waited += pause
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
	loss := from.line.LossTo(to.line)
	if loss <= lossLight && !f.o.Congestion {
		loss = 0
	}
	if loss > 0 && f.lost(2, loss) > 0 { // this packet, or its answer
		return
	}

	d.answered = true
	back := now.Add(f.delay(to, from))
	if to.listeners[d.to.Port()] == nil {
		f.at(back, func(time.Time) { d.end(nil, f.refusal()) })
		return
	}
	f.at(back, d.report)
	trips := time.Duration(handshakeTrips-1) * (f.delay(from, to) + f.delay(to, from))
	if loss > 0 && f.o.Congestion {
		trips += f.stall(loss, trips) + f.stall(loss, trips) // one packet each way
	}
	f.at(now.Add(trips), func(now time.Time) { d.accept(now, to) })
}

// report tells the dialer that its first packet is answered.
func (d *dial) report(time.Time) {
	if d.given {
		return
	}
	select {
	case d.updates <- transport.DialUpdate{Kind: transport.UpdateKindHandshakeProgressed, Addr: multiaddr(d.to)}:
	default:
	}
}

// stall draws how long a lone packet is delayed by loss. Each loss takes a timeout, which doubles.
func (f *Fabric) stall(loss float64, rtt time.Duration) (wait time.Duration) {
	for timeout := max(2*rtt, timeoutMin); wait < dialTimeout && f.lost(1, loss) > 0; timeout *= 2 {
		wait += timeout
	}
	return wait
}

// refusal returns the error of a dial to a port on which nobody listens.
func (f *Fabric) refusal() error {
	if f.o.Strict {
		return &os.SyscallError{Syscall: "connect", Err: syscall.ECONNREFUSED}
	}
	return errRefused
}

// mismatch returns the error of a dial that reaches another peer than it wants.
func (f *Fabric) mismatch(want, got peer.ID) error {
	if f.o.Strict {
		return sec.ErrPeerIDMismatch{Expected: want, Actual: got}
	}
	return fmt.Errorf("peer is %s, not %s", got, want)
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
	if !bytes.Equal(l.t.psk, d.t.psk) {
		f.at(back, func(time.Time) { d.end(nil, errReset) })
		return
	}
	if l.t.id != d.peer {
		f.at(back, func(time.Time) { d.end(nil, f.mismatch(d.peer, l.t.id)) })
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
			c.closeQuietly(errClosed)
			return
		}
		if errors.Is(r.ended, errGated) {
			c.end(errReset)
			d.end(nil, errReset)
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
		c.vacancy.L = &f.mu
		c.sender = ideal{c}
		if f.o.Congestion {
			c.sender = newCongested(c)
		}
		t.nic.conns[c] = f.conns
		return c
	}
	c, r = end(from, to, near, far, 1), end(to, from, far, near, 2)
	c.remote, r.remote = r, c
	c.number, r.number = f.conns/2, f.conns/2
	return c, r
}

// closeQuietly closes a connection that no host has received yet.
func (c *conn) closeQuietly(cause error) {
	c.push(frame{kind: frameBye, code: uint32(network.ConnNoError)})
	queue := c.queue
	c.end(cause)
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

// Accept returns the next connection that the gater admits. It asks without the fabric's lock, as a gater may do anything.
func (l *listener) Accept() (transport.CapableConn, error) {
	for {
		c, err := l.next()
		switch g := l.t.gater; {
		case err != nil:
			return nil, err
		case g == nil:
			return c, nil
		case !g.InterceptAccept(c):
			mu := c.lock()
			c.closeQuietly(errGated)
			mu.Unlock()
		case !g.InterceptSecured(network.DirInbound, c.peer, c):
			c.Close()
		default:
			return c, nil
		}
	}
}

func (l *listener) next() (*conn, error) {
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
		c.closeQuietly(errClosed)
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
