package fabric_test

import (
	"fmt"
	"io"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// bareNet is a fabric with transports and no hosts, so that it carries only what a test sends.
type bareNet struct {
	*fabric.Fabric
	t     *testing.T
	peers int
}

// barePeer is a transport that listens.
type barePeer struct {
	*fabric.NIC
	id        peer.ID
	transport *fabric.Transport
	listener  transport.Listener
}

// onBareNet runs f in virtual time, on a fabric on which every round trip takes rtt.
func onBareNet(t *testing.T, o fabric.Options, rtt time.Duration, f func(n *bareNet)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		o.Latency = func(a, b netip.Addr) time.Duration { return rtt / 2 }
		n := &bareNet{Fabric: fabric.New(o), t: t}
		t.Cleanup(n.Close)
		f(n)
	})
}

func (n *bareNet) peer(line fabric.Line) *barePeer {
	n.t.Helper()
	n.peers++
	key, _, err := crypto.GenerateEd25519Key(nil)
	must.Succeed(n.t, err)
	p := &barePeer{NIC: n.NIC(addr(n.peers), line), id: peer.ID(fmt.Sprint(n.peers))}
	p.transport = p.NewTransport(p.id, key, &network.NullResourceManager{})
	p.listener, err = p.transport.Listen(ma.StringCast(n.Listen(netip.AddrPortFrom(addr(n.peers), 4001))))
	must.Succeed(n.t, err)
	n.t.Cleanup(p.Crash) // ends the readers and writers that a test leaves
	return p
}

// pipe is both ends of a stream on a connection of its own.
type pipe struct {
	n        *bareNet
	conn     transport.CapableConn // the writer's
	from, to network.MuxedStream
	write    int // bytes that rates writes at a time
}

func (n *bareNet) pipe(from, to *barePeer) *pipe {
	n.t.Helper()
	near, err := from.transport.Dial(n.t.Context(), to.listener.Multiaddr(), to.id)
	must.Succeed(n.t, err)
	far, err := to.listener.Accept()
	must.Succeed(n.t, err)

	p := &pipe{n: n, conn: near, write: 1 << 16}
	p.from, err = near.OpenStream(n.t.Context())
	must.Succeed(n.t, err)
	p.to, err = far.AcceptStream()
	must.Succeed(n.t, err)
	must.Succeed(n.t, p.to.SetReadDeadline(time.Now().Add(time.Hour)))
	return p
}

// transfer returns the time from writing size bytes until the last one is read.
func (p *pipe) transfer(size int) time.Duration {
	p.n.t.Helper()
	began := time.Now()
	go p.from.Write(make([]byte, size)) // if it fails, so does the read
	_, err := io.CopyN(io.Discard, p.to, int64(size))
	must.Succeed(p.n.t, err)
	return time.Since(began)
}

// TestEarlierRunsReplay: without congestion control, a seed yields the very trace that it did in release 0.4.0. Saved
// runs depend on that.
func TestEarlierRunsReplay(t *testing.T) {
	const recorded = "74ddb1a275d5d9ee1575730028e39f57a7bb88e07933b7795932b1d793b53c60"
	onBareNet(t, fabric.Options{Seed: 7}, 60*time.Millisecond, func(n *bareNet) {
		a := n.peer(fabric.Line{Up: 20 * mbit, Down: 50 * mbit, Jitter: 5 * time.Millisecond, NoInbound: true})
		b := n.peer(fabric.Line{Down: 8 * mbit, Jitter: time.Millisecond})
		c := n.peer(fabric.Line{Loss: 0.02, Queue: time.Millisecond})
		ab, ac, cb := n.pipe(a, b), n.pipe(a, c), n.pipe(c, b)

		// Each write fits into the connection's buffer, so the order of goroutines cannot matter.
		for _, loss := range []float64{0, 0.01, 0.3} {
			b.SetLine(fabric.Line{Down: 8 * mbit, Loss: loss})
			for _, p := range []*pipe{ab, ac, cb} {
				_, err := p.from.Write(make([]byte, 200_000))
				must.Succeed(n.t, err)
				time.Sleep(time.Millisecond)
			}
			time.Sleep(time.Minute)
		}
		if got := fmt.Sprintf("%x", n.Trace()); got != recorded {
			n.t.Errorf("the trace is %s, want %s", got, recorded)
		}
	})
}
