package quicnet

import (
	"math"
	"math/rand/v2"
	"net/netip"
	"time"

	"github.com/marcopolo/simnet"

	"github.com/p2pnode/p2pnode/testground/fabric"
)

const (
	headerSize = 28 // bytes of IP and UDP
	// unlimited stands for a line without a limit, in bits/s: simnet has none.
	unlimited = min(1_000_000_000_000, math.MaxInt)
	// natTime is for how long a NAT lets answers in after a packet has gone out, as
	// RFC 4787 recommends.
	natTime = 5 * time.Minute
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
	drained time.Time // when the queue of Line.Queue is empty

	socket *socket // nil if none is open
	// sent is when the last packet went to each address. It has at most one entry per peer.
	sent  map[netip.AddrPort]time.Time
	conns []conn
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
		c = &NIC{n: n, addr: addr, group: group, rng: n.random(), sent: make(map[netip.AddrPort]time.Time)}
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
	was := c.line
	c.line = l
	if c.socket != nil && (was.Up != l.Up || was.Down != l.Down || was.Queue != l.Queue) {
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
	up := c.line.Up
	if c.line.Queue > 0 {
		up = 0 // enqueue keeps the rate
	}
	return simnet.NodeBiDiLinkSettings{Uplink: rate(up), Downlink: rate(c.line.Down)}
}

// enqueue puts a packet into the queue of Line.Queue, and reports whether there was room.
func (c *NIC) enqueue(size int) bool {
	if c.line.Queue == 0 || c.line.Up == 0 {
		return true
	}
	if c.backlog() > c.line.Queue {
		c.traffic.Lost++
		return false
	}
	c.drained = time.Now().Add(c.backlog() + time.Duration(8*(size+headerSize))*time.Second/time.Duration(c.line.Up))
	return true
}

func (c *NIC) backlog() time.Duration { return max(0, time.Until(c.drained)) }

// Backlog returns how long a packet would now wait in the queue of Line.Queue.
func (c *NIC) Backlog() time.Duration {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	return c.backlog()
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
func (c *NIC) sends(to netip.AddrPort, size int) bool {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	if c.dead {
		return false
	}
	c.sent[to] = time.Now()
	c.traffic.PacketsOut++
	c.traffic.BytesOut += int64(size + headerSize)
	return c.enqueue(size) && !c.loses(to.Addr())
}

// receives reports whether an incoming packet gets through, and counts it if so.
func (c *NIC) receives(from netip.AddrPort, data []byte) bool {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	sender := c.n.nics[from.Addr()]
	switch {
	case c.dead, sender == nil, c.n.cut(sender, c) != fabric.Open, !c.lets(from):
		return false
	}
	c.n.note(from.Addr(), c.addr, data)
	c.traffic.PacketsIn++
	c.traffic.BytesIn += int64(len(data) + headerSize)
	return true
}

// lets reports whether the NAT, if there is one, admits packets from an address.
func (c *NIC) lets(from netip.AddrPort) bool {
	if !c.line.NoInbound {
		return true
	}
	last, ever := c.sent[from]
	return ever && time.Since(last) < natTime
}

// loses draws whether a packet to an address is lost.
func (c *NIC) loses(to netip.Addr) bool {
	share := c.line.Loss
	if far := c.n.nics[to]; far != nil {
		share = c.line.LossTo(far.line)
	}
	if share <= 0 || c.rng.Float64() >= share {
		return false
	}
	c.traffic.Lost++
	return true
}
