package exchangetest

import (
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/engine"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/internal/net/silence"
)

const (
	dialTime   = 15 * time.Second // until an unanswered dial fails
	handshakes = 3                // round trips of a dial
)

// Connect connects two nodes at once, and reports whether they can reach each other.
func (w *Network) Connect(a, b *Node) bool {
	if a == b || !a.Running() || !b.Running() || w.separates(a, b) || a.Bans(b) || b.Bans(a) {
		return false
	}
	if !a.Connected(b) || !b.Connected(a) {
		a.attach(b)
		b.attach(a)
	}
	return true
}

// Disconnect ends a connection at once, at both ends.
func (w *Network) Disconnect(a, b *Node) {
	a.detach(b)
	b.detach(a)
}

// Connected reports whether the node believes that it is connected to another.
func (n *Node) Connected(to *Node) bool { return n.Running() && n.life.conns[to] != nil }

// Bans reports whether the node refuses another.
func (n *Node) Bans(o *Node) bool { return n.w.now < n.banned[o] }

// attach opens the node's end. If it still believes in an earlier connection, bitswap only sees
// writes fail, while the swarm starts again with its control stream.
func (n *Node) attach(to *Node) {
	n.w.Tally.Meetings++
	e := n.Describe(to)
	if c := n.life.conns[to]; c != nil {
		for _, p := range c.queue {
			c.report(p, false)
		}
		c.queue, c.flight = nil, 0
		c.resets++
		c.probing = false

		interrupted := e
		interrupted.Swarm, interrupted.Rejoins = false, e.Swarm
		n.Step(interrupted)
	} else {
		n.life.conns[to] = &conn{from: n, to: to}
	}
	n.Step(e)
}

// Describe returns the event by which the node learns of a connection to another.
func (n *Node) Describe(to *Node) engine.Peer {
	e := engine.Peer{ID: to.ID}
	e.Swarm = n.Protocols != BitswapOnly && to.Protocols != BitswapOnly
	e.Bitswap = n.Protocols != SwarmOnly && to.Protocols != SwarmOnly
	if !n.w.Unmeasured {
		e.RTT = 2 * n.w.Latency(n, to)
	}
	return e
}

// probe stands in for the judge of liveness. Its question and the answer wait behind the connection's data.
func (n *Node) probe(to *Node) {
	c := n.life.conns[to]
	if c == nil || c.probing || n.path(to.ID).Alive {
		return
	}

	c.probing = true
	c.control(func() {
		to.life.conns[n].control(func() { c.probing, n.life.alive[to.ID] = false, n.w.now })
	})
}

// path stands in for the kernel's view of a connection, whose round trips include the queue of the downlink.
func (n *Node) path(id peer.ID) fetch.Path {
	answeredAt, ok := n.life.alive[id]
	isMadeUp := n.w.byID[id] == nil // by a test that plays the peers
	return fetch.Path{
		Alive: isMadeUp || (ok && n.w.now-answeredAt < silence.QuietTime),
		Delay: netpath.Estimate{RTT: max(0, n.life.downFree-n.w.now)}.Timeout(0),
	}
}

func (n *Node) detach(from *Node) {
	if !n.Connected(from) {
		return
	}
	n.w.Tally.Meetings++
	n.life.conns[from].queue = nil
	delete(n.life.conns, from)
	delete(n.life.alive, from.ID)
	n.Step(engine.Peer{ID: from.ID})
}

// neighbours lists the connected nodes by number, since no seed fixes the order of a map.
func (n *Node) neighbours() []*Node {
	if !n.Running() {
		return nil
	}
	return slices.SortedFunc(maps.Keys(n.life.conns), func(a, b *Node) int { return a.Number - b.Number })
}

func (n *Node) dial(to *Node) {
	d := dialTime
	if to.Running() && !(n.w.separates(n, to) && n.w.cut.holds) {
		d = handshakes * 2 * n.w.Latency(n, to)
	}
	n.after(d, func() {
		if !to.Hidden {
			n.w.Connect(n, to)
		}
		n.Step(fetch.DialFailed{Peer: to.ID}) // without effect if the peer came up
	})
}

func (n *Node) ban(o *Node) {
	n.banned[o] = n.w.now + machine.BanTime
	n.w.After(0, func() { n.w.Disconnect(n, o) })
}

// Stop takes a running node down. Its peers notice when the goodbye arrives.
func (n *Node) Stop() { n.goDown(n.w.Latency) }

// Crash takes a running node down. Its peers notice after KeepAlive.
func (n *Node) Crash() { n.goDown(func(_, _ *Node) time.Duration { return n.w.KeepAlive }) }

func (n *Node) goDown(noticed func(a, b *Node) time.Duration) {
	for _, o := range n.neighbours() {
		c := n.life.conns[o]
		c.queue = nil
		c.resets++
		n.w.After(noticed(n, o), func() {
			if !n.Connected(o) {
				o.detach(n)
			}
		})
	}
	n.life = nil
}

// cut is a partition.
type cut struct {
	first int // of the nodes beyond it
	holds bool
	held  []func() // resends the messages that the partition has stopped
}

// Split separates the nodes from number first on from the others. If it holds, sent bytes wait for
// Heal, and connections end only after KeepAlive; otherwise they end at once.
func (w *Network) Split(first int, holds bool) {
	c := &cut{first: first, holds: holds}
	w.cut = c
	sever := func() {
		for _, n := range w.Nodes {
			for _, o := range n.neighbours() {
				if w.cut == c && w.separates(n, o) {
					n.detach(o)
				}
			}
		}
		c.held = nil
	}
	if holds {
		w.After(w.KeepAlive, sever)
	} else {
		sever()
	}
}

// Heal ends the Split.
func (w *Network) Heal() {
	held := w.cut.held
	w.cut = nil
	for _, send := range held {
		send()
	}
}

func (w *Network) separates(a, b *Node) bool {
	return w.cut != nil && (a.Number < w.cut.first) != (b.Number < w.cut.first)
}
