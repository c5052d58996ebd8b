package exchange

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/protocol"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
	"github.com/multiformats/go-multistream"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/exchange/flow"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
)

const (
	// A connection's round trip is timed up to timingsMax times, because a busy machine or a dozing radio answers late.
	// The pause between them doubles from timingPause, so the last comes after some minutes.
	timingsMax  = 14
	timingPause = 20 * time.Millisecond
	// timingTime bounds one timing.
	timingTime = 5 * time.Second
	// timingProtocol is spoken by no host.
	timingProtocol protocol.ID = "/p2pnode/none"
)

// lanConns holds the connections whose timing has begun, and whether each has shown a LAN's round trip.
type lanConns struct {
	mu    sync.Mutex
	onLAN map[network.Conn]bool
}

// lookup reports whether a connection has shown a LAN's round trip, and whether this is the first question about it.
func (l *lanConns) lookup(c network.Conn) (onLAN, first bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if onLAN, ok := l.onLAN[c]; ok {
		return onLAN, false
	}

	maps.DeleteFunc(l.onLAN, func(c network.Conn, _ bool) bool { return c.IsClosed() })
	l.onLAN[c] = false
	return false, true
}

func (l *lanConns) confirm(c network.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.onLAN[c] = true
}

// isPrivate reports whether an address may be that of a peer on this machine or network. A relay hides the peer's
// address, and so may a reverse proxy before any WebSocket.
func isPrivate(addr ma.Multiaddr) bool {
	if maddr.IsRelayed(addr) || maddr.Has(addr, ma.P_WS) || maddr.Has(addr, ma.P_WSS) {
		return false
	}
	ip, err := manet.ToIP(addr)
	return err == nil && (ip.IsLoopback() || ip.IsPrivate() || ip.IsLinkLocalUnicast())
}

// isNear reports whether a connection is exempt from the limits. Tunnels have private addresses too, so under a limit
// it must also have shown a LAN's round trip. The first call begins to time that.
func (x *Exchange) isNear(c network.Conn) bool {
	switch {
	case !isPrivate(c.RemoteMultiaddr()):
		return false
	case x.Limits() == Limits{}:
		return true
	case x.o.LimitLAN:
		return false
	}

	onLAN, first := x.lan.lookup(c)
	if first {
		x.spawn(func() { x.awaitLAN(c) })
	}
	return onLAN
}

// awaitLAN times a connection until it shows a LAN's round trip, and then tells the loop.
func (x *Exchange) awaitLAN(c network.Conn) {
	for i := range timingsMax {
		if rtt, ok := x.roundTrip(c); ok && flow.OnLAN(true, rtt) {
			x.lan.confirm(c)
			x.post(context.Background(), refresh{c.RemotePeer()})
			return
		}
		if c.IsClosed() || !backoff.SleepUnless(x.stopped, timingPause<<i) {
			return
		}
	}
}

// roundTrip times an answer of the peer itself, since the kernel's round trip ends at a proxy or an SSH tunnel. The
// answer is the refusal of a protocol, because a host may have ping turned off.
func (x *Exchange) roundTrip(c network.Conn) (_ time.Duration, ok bool) {
	ctx, cancel := context.WithTimeout(context.Background(), timingTime)
	defer cancel()
	go func() {
		select {
		case <-x.stopped:
			cancel()
		case <-ctx.Done():
		}
	}()

	s, err := c.NewStream(ctx)
	if err != nil {
		return 0, false
	}
	context.AfterFunc(ctx, func() { s.Reset() })

	began := time.Now()
	err = multistream.SelectProtoOrFail(timingProtocol, s)
	return time.Since(began), errors.Is(err, multistream.ErrNotSupported[protocol.ID]{})
}
