package swarm_test

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/exchange/swarm"
)

// This file moves the bytes of a sim. Between nodes with a downlink it follows testground/fabric:
// a connection has a congestion window, and control frames queue behind its data.

const (
	controlSize = 100      // bytes of a Send on the wire
	wireShare   = 1.043    // bytes on the wire for each byte of data
	flightMin   = 64 << 10 // bytes
	queueTime   = 30 * ms  // that a congestion window adds to the path
)

// conn is what a node sends to another.
type conn struct {
	to     *node
	queue  []*piece
	flight int // bytes that have left and not arrived
	inTurn bool
	open   map[uint32]bool
}

// piece is a part of a reply; after it do is done.
type piece struct {
	size int
	do   func() // when it arrives
	gone func() // when it has seemed to be sent
}

// write puts size bytes into the socket to a peer.
func (n *node) write(id peer.ID, seq uint64, size int, arrive func(*node), last bool) {
	to := n.other(id)
	c := n.conns[to]
	if c == nil {
		if last {
			n.s.after(0, func() { n.step(swarm.Served{Peer: id, Seq: seq, Failed: true}) })
		}
		return
	}
	for left := size; left > 0; left -= pieceSize {
		p := &piece{size: min(left, pieceSize)}
		if left <= pieceSize {
			p.do = func() { arrive(to) }
			if last {
				p.gone = func() { n.step(swarm.Served{Peer: id, Seq: seq, Size: size}) }
			}
		} else {
			e := swarm.Receiving{Peer: n.id, Size: p.size, Left: left - p.size}
			p.do = func() { to.step(e) }
		}
		c.queue = append(c.queue, p)
	}
	n.offer(c)
	n.seemSent(c)
	n.pump()
}

// seemSent tells of what the socket has room for.
func (n *node) seemSent(c *conn) {
	room := socketSize
	for _, p := range c.queue {
		if room -= p.size; room < 0 {
			return
		}
		if gone := p.gone; gone != nil {
			p.gone = nil
			n.s.after(0, gone)
		}
	}
}

// pump sends the next piece.
func (n *node) pump() {
	if n.busy || len(n.turn) == 0 {
		return
	}
	n.busy = true
	c := n.turn[0]
	n.turn = n.turn[1:]
	p, rate := c.queue[0], n.up
	if n.down > 0 {
		rate /= wireShare
	}
	n.s.after(airtime(p.size, rate), func() {
		n.busy = false
		c.queue = c.queue[1:]
		c.flight += p.size
		c.inTurn = false
		n.offer(c)
		if p.gone != nil {
			n.s.after(0, p.gone)
		}
		n.s.after(n.delay(c.to), func() { c.to.receive(n, c, p) })
		n.seemSent(c)
		n.pump()
	})
}

// delay returns the one-way latency to another node.
func (n *node) delay(to *node) time.Duration {
	if n.s.latency != nil {
		return n.s.latency(n, to)
	}
	return (n.rtt + to.rtt) / 4
}

func airtime(size int, rate float64) time.Duration {
	return time.Duration(float64(size) / rate * float64(time.Second))
}

// offer puts a connection in line for the uplink, if it has data and its window has room.
func (n *node) offer(c *conn) {
	window := max(flightMin, int((n.delay(c.to)+queueTime).Seconds()*min(n.up, c.to.down)))
	if !c.inTurn && len(c.queue) > 0 && (c.to.down == 0 || c.flight < window) {
		c.inTurn = true
		n.turn = append(n.turn, c)
	}
}

// control sends control frames.
func (n *node) control(c *conn, arrive func()) {
	if c.to.down == 0 {
		n.s.after(n.delay(c.to), arrive)
		return
	}
	at, ahead := 0, 0
	for at < len(c.queue) && (ahead < socketSize || c.queue[at].size == controlSize) {
		at, ahead = at+1, ahead+c.queue[at].size
	}
	c.queue = slices.Insert(c.queue, at, &piece{size: controlSize, do: arrive})
	n.offer(c)
	n.pump()
}

// receive takes a piece through the downlink.
func (n *node) receive(from *node, c *conn, p *piece) {
	arrive := func() {
		if n.conns[from] != nil {
			p.do()
		}
	}
	if n.down == 0 {
		arrive()
		return
	}
	wait := max(0, n.downFree.Sub(n.s.now)) + airtime(p.size, n.down/wireShare)
	n.downFree = n.s.now.Add(wait)
	n.s.after(wait, func() {
		c.flight -= p.size
		from.offer(c)
		from.pump()
		arrive()
	})
}
