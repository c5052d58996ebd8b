package p2phost

import (
	"cmp"
	"net"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/network"
	libp2pyamux "github.com/libp2p/go-libp2p/p2p/muxer/yamux"
	"github.com/libp2p/go-yamux/v5"

	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/internal/net/silence"
)

// writeTime is yamux's write timeout, of which a frame gets at least half. It is only for a peer that talks but does
// not read: a write returns when much of the kernel's buffer is free, which takes long on a slow line.
const writeTime = 2 * time.Minute

// muxer selects yamux, unless an earlier option has chosen a muxer. liveness.Watch replaces its keepalive, which closes a
// working connection if the ping waits behind data.
func muxer(c *libp2p.Config) error {
	if c.Muxers != nil {
		return nil
	}
	config := *libp2pyamux.DefaultTransport
	config.EnableKeepAlive = false
	config.ConnectionWriteTimeout = writeTime
	config.MeasureRTTInterval = silence.PingPeriod
	return c.Apply(libp2p.Muxer(libp2pyamux.ID, meteredMuxer{&config}))
}

type meteredMuxer struct{ network.Multiplexer }

// NewConn implements network.Multiplexer.
func (t meteredMuxer) NewConn(c net.Conn, isServer bool, scope network.PeerScope) (network.MuxedConn, error) {
	below := &timedConn{Conn: c, opened: time.Now()}
	muxed, err := t.Multiplexer.NewConn(below, isServer, scope)
	if err != nil {
		return nil, err
	}
	m := &metered{MuxedConn: muxed, below: below}
	muxed.As(&m.session)
	return m, nil
}

// timedConn notes when bytes arrive.
type timedConn struct {
	net.Conn
	opened time.Time
	heard  atomic.Int64 // nanoseconds after opened
}

func (c *timedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.heard.Store(int64(time.Since(c.opened)))
	}
	return n, err
}

// metered is a yamux session with a netpath.Meter. Relayed connections and WebSockets have no other counters.
type metered struct {
	network.MuxedConn
	session *yamux.Session
	below   *timedConn
	least   atomic.Int64 // of the round trips, in nanoseconds
}

func (m *metered) As(target any) bool {
	if meter, ok := target.(*netpath.Meter); ok {
		*meter = m
		return true
	}
	return m.MuxedConn.As(target)
}

// RTT returns the least round trip so far, since one ping during an outage distorts yamux's mean for minutes.
func (m *metered) RTT() time.Duration {
	rtt := int64(m.session.RTT())
	rtt = min(rtt, cmp.Or(m.least.Load(), rtt))
	m.least.Store(rtt)
	return time.Duration(rtt)
}

func (m *metered) Heard() time.Time { return m.below.opened.Add(time.Duration(m.below.heard.Load())) }
