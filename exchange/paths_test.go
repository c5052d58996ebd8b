package exchange_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
)

const largeLeaf = 1 << 20

// largeFile stores a file of eight large leaves.
func largeFile(t *testing.T, store blockstore.Store) (root block.Block, leaves []cid.Cid) {
	t.Helper()
	root, err := store.Get(t.Context(), file(t, store, 7, 8*largeLeaf, largeLeaf))
	if err == nil {
		leaves, err = linksOf(root)
	}
	if err != nil {
		t.Fatal(err)
	}
	return root, leaves
}

// restless is a Paths whose routes are all overtaken halfway.
type restless struct{ moves atomic.Int64 }

type restlessRoute struct {
	*restless
	conn network.Conn
}

func (*restless) Watch(network.Conn) {}

func (p *restless) Choose(main network.Conn, _ int, _ func(int)) exchange.Route {
	return restlessRoute{p, main}
}

func (r restlessRoute) Conn() network.Conn { return r.conn }
func (r restlessRoute) Done()              {}

func (r restlessRoute) Overtaken(left int) bool {
	if left > largeLeaf/2 {
		return false
	}
	r.moves.Add(1)
	return true
}

func TestAnOvertakenWriteArrivesOnceAndIsNoFault(t *testing.T) {
	inWorld(t, 20*time.Millisecond, func(w *world) {
		store, paths, j := blockstore.NewMem(), new(restless), &judge{told: make(chan exchange.Fault, 100)}
		root, leaves := largeFile(t, store)
		seed, h := w.host(100*mbit, 100*mbit), w.host(100*mbit, 100*mbit)
		w.run(seed, exchange.Options{Store: store, Links: linksOf, Paths: paths})
		x := w.run(h, exchange.Options{Links: linksOf, Judge: j})
		connect(t, h, seed)
		time.Sleep(time.Second) // of virtual time, in which both become members
		s := x.Session(w.ctx)
		s.FetchDAG(root.Cid(), exchange.FetchOptions{})
		getAll(w.ctx, t, s, leaves)
		if got := x.Stats().Swarm; got.LeavesIn != 8 || got.DupLeaves > 0 || paths.moves.Load() != 8 || len(j.told) > 0 {
			t.Errorf("%+v after %d moves, with %d faults", got, paths.moves.Load(), len(j.told))
		}
	})
}

// A resumed download has its nodes, and so wants its leaves before the sender has proven the ticket.
func TestAResumedDownloadUsesOneProtocol(t *testing.T) {
	inWorld(t, 20*time.Millisecond, func(w *world) {
		store, begun := blockstore.NewMem(), blockstore.NewMem()
		root, leaves := largeFile(t, store)
		if err := begun.Put(w.ctx, root); err != nil {
			t.Fatal(err)
		}
		seed, h := w.host(100*mbit, 100*mbit), w.host(100*mbit, 100*mbit)
		sender := w.run(seed, exchange.Options{Store: store, Links: linksOf})
		x := w.run(h, exchange.Options{Store: begun, Links: linksOf})
		connect(t, h, seed)
		var proven atomic.Bool
		s := x.Session(w.ctx)
		s.Restrict(func(peer.ID) bool { return proven.Load() })
		s.FetchDAG(root.Cid(), exchange.FetchOptions{})
		time.AfterFunc(300*time.Millisecond, func() {
			proven.Store(true)
			x.Reconsider(seed.ID())
		})
		getAll(w.ctx, t, s, leaves)
		time.Sleep(time.Second) // of virtual time, for the last writes
		if sent := sender.Stats(); sent.BytesOut > 0 || sent.Swarm.LeavesOut != 8 {
			t.Errorf("sent %d bytes by bitswap, and %d leaves by the swarm", sent.BytesOut, sent.Swarm.LeavesOut)
		}
	})
}
