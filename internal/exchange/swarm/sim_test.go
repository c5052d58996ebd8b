package swarm_test

import (
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/internal/exchange/bitswap"
	"github.com/p2pnode/p2pnode/internal/exchange/exchangetest"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
	"github.com/p2pnode/p2pnode/internal/net/fault"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

const (
	ms   = time.Millisecond
	mbit = 1e6 / 8 // bytes/s
)

// sim is a simulated network of swarm peers with one DAG.
type sim struct {
	*exchangetest.Network
	*exchangetest.File
	t     testing.TB
	seed  uint64
	root  cid.Cid
	nodes []*node
	down  float64 // bytes/s of each new node; 0 is unlimited
	reads bool    // new nodes read the leaves in order
	tcp   bool    // their connections have a slow start
}

// node is a simulated node, and what its machine has done.
type node struct {
	*exchangetest.Node
	s             *sim
	reads         bool
	read, got     int       // leaves
	frames, opens int       // sent
	done          time.Time // it got the last leaf
	askedByCID    time.Time // first
	faults        []fault.Kind
}

// newSim makes a DAG of n leaves. Invariants are checked only if they are few.
func newSim(t testing.TB, seed uint64, n, size int) *sim {
	return newSimWithHash(t, seed, n, size, multihash.SHA2_256)
}

// newSimWithHash is newSim with a hash function. With any but SHA-256, leaves travel whole.
func newSimWithHash(t testing.TB, seed uint64, n, size int, hash uint64) *sim {
	w := exchangetest.New(seed)
	w.Hash = hash
	w.OnError = func(err error) { t.Fatal(err) }
	w.CheckEvery = testbed.Size(8, 1)
	if n > 64 {
		w.CheckEvery = 0
	}
	f := w.File(1000, n*size, size)
	return &sim{Network: w, File: f, t: t, seed: seed, root: f.Root.Cid()}
}

func (s *sim) node(rtt time.Duration, up float64) *node {
	return s.nodeWith(exchangetest.Both, rtt, up)
}

func (s *sim) nodeWith(protocols exchangetest.Protocols, rtt time.Duration, up float64) *node {
	line := exchangetest.Line{RTT: rtt, Up: up, Down: s.down, PieceSize: 16 << 10, SocketSize: 256 << 10, SlowStart: s.tcp}
	n := &node{Node: s.Add(exchangetest.Options{Line: line, Protocols: protocols}), s: s, reads: s.reads}
	n.Do = n.watch
	s.nodes = append(s.nodes, n)
	return n
}

func (s *sim) connect(a, b *node)    { s.Connect(a.Node, b.Node) }
func (s *sim) disconnect(a, b *node) { s.Disconnect(a.Node, b.Node) }

// fillUp gives a node the whole DAG.
func (n *node) fillUp() *node {
	n.KeepFile(n.s.File)
	return n
}

func (n *node) watch(action any) {
	n.Carry(action)
	switch a := action.(type) {
	case swarm.Send:
		n.frames += len(a.Frames)
		for _, f := range a.Frames {
			if _, is := f.(frame.Open); is {
				n.opens++
			}
		}
	case fetch.Deliver:
		n.readOn()
		if a.Block.Cid() == n.s.root {
			return
		}
		if n.got++; n.got == len(n.s.Leaves) {
			n.done = n.s.Now()
		}
	case bitswap.Send:
		if n.askedByCID.IsZero() && len(a.Entries) > 0 {
			n.askedByCID = n.s.Now()
		}
	case machine.Report:
		n.faults = append(n.faults, a.Fault)
	}
}

// readOn has a reader wait for the next leaves that it lacks, 2 MiB at first and then twice as far
// ahead as it has read.
func (n *node) readOn() {
	if !n.reads {
		return
	}
	leaves := n.s.Leaves
	for n.read < len(leaves) && n.Has(leaves[n.read].Cid()) {
		n.read++
	}
	e := fetch.Want{Session: 1, Awaited: true}
	wanted := leaves[n.read:min(len(leaves), 2*n.read+2<<20/leaves[0].Size())]
	n.s.After(0, func() {
		for _, b := range wanted {
			if !n.Has(b.Cid()) {
				e.Cids = append(e.Cids, b.Cid())
			}
		}
		n.Step(e)
	})
}

// seeksRoot reports whether the node has stopped waiting for the nodes, and seeks the root by CID.
func (n *node) seeksRoot() bool { return n.Downloads.Seeks(n.s.root) }

// fetchRoot begins a download whose reader waits for the root.
func (n *node) fetchRoot() {
	n.Step(fetch.DAG{Session: 1, Root: n.s.root})
	n.Step(fetch.Want{Session: 1, Cids: []cid.Cid{n.s.root}})
}
