package exchangetest

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// Line is a node's link to the network. The zero Line has no limits.
//
// Connections take turns on the uplink. Towards a node with a limited downlink they follow internal/testbed/fabric: each
// has a congestion window, and the swarm's control frames queue behind its data. Towards any other node those
// frames use no bandwidth. Bitswap's wants and presences always take their turn, but on a stream of their own.
type Line struct {
	Up, Down float64       // bytes/s
	RTT      time.Duration // see Network.Latency
	Jitter   time.Duration // the most that either end adds to the latency
	Loss     float64       // fraction of sent packets; each costs a round trip
	Drop     float64       // fraction of sent messages that never arrive, as when a stream is reset
	// PieceSize is the bytes of a turn on the uplink. The receiver is told of each piece. 0 is a whole message.
	PieceSize int
	// SocketSize is the bytes that a connection buffers, so that they seem to be sent.
	SocketSize int
	// SlowStart makes a connection that has been idle find its speed again, as TCP does. One reply
	// alone then cannot fill the uplink. It needs a PieceSize.
	SlowStart bool
}

const (
	controlSize = 100      // bytes of a swarm.Send
	packetSize  = 1400     // bytes
	wireShare   = 1.043    // bytes on the wire for each byte of data
	flightMin   = 64 << 10 // bytes of the least congestion window
	retriesMax  = 8        // of a lost packet
	// queueTime is the delay that a full congestion window adds to the path.
	queueTime = 30 * time.Millisecond
)

// conn is one end of a connection. The other end may be gone.
type conn struct {
	from, to *Node
	queue    []*piece
	flight   int // bytes that have left and not arrived
	inTurn   bool
	last     time.Duration // when the latest piece arrives; none overtakes it
	resets   int           // a reset loses the pieces in flight
	ramp     ramp
	sending  bool // a bitswap.Send has not ended
	probing  bool // a probe has no answer yet
}

// piece is a part of a message.
type piece struct {
	size    int
	control bool   // on a stream without blocks
	channel uint32 // of a swarm's reply
	arrive  func()
	sent    func(ok bool) // nil once it was called, and for all but a last piece
}

// message is something to write. partly is called for each piece but the last; it and sent may be nil.
type message struct {
	size    int
	control bool   // on a stream without blocks
	channel uint32 // of a swarm's reply
	partly  func(size, left int)
	arrive  func()
	sent    func(ok bool)
}

// Airtime returns how long size bytes take at a rate in bytes/s, of which 0 is unlimited.
func Airtime(size int, rate float64) time.Duration {
	if rate <= 0 {
		return 0
	}
	return time.Duration(float64(size) / rate * float64(time.Second))
}

// write queues a message.
func (c *conn) write(m message) {
	n, left := c.from, max(m.size, 1)
	if n.Drop > 0 && n.w.Rand.Float64() < n.Drop {
		m.partly, m.arrive = nil, func() {}
	}
	var pieces []*piece
	for size := n.PieceSize; size > 0 && left > size; left -= size {
		rest := left - size
		pieces = append(pieces, &piece{size: size, control: m.control, channel: m.channel, arrive: func() {
			if m.partly != nil {
				m.partly(size, rest)
			}
		}})
	}
	c.enqueue(append(pieces, &piece{size: left, control: m.control, channel: m.channel, arrive: m.arrive, sent: m.sent})...)
	c.offer()
	c.buffer()
	n.pump()
}

// enqueue queues the pieces of one message. Control pieces overtake the data that is not yet in the socket.
func (c *conn) enqueue(pieces ...*piece) {
	at, ahead := 0, 0
	if !pieces[0].control {
		at = len(c.queue)
	}
	for at < len(c.queue) && (at == 0 || ahead < c.from.SocketSize || c.queue[at].control) {
		at, ahead = at+1, ahead+c.queue[at].size
	}
	c.queue = slices.Insert(c.queue, at, pieces...)
}

// control sends frames of the swarm.
func (c *conn) control(arrive func()) {
	if c.to.Down == 0 {
		c.travel(controlSize, arrive)
		return
	}
	c.enqueue(&piece{size: controlSize, control: true, arrive: arrive})
	c.offer()
	c.from.pump()
}

// buffer reports the pieces that fit into the socket as sent.
func (c *conn) buffer() {
	room := c.from.SocketSize
	for _, p := range c.queue {
		room -= p.size
		if room < 0 {
			return
		}
		c.report(p, true)
	}
}

// stopWrites fails the replies on a channel, except for the bytes that are in the socket.
func (c *conn) stopWrites(channel uint32) {
	room := c.from.SocketSize
	c.queue = slices.DeleteFunc(c.queue, func(p *piece) bool {
		room -= p.size
		if room >= 0 || p.channel != channel {
			return false
		}
		c.report(p, false)
		return true
	})
	c.buffer()
}

func (c *conn) report(p *piece, ok bool) {
	if sent := p.sent; sent != nil {
		p.sent = nil
		c.soon(func() { sent(ok) })
	}
}

// soon runs f as the next event, unless the connection has ended.
func (c *conn) soon(f func()) {
	c.from.after(0, func() {
		if c.from.life.conns[c.to] == c {
			f()
		}
	})
}

// offer puts the connection in line for the uplink, if it has data and its window has room.
func (c *conn) offer() {
	if c.inTurn || len(c.queue) == 0 || c.ramp.isFull() {
		return
	}
	n, down := c.from, c.to.Down
	delay := n.w.Latency(n, c.to) + n.Jitter + c.to.Jitter + queueTime
	if down == 0 || c.flight < max(flightMin, int(delay.Seconds()*min(cmp.Or(n.Up, down), down))) {
		c.inTurn = true
		n.life.turn = append(n.life.turn, c)
	}
}

// pump sends the next piece, if the uplink is free.
func (n *Node) pump() {
	l := n.life
	for !l.busy && len(l.turn) > 0 {
		c := l.turn[0]
		l.turn = l.turn[1:]
		if len(c.queue) == 0 {
			c.inTurn = false
			continue
		}
		p, rate := c.queue[0], n.Up
		if n.Down > 0 {
			rate /= wireShare
		}
		l.busy = true
		n.after(Airtime(p.size, rate), func() {
			l.busy, c.inTurn = false, false
			c.left(p)
			n.pump()
		})
	}
}

// left puts a piece in flight, unless the queue was emptied while it had the uplink.
func (c *conn) left(p *piece) {
	if len(c.queue) == 0 || c.queue[0] != p {
		c.offer()
		return
	}
	c.queue[0], c.queue = nil, c.queue[1:]
	c.flight += p.size
	c.awaitAck(p)
	c.offer()
	c.report(p, true)
	c.travel(p.size, func() { c.enter(p) })
	c.buffer()
}

// travel carries bytes to the receiver's line.
func (c *conn) travel(size int, arrive func()) {
	from, w := c.from, c.from.w
	if w.separates(from, c.to) {
		w.cut.held = append(w.cut.held, func() { c.travel(size, arrive) })
		return
	}
	once := w.Latency(from, c.to)
	d := once
	if from.Loss > 0 {
		whole := math.Pow(1-from.Loss, math.Ceil(float64(size)/packetSize))
		for k := 0; k < retriesMax && w.Rand.Float64() >= whole; k++ {
			d, whole = d+2*once, 1-from.Loss // only the lost packet is sent again
		}
	}
	if j := from.Jitter + c.to.Jitter; j > 0 {
		d += time.Duration(w.Rand.Int64N(int64(j)))
	}
	c.last = max(c.last, w.now+d)
	c.arriveIn(c.last-w.now, arrive)
}

// arriveIn schedules an arrival, which is lost if the receiver is no longer connected.
func (c *conn) arriveIn(d time.Duration, arrive func()) {
	resets := c.resets
	c.from.w.After(d, func() {
		if c.resets == resets && c.to.Connected(c.from) {
			arrive()
		}
	})
}

// enter takes a piece through the downlink.
func (c *conn) enter(p *piece) {
	to, now := c.to, c.to.w.now
	if to.Down == 0 {
		p.arrive()
		return
	}
	to.life.downFree = max(to.life.downFree, now) + Airtime(p.size, to.Down/wireShare)
	c.arriveIn(to.life.downFree-now, func() {
		c.flight -= p.size
		if c.from.Running() {
			c.offer()
			c.from.pump()
		}
		p.arrive()
	})
}
