package exchangetest

import (
	"fmt"
	"slices"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/bitswap"
	"github.com/p2pnode/p2pnode/internal/exchange/engine"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
)

// Protocols says which protocols a node speaks.
type Protocols int

// The choices.
const (
	Both Protocols = iota // as the product has
	BitswapOnly
	SwarmOnly
)

// Manner is how a node treats the requests of others.
type Manner int

// The manners. In a swarm the last two are honest.
const (
	Honest  Manner = iota
	Mute           // answers nothing
	Boaster        // says that it has blocks, and sends none
	Corrupt        // sends wrong bytes
	Denier         // says HAVE, and DONT_HAVE when asked for the block
	Fickle         // a Denier that ignores half of the requests for blocks
)

// Options describes a node. The zero value is an honest one with both protocols and no limits.
type Options struct {
	Line
	Protocols Protocols
	Manner    Manner
	Clock     Clock
	Search    bool // it searches for providers
	Hidden    bool // it cannot be dialled
	// MayServe is the engine's option of that name.
	MayServe func(peer.ID, cid.Cid) bool
}

// Node is a peer: its engine, its store and its line.
type Node struct {
	Options
	ID     peer.ID
	Number int // its index in Network.Nodes
	*engine.Engine
	Store map[cid.Cid]block.Block
	Sent  int // bytes of blocks that it has served
	// Do is given each action of the engine. Default Carry; a test wraps it to watch, or
	// replaces it to play the driver and all peers.
	Do func(action any)
	// Loses, if set, picks blocks that it serves over bitswap and that never arrive.
	Loses func(cid.Cid) bool

	w      *Network
	life   *life // nil while it is down
	banned map[*Node]time.Duration
	steps  int
}

// life is the state that a node loses when it goes down.
type life struct {
	wake     time.Time // of the pending alarm, by the node's clock
	conns    map[*Node]*conn
	turn     []*conn // that wait for the uplink
	busy     bool    // the uplink
	downFree time.Duration
	looking  map[peer.ID]bool
	searches map[cid.Cid]*search
	alive    map[peer.ID]time.Duration // when each probed peer last answered
	fetches  []*Fetch
	sessions uint64        // begun so far
	waiting  int           // open wants of the fetches
	since    time.Duration // when waiting rose from zero
}

// Add starts a node without connections.
func (w *Network) Add(o Options) *Node {
	number := len(w.Nodes)
	n := &Node{
		Options: o, ID: peer.ID(fmt.Sprint("node ", number)), Number: number,
		Store: make(map[cid.Cid]block.Block), w: w, banned: make(map[*Node]time.Duration),
	}
	n.Do = n.Carry
	w.Nodes, w.byID[n.ID] = append(w.Nodes, n), n
	n.Start()
	return n
}

// Start gives a node that is down a new engine. Its Store stays.
func (n *Node) Start() {
	n.life = &life{
		conns: make(map[*Node]*conn), looking: make(map[peer.ID]bool), searches: make(map[cid.Cid]*search), alive: make(map[peer.ID]time.Duration),
	}
	n.Engine = engine.New(engine.Options{Seed: n.w.Rand.Uint64(), Search: n.Search, Path: n.path, MayServe: n.MayServe})
}

// Running reports whether the node is up.
func (n *Node) Running() bool { return n.life != nil }

func (n *Node) String() string { return string(n.ID) }

func (n *Node) now() time.Time { return n.Clock.local(n.w.now) }

// after schedules f, unless the node goes down first.
func (n *Node) after(d time.Duration, f func()) {
	life := n.life
	n.w.After(d, func() {
		if n.life == life {
			f()
		}
	})
}

// Step gives an event to the engine, and passes the actions to Do.
func (n *Node) Step(event any) {
	switch event.(type) {
	case bitswap.Receiving, swarm.Receiving:
	case engine.Wake:
		if at := n.Next(); !at.IsZero() && !at.After(n.now()) {
			n.w.Tally.Steps++
		}
	default:
		n.w.Tally.Steps++
	}

	for _, a := range slices.Clone(n.Engine.Step(n.now(), event)) {
		n.w.trace(n, a)
		n.Do(a)
	}
	n.steps++
	if n.w.CheckEvery > 0 && n.steps%n.w.CheckEvery == 0 {
		n.check(event)
	}
	n.wakeAt(n.Next())
}

func (n *Node) wakeAt(next time.Time) {
	l := n.life
	wakesInTime := l.wake.After(n.now()) && !next.Before(l.wake)
	if next.IsZero() || wakesInTime {
		return
	}
	l.wake = next
	n.after(n.Clock.when(next)-n.w.now, func() {
		if l.wake.Equal(next) {
			l.wake = time.Time{}
			n.Step(engine.Wake{})
		}
	})
}

func (n *Node) check(last any) {
	if err := n.Invariants(); err != nil {
		n.w.failf("%s after %T: invariant %w", n, last, err)
	}
	if wants := n.Downloads.Stats().Wants; n.life.sessions > 0 && wants > n.life.waiting {
		n.w.failf("%s has %d wants, but %d are waited for", n, wants, n.life.waiting)
	}
}

// Carry carries out an action of the engine on the simulated network, in place of the real driver.
func (n *Node) Carry(action any) {
	switch a := action.(type) {
	case machine.Ban:
		n.ban(n.w.byID[a.Peer])

	case fetch.Deliver:
		n.deliver(a.Block)
	case fetch.Fail:
		n.failed(a)
	case fetch.Find:
		n.find(a.Cid)
	case fetch.StopFind:
		n.stopFind(a.Cid)
	case fetch.Dial:
		n.dial(n.w.byID[a.Peer])
	case fetch.Probe:
		n.probe(n.w.byID[a.Peer])
	case fetch.Join:
		n.join(a)

	case bitswap.Send:
		n.sendWants(a)
	case bitswap.Look:
		n.look(a)
	case bitswap.Serve:
		n.serve(a)

	case swarm.Send:
		n.sendFrames(a)
	case swarm.Load:
		n.after(storeTime, func() { n.Step(n.Load(a)) })
	case swarm.ServeNodes:
		n.serveNodes(a)
	case swarm.Serve:
		n.serveLeaves(a)
	case swarm.ServeSlice:
		n.serveSlice(a)
	}
}

// Clock is the error of a node's clock. The zero Clock is accurate.
type Clock struct {
	Offset time.Duration
	Drift  int64 // parts per million that it is too fast; above -1,000,000
}

const million = 1_000_000

// epoch is when a network begins, in Unix seconds.
const epoch = 1_000_000_000

// local converts a time of the network to the clock's reading.
func (c Clock) local(at time.Duration) time.Time {
	return time.Unix(epoch, 0).Add(c.Offset + at + c.drift(at))
}

func (c Clock) drift(at time.Duration) time.Duration {
	s, ns := at/time.Second, at%time.Second // or the product would overflow after hours
	return s*time.Duration(c.Drift)*(time.Second/million) + ns*time.Duration(c.Drift)/million
}

// when returns the first time of the network at which the clock reads t or later.
func (c Clock) when(t time.Time) time.Duration {
	ahead := t.Sub(time.Unix(epoch, 0)) - c.Offset
	at := time.Duration(float64(ahead) / (1 + float64(c.Drift)/million))
	for c.local(at).Before(t) {
		at += max(1, t.Sub(c.local(at))/2)
	}
	return at
}
