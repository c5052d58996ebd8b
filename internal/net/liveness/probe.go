package liveness

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/net/silence"
)

// greeting opens multistream-select. Every libp2p peer answers it, whichever protocols it speaks.
const greeting = "\x13/multistream/1.0.0\n"

// probe is the running probe of a connection.
type probe struct {
	host    host.Host
	conn    network.Conn
	began   time.Time
	before  netpath.Estimate
	cancels []context.CancelFunc // of its parts
}

func (p *probe) send(ctx context.Context) silence.EventKind {
	if greet(ctx, p.conn) != nil {
		return silence.Refused
	}
	netpath.Heard(p.host, p.conn)
	return silence.Answered
}

// awaitQueue implements silence.AwaitQueue. A download from another peer can fill this host's line for seconds, which the
// round trip of an idle connection does not show. So it greets the peer that has sent data last, whose answer joins the
// same queue later. If none has sent any during the probe, there is no queue.
func (p *probe) awaitQueue(ctx context.Context) silence.EventKind {
	var busy network.Conn
	since := p.began
	for _, c := range p.host.Network().Conns() {
		if heard := netpath.LastHeard(p.host, c); c.RemotePeer() != p.conn.RemotePeer() && heard.After(since) {
			busy, since = c, heard
		}
	}

	if busy != nil {
		ctx, cancel := context.WithTimeout(ctx, netpath.RTTMax)
		defer cancel()
		_ = greet(ctx, busy) // only the time matters
	}
	return silence.Confirmed
}

// awaitPath implements silence.AwaitPath. It does not wait if no second connection can be tried.
func (p *probe) awaitPath(ctx context.Context) silence.EventKind {
	for p.conn.Stat().Direction == network.DirOutbound {
		dial, cancel := context.WithTimeout(ctx, redial.AsideTime)
		side, err := redial.Aside(dial, p.host.Network(), p.conn.RemotePeer(), p.conn.RemoteMultiaddr())
		cancel()
		if err == nil {
			_ = side.Close() // it has served
		}
		if err == nil || errors.Is(err, errors.ErrUnsupported) || !backoff.Sleep(ctx, redial.Pause) {
			break
		}
	}
	return silence.Confirmed
}

// greet opens a stream, writes the greeting and waits for the first byte of the answer.
func greet(ctx context.Context, c network.Conn) error {
	s, err := c.NewStream(network.WithAllowLimitedConn(ctx, "probe"))
	if err != nil {
		return err
	}
	reset := func() { _ = s.Reset() } // it fails only on a stream that has ended
	defer reset()
	defer context.AfterFunc(ctx, reset)()

	if _, err := io.WriteString(s, greeting); err != nil {
		return err
	}
	_, err = io.ReadFull(s, make([]byte, 1))
	return err
}
