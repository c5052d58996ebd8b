package exchange

import (
	"context"
	"errors"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
)

// Paths chooses among the connections to a peer. Its methods must be safe for concurrent use, and not block.
type Paths interface {
	// Choose returns the route for size bytes of blocks, whose request came by main, or nil to let libp2p choose.
	// It, and then another goroutine, may call setDepth with the number of concurrent writes that fills the path, and with 0
	// once that is unknown.
	Choose(main network.Conn, size int, setDepth func(int)) Route
	// Watch is told of a connection that carries blocks without a choice, as over bitswap.
	Watch(network.Conn)
}

// Route is the connection that Paths has chosen for one write.
type Route interface {
	Conn() network.Conn
	// Overtaken reports whether the write, with left bytes to go, would end sooner if it began again on a new route.
	Overtaken(left int) bool
	// Done is called when the write has ended.
	Done()
}

// drainTime is how long written blocks may still be in a connection's buffers. Paths closes no connection as idle so soon.
const drainTime = 8 * time.Second

// errOvertaken ends a write that is to begin again on a faster connection.
var errOvertaken = errors.New("another connection is faster")

// writeData lends f a stream for size bytes of leaves to a swarm peer, on the connection that Options.Paths chooses.
// If that is overtaken, f runs once more. But a slow write fails instead, and the swarm peer asks for just the rest: that
// costs a round trip, and saves more.
func (x *Exchange) writeData(ctx context.Context, m *swarmPeer, size int, f func(*outStream) error) error {
	began := time.Now()
	err := x.writeOnRoute(ctx, m, size, f)
	if !errors.Is(err, errOvertaken) || time.Since(began) >= slowTime {
		return err
	}
	return x.writeOnRoute(ctx, m, 0, f)
}

// writeOnRoute is one attempt of writeData. With a size of 0 it is never overtaken.
func (x *Exchange) writeOnRoute(ctx context.Context, m *swarmPeer, size int, f func(*outStream) error) error {
	var route Route
	if main := m.main.Load(); main != nil && x.o.Paths != nil {
		route = x.o.Paths.Choose(*main, size, func(depth int) { x.setPathDepth(ctx, m, depth) })
	}
	if route == nil {
		return m.data.use(ctx, nil, f)
	}
	defer route.Done()
	return m.data.use(ctx, route.Conn(), func(s *outStream) error {
		s.route, s.left = route, size
		defer func() { s.route, s.left = nil, 0 }()
		return f(s)
	})
}

func (x *Exchange) setPathDepth(ctx context.Context, m *swarmPeer, depth int) {
	depth = min(depth, upload.PathDepthMax)
	if m.depth.Swap(int64(depth)) != int64(depth) {
		x.post(ctx, swarm.PathDepth{Peer: m.id, Depth: depth})
	}
}

// resendLost restarts a swarm peer if a closed connection may have taken blocks with it. The peer then asks for them again.
func (d *driver) resendLost(ctx context.Context, c network.Conn) {
	if m := d.swarmPeers[c.RemotePeer()]; m != nil && m.data.usedSince(c, time.Now().Add(-drainTime)) {
		d.restartSwarmPeer(ctx, m)
	}
}
