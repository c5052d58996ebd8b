package fabric

import (
	"io"
	"math"
	"net/netip"
	"slices"
	"sort"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/lastmile"
	"github.com/p2pnode/p2pnode/internal/testbed/netns/nat"
)

const (
	packetSize = 1400 // payload bytes per packet
	headerSize = 60   // header bytes per packet
	packetWire = packetSize + headerSize
	// A segment has at most segmentPackets, and occupies an uplink for at most segmentTime.
	segmentPackets = 12
	segmentTime    = 10 * time.Millisecond
	// queueTime bounds a connection's data in flight beyond the bandwidth-delay product. It models the queue that
	// congestion control leaves at a bottleneck.
	queueTime = 20 * time.Millisecond
	// flightMin is the smallest window for data in flight, in bytes.
	flightMin = 64 << 10
)

// Traffic counts the bytes and packets that have crossed a line.
type Traffic struct {
	BytesOut, BytesIn     int64
	PacketsOut, PacketsIn int64
	Lost                  int64 // packets that were sent again
}

// NIC is a peer's end of the network.
type NIC struct {
	f     *Fabric
	addr  netip.Addr
	line  Line
	group int
	dead  bool

	listeners map[uint16]*listener
	conns     map[*conn]uint64 // the values number them in order of creation
	waiting   []*conn          // connections with segments to send, in the order of their turns
	round     int64            // the highest turn that has been served
	sending   bool
	gates     lastmile.Gates
	noise     lastmile.Noise
	router    *nat.Table // nil until the first hole punch
	traffic   Traffic
	tap       func() io.Writer // see TapInbound
}

// TapInbound has tap called for each stream that another peer opens to this one. Its writer gets a copy of the opener's
// bytes, and must not block or call into the fabric.
func (n *NIC) TapInbound(tap func() io.Writer) {
	n.f.mu.Lock()
	defer n.f.mu.Unlock()
	n.tap = tap
}

// NIC returns the network interface of an address. It creates one on first use, and again after a crash.
func (f *Fabric) NIC(addr netip.Addr, line Line) *NIC {
	f.mu.Lock()
	defer f.mu.Unlock()
	n := f.nics[addr]
	if n == nil || n.dead {
		group := 0
		if n != nil {
			group = n.group
		}
		n = &NIC{f: f, addr: addr, group: group, listeners: make(map[uint16]*listener), conns: make(map[*conn]uint64)}
		f.nics[addr] = n
	}
	n.line = line
	n.gates.Set(line)
	return n
}

// SetLine changes the line from now on.
func (n *NIC) SetLine(l Line) {
	n.f.mu.Lock()
	defer n.f.mu.Unlock()
	total := n.line.LossTo(l) >= 1 // total loss, on the old line or the new one
	n.line = l
	n.gates.Set(l)
	if total {
		n.f.recheck(n)
	}
}

// Traffic returns the line's counters.
func (n *NIC) Traffic() Traffic {
	n.f.mu.Lock()
	defer n.f.mu.Unlock()
	return n.traffic
}

// Crash silences the interface for good, without closing its connections. Remote ends notice after KeepAlive, or as
// soon as they send to the address once it is in use again.
func (n *NIC) Crash() {
	f := n.f
	f.mu.Lock()
	defer f.mu.Unlock()
	if n.dead {
		return
	}
	n.dead = true
	n.waiting = nil
	for _, c := range n.inOrder() {
		remote := c.remote
		c.end(errCrashed)
		f.at(time.Now().Add(f.o.KeepAlive), func(time.Time) { remote.end(errTimeout) })
	}
}

// packets returns the number of packets that carry size bytes.
func packets(size int) int { return 1 + (size-1)/packetSize }

// wireSize returns size plus the packet headers.
func wireSize(size int) int { return size + packets(size)*headerSize }

// flightMax returns how many bytes a connection from n to o may have in flight without congestion control: the
// bandwidth-delay product of the path's bottleneck.
func (n *NIC) flightMax(o *NIC) int {
	exit, entry := n.f.shared.Between(n.line, o.line)
	rate := math.MaxInt
	for _, r := range [...]int{n.line.Up, exit.Rate(), entry.Rate(), o.line.Down} {
		if r != 0 {
			rate = min(rate, r)
		}
	}
	if rate == math.MaxInt {
		return math.MaxInt
	}
	delay := n.f.o.Latency(n.addr, o.addr) + n.line.Jitter + o.line.Jitter + queueTime
	return max(flightMin, int(delay.Seconds()*float64(rate)/8))
}

// offer queues a connection for the uplink, if it has segments and room in its window.
func (n *NIC) offer(c *conn, now time.Time) {
	if c.waiting || n.dead || !c.sender.ready(now) {
		return
	}
	c.waiting = true
	n.enqueue(c)
	if !n.sending {
		n.send(now)
	}
}

// enqueue gives a connection its place among those that wait.
//
// With congestion control this is start-time fair queueing: the one that has sent the fewest bytes goes first. A pause
// earns it the lead of one packet, so a sparse flow waits for no bulk flow, as in Linux's fair queues.
func (n *NIC) enqueue(c *conn) {
	place := len(n.waiting)
	if n.f.o.Congestion {
		c.turn = max(c.turn, n.round-packetWire)
		place = sort.Search(place, func(i int) bool { return n.waiting[i].turn > c.turn })
	}
	n.waiting = slices.Insert(n.waiting, place, c)
}

// packetsMax returns the most packets of a segment. Nothing overtakes one, so a slow fair queue needs small ones.
func (n *NIC) packetsMax() int {
	if n.line.Up == 0 || !n.queuesFairly() {
		return segmentPackets
	}
	fit := int(segmentTime.Seconds() * float64(n.line.Up) / 8 / packetWire)
	return min(max(fit, 1), segmentPackets)
}

// send serves the waiting connections in turn, one segment each. When a segment occupies the uplink, send schedules
// itself for the time at which the segment has left.
func (n *NIC) send(now time.Time) {
	n.sending = false
	for len(n.waiting) > 0 && !n.sending {
		c := n.waiting[0]
		n.waiting[0] = nil
		n.waiting = n.waiting[1:]
		c.waiting = false
		seg, ok := c.sender.take(now)
		if !ok {
			continue
		}

		n.round = max(n.round, c.turn)
		c.turn += int64(seg.try.size)
		n.traffic.BytesOut += int64(seg.try.size)
		n.traffic.PacketsOut += int64(seg.try.packets())
		if n.queuesFairly() {
			left := now.Add(lastmile.Airtime(seg.try.size, n.line.Up))
			c.depart(seg, left)
			if left.After(now) {
				n.sending = true
				n.f.at(left, n.send)
			}
		} else {
			c.depart(c.sender.cross(&n.gates.Up, seg, now))
		}

		n.offer(c, now)
	}
}

// queuesFairly reports whether the connections take turns on the uplink. Otherwise they all send into its gate, which
// only senders with congestion control can do.
func (n *NIC) queuesFairly() bool {
	return !n.f.o.Congestion || (n.line.Queue == 0 && n.line.Bucket == 0)
}
