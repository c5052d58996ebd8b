//go:build campaign

package events

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/transport"
	libp2pquic "github.com/libp2p/go-libp2p/p2p/transport/quic"
	"github.com/libp2p/go-libp2p/p2p/transport/quicreuse"
	"github.com/libp2p/go-libp2p/p2p/transport/tcp"
	ma "github.com/multiformats/go-multiaddr"
	"github.com/quic-go/quic-go"
	"go.uber.org/fx"

	"github.com/p2pnode/p2pnode/internal/net/handshake"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/testbed/netns"
)

var sockets = flag.String("events.sockets", "", "run the matrix over real `tcp or quic` sockets in network namespaces; needs root")

// starting spreads out the starts of parallel cells, which would otherwise all need the processors at the same moments.
var starting sync.Mutex

// inNamespaces runs f in real time. The nodes stay in this process, and only their sockets are in namespaces.
func inNamespaces(t *testing.T, f func(*testing.T, *world)) {
	if *sockets != "tcp" && *sockets != "quic" {
		t.Fatalf("-events.sockets %s: want tcp or quic", *sockets)
	}
	t.Parallel()
	lab, err := netns.Open(netns.Options{Hosts: 3, Parallel: true, Latency: func(_, _ int) time.Duration { return latency }})
	if _, ok := errors.AsType[*netns.UnavailableError](err); ok {
		t.Skip(err)
	}
	must.Do(err)
	t.Cleanup(func() { t.Logf("packets were up to %v late", lab.Lateness().Max); must.Do(lab.Close()) })
	starting.Lock()
	time.Sleep(time.Second)
	starting.Unlock()
	defer func() { // a failed setup must not end the other cells
		if err := recover(); err != nil {
			t.Errorf("setup: %v", err)
		}
	}()
	lab.SetCut(1, 2, fabric.Hold) // the first two machines, if they are behind NAT
	used := 0
	f(t, &world{ctx: t.Context(), settle: func() { time.Sleep(latency) }, newPlug: func(nat bool) plug {
		p := &realPlug{Host: lab.Hosts()[used]}
		p.SetLine(fabric.Line{Up: rate, Down: rate})
		if used++; nat {
			p.SetGroup(used)
		}
		return p
	}})
}

type realPlug struct {
	*netns.Host
	listener *listener // the latest
}

func (p *realPlug) readdress()         { must.Do(p.Move()) }
func (p *realPlug) become(c condition) { p.SetSilent(c != working) }

func (p *realPlug) listen() string {
	if *sockets == "quic" {
		return fmt.Sprintf("/ip4/%s/udp/%d/quic-v1", p.Addr(), port)
	}
	return fmt.Sprintf("/ip4/%s/tcp/%d", p.Addr(), port)
}

// punch dials below the swarm, which would reuse a connection, and hands the result to the listener.
func (p *realPlug) punch(to *machine) {
	p.SetGroup(0)
	ctx, cancel := context.WithTimeout(to.w.ctx, repairTime)
	defer cancel()
	accepted := make(chan struct{})
	tell := sync.OnceFunc(func() { close(accepted) })
	notice := &network.NotifyBundle{ConnectedF: func(network.Network, network.Conn) { tell() }}
	to.host.Network().Notify(notice)
	defer to.host.Network().StopNotify(notice)
	p.listener.conns <- must.Get(p.listener.dialer.Dial(ctx, ma.StringCast(to.listen()), to.host.ID()))
	select {
	case <-accepted:
	case <-ctx.Done():
		panic("the connection was not accepted")
	}
}

func (p *realPlug) transport() libp2p.Option {
	p.become(working)
	if *sockets == "quic" {
		return libp2p.ChainOptions(libp2p.QUICReuse(p.newUDP), libp2p.Transport(p.newQUIC))
	}
	return libp2p.Transport(func(u transport.Upgrader, r network.ResourceManager) (transport.Transport, error) {
		t, err := tcp.NewTCPTransport(u, r, nil, tcp.WithDialerForAddr(func(ma.Multiaddr) (tcp.ContextDialer, error) { return p, nil }))
		return &confined{t, p, p.Do}, err
	})
}

func (p *realPlug) newUDP(reset quic.StatelessResetKey, token quic.TokenGeneratorKey, life fx.Lifecycle) *quicreuse.ConnManager {
	conns := must.Get(quicreuse.NewConnManager(reset, token,
		quicreuse.OverrideSourceIPSelector(func() (quicreuse.SourceIPSelector, error) { return p, nil }),
		quicreuse.OverrideListenUDP(func(kind string, a *net.UDPAddr) (c net.PacketConn, err error) {
			err = p.Do(func() (err error) { c, err = net.ListenUDP(kind, a); return err })
			return c, err
		})))
	life.Append(fx.StopHook(conns.Close))
	return conns
}

func (p *realPlug) newQUIC(key crypto.PrivKey, conns *quicreuse.ConnManager, r network.ResourceManager) (transport.Transport, error) {
	t, err := libp2pquic.NewTransport(key, conns, nil, nil, r, handshake.QUIC())
	return &confined{t, p, func(f func() error) error { return f() }}, err
}

func (p *realPlug) PreferredSourceIPForDestination(*net.UDPAddr) (net.IP, error) {
	return p.Addr().AsSlice(), nil
}

// confined is a transport that listens in a namespace.
type confined struct {
	transport.Transport
	plug   *realPlug
	inside func(func() error) error
}

func (t *confined) Listen(a ma.Multiaddr) (transport.Listener, error) {
	l := &listener{dialer: t, conns: make(chan transport.CapableConn)}
	if err := t.inside(func() (err error) { l.Listener, err = t.Transport.Listen(a); return err }); err != nil {
		return nil, err
	}
	go func() {
		defer close(l.conns)
		for c, err := l.Listener.Accept(); err == nil; c, err = l.Listener.Accept() {
			l.conns <- c
		}
	}()
	t.plug.listener = l
	return l, nil
}

// listener accepts punched connections too.
type listener struct {
	transport.Listener
	dialer transport.Transport
	conns  chan transport.CapableConn
}

func (l *listener) Accept() (transport.CapableConn, error) {
	if c, ok := <-l.conns; ok {
		return c, nil
	}
	return nil, transport.ErrListenerClosed
}
