package quicnet

import (
	"math"
	"math/rand/v2"
	"net/netip"
	"time"

	"github.com/marcopolo/simnet"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/lastmile"
	"github.com/p2pnode/p2pnode/internal/testbed/netns/nat"
)

const (
	headerSize = 28 // bytes of IP and UDP
	// unlimited stands for a line without a limit, in bits/s: simnet has none.
	unlimited = min(1_000_000_000_000, math.MaxInt)
)

// NIC is a peer's end of the network.
type NIC struct {
	n       *Network
	addr    netip.Addr
	line    fabric.Line
	group   int
	dead    bool
	rng     *rand.Rand
	traffic fabric.Traffic
	gates   lastmile.Gates // see Network.gates
	noise   lastmile.Noise
	// router tracks the flows even while the line has no NAT, so that they survive when it gets one.
	router *nat.Table

	socket *socket // nil if none is open
	conns  []conn
}

// NIC returns the network interface of an address. It creates one on first use, and again after a crash.
func (n *Network) NIC(addr netip.Addr, line fabric.Line) *NIC {
	n.mu.Lock()
	defer n.mu.Unlock()
	c := n.nics[addr]
	if c == nil || c.dead {
		group := 0
		if c != nil {
			group = c.group
		}
		c = &NIC{n: n, addr: addr, group: group, rng: n.random(), router: nat.New(addr, nat.Options{})}
		n.nics[addr] = c
	}
	c.setLine(line)
	return c
}

// SetLine changes the line from now on. A change of rate loses the packets that are queued at the downlink.
func (c *NIC) SetLine(l fabric.Line) {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	c.setLine(l)
}

func (c *NIC) setLine(l fabric.Line) {
	was := c.link()
	c.line = l
	c.gates.Set(l)
	if c.socket != nil && was != c.link() {
		c.socket.connect()
	}
}

// link is the line as simnet has it.
func (c *NIC) link() simnet.NodeBiDiLinkSettings {
	rate := func(bits int) simnet.LinkSettings {
		if bits == 0 {
			bits = unlimited
		}
		return simnet.LinkSettings{BitsPerSecond: bits}
	}
	up, down := c.line.Up, c.line.Down
	if c.gatesUplink() {
		up = 0
	}
	if c.gatesDownlink() {
		down = 0
	}
	return simnet.NodeBiDiLinkSettings{Uplink: rate(up), Downlink: rate(down)}
}

// gatesUplink and gatesDownlink report whether a gate keeps the line's rate, instead of simnet's fair queue.
func (c *NIC) gatesUplink() bool   { return c.line.Queue > 0 || c.line.Bucket > 0 }
func (c *NIC) gatesDownlink() bool { return c.line.Bucket > 0 }

// Backlog returns how long a packet would now wait in the queue of Line.Queue.
func (c *NIC) Backlog() time.Duration {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	return c.gates.Up.Backlog(time.Now())
}

// Traffic returns the line's counters. Lost counts lost packets, whose data QUIC retransmits if necessary.
func (c *NIC) Traffic() fabric.Traffic {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	return c.traffic
}

// Crash silences the interface for good, without closing its connections. Other peers notice by QUIC's idle timeout, 30
// s after the last packet, or by a stateless reset if they send to the address once it is in use again.
func (c *NIC) Crash() {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	c.dead = true
	c.conns = nil
}

// sends counts an outgoing packet, and reports whether it gets onto the line.
func (c *NIC) sends(from, to netip.AddrPort, size int) bool {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	if c.dead {
		return false
	}
	now := time.Now()
	c.router.Out(now, nat.Packet{From: from, To: to}) // it has the NIC's own address, so nothing is rewritten
	c.traffic.PacketsOut++
	c.traffic.BytesOut += int64(size + headerSize)
	if !c.passes(now, c.n.nics[to.Addr()], size+headerSize) {
		c.traffic.Lost++
		return false
	}
	return true
}

// passes takes a packet through the gates on its way to another NIC, and reports whether it survives them and the noise.
func (c *NIC) passes(now time.Time, to *NIC, size int) bool {
	if to == nil {
		to = new(NIC) // nobody has the address, but the packet still leaves
	}
	for _, g := range c.n.gates(c, to) {
		if _, ok := g.Pass(now, size); !ok {
			return false
		}
	}
	return !c.noise.Loses(c.rng, c.line, to.line)
}

// receives reports whether an incoming packet gets through, and counts it if so.
func (c *NIC) receives(from, to netip.AddrPort, data []byte) bool {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	sender := c.n.nics[from.Addr()]
	if c.dead || sender == nil || c.n.cut(sender, c) != fabric.Open {
		return false
	}
	_, expected := c.router.In(time.Now(), nat.Packet{From: from, To: to})
	if c.line.NoInbound && !expected {
		return false
	}
	c.n.note(from.Addr(), c.addr, data)
	c.traffic.PacketsIn++
	c.traffic.BytesIn += int64(len(data) + headerSize)
	return true
}
