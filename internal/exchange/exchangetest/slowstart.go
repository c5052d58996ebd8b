package exchangetest

import "time"

const (
	windowStart = 10 * packetSize        // bytes; RFC 6928
	restartTime = 200 * time.Millisecond // idleness that resets the window; Linux's least retransmission timeout
)

// ramp is the congestion window of a connection in slow start (RFC 5681).
type ramp struct {
	unacked int // bytes
	growth  int // bytes acknowledged since the last restart
	ackedAt time.Duration
}

func (r *ramp) isFull() bool { return r.unacked >= windowStart+r.growth }

// awaitAck counts a piece of data against the window for a round trip. In a crowd the receiver
// uploads too, so its acknowledgement waits in a queue.
func (c *conn) awaitAck(p *piece) {
	n, r := c.from, &c.ramp
	if !n.SlowStart || p.control {
		return
	}
	if r.unacked == 0 && n.w.now-r.ackedAt > restartTime {
		r.growth = 0
	}
	r.unacked += p.size
	n.after(2*n.w.Latency(n, c.to)+queueTime, func() {
		r.unacked, r.growth, r.ackedAt = r.unacked-p.size, r.growth+p.size, n.w.now
		c.offer()
		n.pump()
	})
}
