package fabric

import (
	"fmt"
	"io"
	"math"
	"net/netip"
	"time"
)

// Line describes a peer's access link. The zero value is a perfect line.
type Line struct {
	Up, Down int           // bits/s; 0 is unlimited
	Jitter   time.Duration // added to the latency of a packet, at most
	Loss     float64       // share of packets, 0 to 1; see LossTo
	// NoInbound drops inbound connection attempts, as a NAT does.
	NoInbound bool
	// Queue puts one first-in, first-out queue of that length before the uplink, as most home
	// routers have. 0 is a fair queue for each connection. Only package quicnet has packets to queue.
	Queue time.Duration
}

// DelayMax bounds a link's delays, so that their sums cannot overflow.
const DelayMax = time.Hour

// Check returns an error that names a setting which no network can honour.
func (l Line) Check() error {
	switch {
	case l.Up < 0:
		return fmt.Errorf("uplink: %d bit/s is negative", l.Up)
	case l.Down < 0:
		return fmt.Errorf("downlink: %d bit/s is negative", l.Down)
	case l.Jitter < 0 || l.Jitter > DelayMax:
		return fmt.Errorf("jitter: %v is not between 0 and %v", l.Jitter, DelayMax)
	case !(l.Loss >= 0 && l.Loss <= 1):
		return fmt.Errorf("loss: %v is not between 0 and 1", l.Loss)
	}
	return nil
}

// LossTo returns the share of packets lost between two lines, in either direction. It is that of the worse
// line, so that a network whose lines all say 2 % loses 2 %.
func (l Line) LossTo(other Line) float64 { return max(l.Loss, other.Loss) }

const (
	packetSize = 1400 // payload bytes per packet
	headerSize = 60   // header bytes per packet
	// queueTime bounds a connection's data in flight beyond the bandwidth-delay product. It models the queue that
	// congestion control leaves at a bottleneck.
	queueTime = 20 * time.Millisecond
	// flightMin is the smallest window for data in flight, in bytes.
	flightMin = 64 << 10
	// lossLight is the highest loss rate at which dials and retransmissions are assumed to arrive. At most one packet
	// in a hundred would be lost twice.
	lossLight = 0.1
	// timeoutMin is the minimum retransmission timeout, as in Linux.
	timeoutMin = 200 * time.Millisecond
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
	waiting   []*conn          // round-robin queue of connections with frames to send
	sending   bool
	downFree  time.Time
	traffic   Traffic
	tap       func() io.Writer // see TapInbound
}

// TapInbound is like Options.Tap, for the openers' ends of the streams that other peers open to this one.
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
	return n
}

// SetLine changes the line from now on.
func (n *NIC) SetLine(l Line) {
	n.f.mu.Lock()
	defer n.f.mu.Unlock()
	total := n.line.LossTo(l) >= 1 // total loss, on the old line or the new one
	n.line = l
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

// airtime returns how long size bytes occupy a line with a rate of bits per second. A rate of 0 is unlimited.
func airtime(size, bits int) time.Duration {
	if bits == 0 {
		return 0
	}
	return time.Duration(float64(size) * 8 / float64(bits) * float64(time.Second))
}

// packets returns the number of packets that carry size bytes.
func packets(size int) int { return 1 + (size-1)/packetSize }

// wireSize returns size plus the packet headers.
func wireSize(size int) int { return size + packets(size)*headerSize }

// flightMax returns how many bytes a connection from n to o may have in flight: the bandwidth-delay product of the
// path's bottleneck.
func (n *NIC) flightMax(o *NIC) int {
	rate := n.line.Up
	slowerDown := o.line.Down != 0 && o.line.Down < rate
	if rate == 0 || slowerDown {
		rate = o.line.Down
	}
	if rate == 0 {
		return math.MaxInt
	}
	delay := n.f.o.Latency(n.addr, o.addr) + n.line.Jitter + o.line.Jitter + queueTime
	return max(flightMin, int(delay.Seconds()*float64(rate)/8))
}

// offer queues a connection for the uplink, if it has frames and room in its window.
func (n *NIC) offer(c *conn, now time.Time) {
	if c.waiting || n.dead || len(c.queue) == 0 || c.flight+c.unacked >= n.flightMax(c.remote.nic) {
		return
	}
	c.waiting = true
	n.waiting = append(n.waiting, c)
	if !n.sending {
		n.send(now)
	}
}

// send serves the waiting connections round robin, one frame each. When a frame occupies the uplink, send schedules
// itself for the time at which the frame has left.
func (n *NIC) send(now time.Time) {
	n.sending = false
	for len(n.waiting) > 0 && !n.sending {
		c := n.waiting[0]
		n.waiting[0] = nil
		n.waiting = n.waiting[1:]
		c.waiting = false
		if len(c.queue) == 0 {
			continue
		}

		fr := c.queue[0]
		c.queue[0] = frame{}
		c.queue = c.queue[1:]
		size := wireSize(len(fr.data))
		n.traffic.BytesOut += int64(size)
		n.traffic.PacketsOut += int64(packets(len(fr.data)))
		left := now.Add(airtime(size, n.line.Up))
		c.flight += len(fr.data)
		c.travel(fr, left)
		if left.After(now) {
			n.sending = true
			n.f.at(left, n.send)
		}

		fr.from.sent(len(fr.data))
		n.offer(c, now)
	}
}

// travel schedules the arrival of a frame that leaves the uplink at time left. It never overtakes earlier frames.
func (c *conn) travel(fr frame, left time.Time) {
	f := c.nic.f
	at := left.Add(f.delay(c.nic, c.remote.nic))
	if p := c.nic.line.LossTo(c.remote.nic.line); p > 0 && p < 1 { // total loss is a cut
		at = c.retransmit(packets(len(fr.data)), p, at)
	}
	if at.Before(c.lastArrival) {
		at = c.lastArrival
	}
	c.lastArrival = at
	f.at(at, func(now time.Time) { c.arrive(fr, now) })
}

// retransmit returns the arrival time of the last of n packets, which would arrive at due but are each lost with
// probability p. A connection that gets nothing through for KeepAlive ends.
func (c *conn) retransmit(n int, p float64, due time.Time) time.Time {
	f, to := c.nic.f, c.remote.nic
	n = f.lost(n, p)
	if n == 0 {
		return due
	}
	c.nic.traffic.Lost += int64(n)

	// The first retransmission costs a round trip. Under heavy loss it may be lost too, and each further attempt waits
	// for a timeout that doubles.
	wait := f.delay(c.nic, to) + f.delay(to, c.nic) // to notice the loss and resend
	for timeout := max(wait, timeoutMin); p > lossLight; timeout *= 2 {
		n = f.lost(n, p)
		if n == 0 {
			break
		}
		c.nic.traffic.Lost += int64(n)
		wait += timeout
		if wait > f.o.KeepAlive {
			f.at(due.Add(f.o.KeepAlive), func(time.Time) {
				if c.nic.line.LossTo(to.line) > lossLight {
					c.end(errTimeout)
					c.remote.end(errTimeout)
				}
			})
			return due.Add(f.o.KeepAlive) // if the link has recovered
		}
	}
	return due.Add(wait)
}

// lost draws how many of n packets are lost, each with probability p.
func (f *Fabric) lost(n int, p float64) (lost int) {
	for range n {
		if f.rng.Float64() < p {
			lost++
		}
	}
	return lost
}

// arrive handles a frame that has reached the other peer: it passes the frame through that peer's downlink, unless a
// crash, a close or a cut stops it.
func (c *conn) arrive(fr frame, now time.Time) {
	to := c.remote.nic
	switch {
	case to.dead && c.nic.f.nics[to.addr] == to:
		return // the peer has crashed and not restarted, so nothing answers
	case c.remote.ended != nil && (c.nic.f.cut(c.nic, to) == OneWay || c.nic.f.cut(to, c.nic) == OneWay):
		c.held = append(c.held, fr) // no reset comes back
		return
	case c.remote.ended != nil:
		c.refuse(now)
		return
	case c.nic.f.cut(c.nic, to) != Open:
		c.held = append(c.held, fr)
		return
	}

	// The frame got through, but a cut in the other direction holds its acknowledgement.
	if !c.silentSince.IsZero() {
		c.unacked += len(fr.data)
	}
	c.nic.f.note(now, c.nic.addr, to.addr, fr)
	size := wireSize(len(fr.data))
	to.traffic.BytesIn += int64(size)
	to.traffic.PacketsIn += int64(packets(len(fr.data)))

	// A limited downlink carries one frame at a time, for all connections of the peer.
	if to.line.Down == 0 {
		c.deliver(fr, now)
		return
	}
	if to.downFree.Before(now) {
		to.downFree = now
	}
	to.downFree = to.downFree.Add(airtime(size, to.line.Down))
	c.nic.f.at(to.downFree, func(now time.Time) { c.deliver(fr, now) })
}

// refuse sends c a reset on behalf of a remote end that has forgotten the connection, or of a host that has crashed and
// restarted.
func (c *conn) refuse(now time.Time) {
	if c.ended == nil {
		f := c.nic.f
		f.at(now.Add(f.delay(c.remote.nic, c.nic)), func(time.Time) { c.end(errRemoteReset) })
	}
}
