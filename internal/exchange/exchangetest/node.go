package exchangetest

import (
	"fmt"
	"slices"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/flow"
	"github.com/p2pnode/p2pnode/internal/exchange/swap"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
)

// Protocols says which machines a node has.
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
	Protocols  Protocols
	Manner     Manner
	Clock      Clock
	Search     bool // it searches for providers
	Hidden     bool // it cannot be dialled
	Translated bool // swarms take it for a bitswap peer for which the driver translates
}

// Node is a peer: its machines, its store and its line.
type Node struct {
	Options
	ID       peer.ID
	Number   int            // its index in Network.Nodes
	Swap     *swap.Machine  // nil if it is SwarmOnly
	Swarm    *swarm.Machine // nil if it is BitswapOnly
	Pace     flow.Pace
	Appetite flow.Appetite
	Store    map[cid.Cid]block.Block
	Sent     int // bytes of blocks that it has served
	// Do is given each action of the machines. Default Carry; a test wraps it to watch, or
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

// Start gives a node that is down new machines. Its Store stays.
func (n *Node) Start() {
	n.life = &life{conns: make(map[*Node]*conn), looking: make(map[peer.ID]bool), searches: make(map[cid.Cid]*search)}
	seed, uploads := n.w.Rand.Uint64(), upload.New(upload.Options{Pace: &n.Pace})
	o := swap.Options{Seed: seed, Search: n.Search, Uploads: uploads, Appetite: &n.Appetite}
	if n.Protocols != BitswapOnly {
		n.Swarm = swarm.New(swarm.Options{Seed: seed, Uploads: uploads, Appetite: &n.Appetite})
		o.Shared, o.Covers = n.Swarm.Shared, n.Swarm.Covers
	}
	if n.Protocols != SwarmOnly {
		n.Swap = swap.New(o)
	}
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

// Step gives a swap.Event or a swarm.Event to its machine, if the node has that one, and passes the
// actions to Do.
func (n *Node) Step(event any) {
	switch e := event.(type) {
	case swap.Event:
		if n.Swap != nil {
			step(n, e, n.Swap.Step, n.Swap.Next, &n.w.Tally.SwapSteps)
		}
	case swarm.Event:
		if n.Swarm != nil {
			step(n, e, n.Swarm.Step, n.Swarm.Next, &n.w.Tally.SwarmSteps)
		}
	default:
		n.w.failf("%s: %T is no event", n, e)
	}
}

func step[E, A any](n *Node, e E, machine func(time.Time, E) []A, next func() time.Time, count *int64) {
	switch any(e).(type) {
	case swap.Receiving, swarm.Receiving:
	case swap.Wake, swarm.Wake:
		if at := next(); !at.IsZero() && !at.After(n.now()) {
			*count++
		}
	default:
		*count++
	}
	for _, a := range slices.Clone(machine(n.now(), e)) {
		n.w.trace(n, a)
		n.Do(a)
	}
	n.steps++
	if n.w.CheckEvery > 0 && n.steps%n.w.CheckEvery == 0 {
		n.check(e)
	}
	// A step of one machine can set an alarm of the other, as they share the uplink.
	if n.Swap != nil {
		n.wakeAt(n.Swap.Next())
	}
	if n.Swarm != nil {
		n.wakeAt(n.Swarm.Next())
	}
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
			n.Step(swap.Wake{})
			n.Step(swarm.Wake{})
		}
	})
}

func (n *Node) check(last any) {
	var err error
	if n.Swarm != nil {
		err = n.Swarm.Invariants()
	}
	if n.Swap != nil && err == nil {
		err = n.Swap.Invariants()
	}
	if err != nil {
		n.w.failf("%s after %T: invariant %w", n, last, err)
	}
	if n.life.sessions > 0 && n.Swap.Stats().Wants > n.life.waiting {
		n.w.failf("%s has %d wants, but %d are waited for", n, n.Swap.Stats().Wants, n.life.waiting)
	}
}

// Carry carries out an action of either machine.
func (n *Node) Carry(action any) {
	switch a := action.(type) {
	case swap.Action:
		n.carrySwap(a)
	case swarm.Action:
		n.carrySwarm(a)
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
