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
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

const largeLeaf = 1 << 20

// fileOf stores a file of n leaves.
func fileOf(t *testing.T, store blockstore.Store, n, leafSize int) (root block.Block, leaves []cid.Cid) {
	t.Helper()
	root, err := store.Get(t.Context(), file(t, store, 7, n*leafSize, leafSize))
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
		store, paths, j := blockstore.NewMem(), new(restless), &judge{told: make(chan fault.Kind, 100)}
		root, leaves := fileOf(t, store, 8, largeLeaf)
		seed, h := w.host(100*mbit, 100*mbit), w.host(100*mbit, 100*mbit)
		w.run(seed, exchange.Options{Store: store, Links: linksOf, Paths: paths})
		x := w.run(h, exchange.Options{Links: linksOf, OnFault: j.Report})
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

func TestASlowOvertakenWriteContinues(t *testing.T) {
	onBadLine(t, 100*time.Millisecond, func(l *badLine) {
		root, sender := l.photo("one raw block"), l.host(mbit/4, mbit)
		l.run(sender, exchange.Options{Store: l.theirs, Links: linksOf, Paths: new(restless)})
		l.start(exchange.Options{})
		l.dial(sender)
		l.get(root, 23*time.Second, 1.05)
	})
}

// wandering is a Paths that seems to choose a new connection for each write.
type wandering struct{ restless }

func (p *wandering) Choose(main network.Conn, _ int, _ func(int)) exchange.Route {
	return restlessRoute{&p.restless, &struct{ network.Conn }{main}}
}

func TestStreamsOnFormerRoutesDoNotPileUp(t *testing.T) {
	inWorld(t, 20*time.Millisecond, func(w *world) {
		store := blockstore.NewMem()
		root, leaves := fileOf(t, store, 48, 256<<10)
		seed, h := w.host(100*mbit, 100*mbit), w.host(100*mbit, 100*mbit)
		w.run(seed, exchange.Options{Store: store, Links: linksOf, Paths: new(wandering)})
		x := w.run(h, exchange.Options{Links: linksOf})
		connect(t, h, seed)
		time.Sleep(time.Second) // of virtual time, in which both become members
		s := x.Session(w.ctx)
		s.FetchDAG(root.Cid(), exchange.FetchOptions{})
		getAll(w.ctx, t, s, leaves)
		if streams := len(h.Network().ConnsToPeer(seed.ID())[0].GetStreams()); streams > 24 {
			t.Errorf("%d streams are open", streams)
		}
	})
}

// A resumed download has its nodes, and so wants its leaves before the sender has proven the ticket.
func TestAResumedDownloadUsesOneProtocol(t *testing.T) {
	inWorld(t, 20*time.Millisecond, func(w *world) {
		store, begun := blockstore.NewMem(), blockstore.NewMem()
		root, leaves := fileOf(t, store, 8, largeLeaf)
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
