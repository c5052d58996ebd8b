package bitswap_test

import (
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/exchange/exchangetest"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// sim is a simulated network of swap machines.
type sim struct {
	*exchangetest.Network
	t testing.TB
}

// node is a simulated node, and what its machine has done.
type node struct {
	*exchangetest.Node
	s      *sim
	need   int // blocks
	got    map[cid.Cid]bool
	failed map[cid.Cid]fetch.Reason
	doneAt time.Time
	faults map[fault.Kind]int
}

func newSim(t testing.TB, seed uint64) *sim {
	w := exchangetest.New(seed)
	w.OnError, w.Unmeasured = func(err error) { t.Fatal(err) }, true
	return &sim{w, t}
}

func (s *sim) node(rtt time.Duration, up float64, search bool) *node {
	o := exchangetest.Options{Line: exchangetest.Line{RTT: rtt, Up: up}, Protocols: exchangetest.BitswapOnly, Search: search}
	n := &node{Node: s.Add(o), s: s, got: make(map[cid.Cid]bool), failed: make(map[cid.Cid]fetch.Reason), faults: make(map[fault.Kind]int)}
	n.Do = n.watch
	return n
}

func (s *sim) connect(a, b *node)    { s.Connect(a.Node, b.Node) }
func (s *sim) disconnect(a, b *node) { s.Disconnect(a.Node, b.Node) }

// blocks makes n blocks, and stores them at some nodes.
func (s *sim) blocks(n, size int, to ...*node) (cids []cid.Cid) {
	for range n {
		b := s.Block(size)
		for _, n := range to {
			n.Keep(b)
		}
		cids = append(cids, b.Cid())
	}
	return cids
}

func (n *node) want(session uint64, cids ...cid.Cid) {
	n.need += len(cids)
	n.Step(fetch.Want{Session: session, Cids: cids})
}

func (n *node) done() bool { return len(n.got)+len(n.failed) >= n.need }

func (n *node) watch(action any) {
	n.Carry(action)
	switch a := action.(type) {
	case fetch.Deliver:
		if n.got[a.Block.Cid()] {
			n.s.t.Fatalf("%s was delivered twice", a.Block.Cid())
		}
		n.got[a.Block.Cid()], n.doneAt = true, n.s.Now()
	case fetch.Fail:
		n.failed[a.Cid] = a.Reason
	case machine.Report:
		n.faults[a.Fault]++
	}
}

// loseShare has a share of the blocks that the node sends get lost.
func (n *node) loseShare(share float64) {
	n.Loses = func(cid.Cid) bool { return n.s.Rand.Float64() < share }
}
