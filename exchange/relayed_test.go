package exchange_test

import (
	"context"
	"errors"
	"iter"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	libp2pswarm "github.com/libp2p/go-libp2p/p2p/net/swarm"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/relay"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
)

// TestMoveFromRelay: when a connection without a relay takes the place of one by it, a fetch goes on at once.
func TestMoveFromRelay(t *testing.T) {
	const size, leaf = 4 << 20, 256 << 10
	inWorld(t, 40*time.Millisecond, func(w *world) {
		seed, h := w.host(20*mbit, 20*mbit, libp2p.EnableRelay()), w.host(100*mbit, 100*mbit, libp2p.EnableRelay())
		store := blockstore.NewMem()
		root := file(t, store, 1, size, leaf)
		w.run(seed, exchange.Options{Store: store, Links: linksOf})
		x := w.run(h, exchange.Options{Links: linksOf})

		way := place(w, seed, relay.WithInfiniteLimits())
		if err := h.Connect(w.ctx, peer.AddrInfo{ID: seed.ID(), Addrs: []ma.Multiaddr{way}}); err != nil {
			t.Fatal(err)
		}
		s := x.Session(w.ctx)
		began := time.Now()
		s.FetchDAG(root, exchange.FetchOptions{})
		b, err := s.Get(w.ctx, root)
		if err != nil {
			t.Fatal(err)
		}
		links, err := linksOf(b)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.Get(w.ctx, links[0]); err != nil {
			t.Fatal(err)
		}

		leaveRelay(t, w, h, seed)
		moved := time.Now()
		getAll(w.ctx, t, s, links)
		t.Logf("moved after %v, done after another %v", moved.Sub(began), time.Since(moved))
		if took, limit := time.Since(moved), linkTime(size, 20*mbit); took > limit+400*time.Millisecond {
			t.Errorf("took %v after the move, the line allows %v", took, limit)
		}
	})
}

// A reader that is waiting for all leaves when its source reconnects must not get them by both protocols.
func TestReconnectFetchesOnce(t *testing.T) {
	const size = 12 << 20
	for _, c := range []struct {
		name     string
		change   func(w *world, h, seed host.Host)
		leaf     int
		twiceMax int64 // bytes
	}{
		{"hole punched", func(w *world, h, seed host.Host) { leaveRelay(t, w, h, seed) }, 1 << 20, 1 << 20},
		{"streams reset", resetSwarmStreams, 256 << 10, size / 3}, // bitswap stands in meanwhile, and has a window under way
	} {
		inWorld(t, 40*time.Millisecond, func(w *world) {
			seed, h := w.host(20*mbit, 20*mbit, libp2p.EnableRelay()), w.host(100*mbit, 100*mbit, libp2p.EnableRelay())
			store := blockstore.NewMem()
			root := file(t, store, 1, size, c.leaf)
			w.run(seed, exchange.Options{Store: store, Links: linksOf})
			x := w.run(h, exchange.Options{Links: linksOf})
			way := place(w, seed, relay.WithInfiniteLimits())
			if err := h.Connect(w.ctx, peer.AddrInfo{ID: seed.ID(), Addrs: []ma.Multiaddr{way}}); err != nil {
				t.Fatal(err)
			}
			s := x.Session(w.ctx)
			s.FetchDAG(root, exchange.FetchOptions{Sequential: true})
			b, err := s.Get(w.ctx, root)
			if err != nil {
				t.Fatal(err)
			}
			links, err := linksOf(b)
			if err != nil {
				t.Fatal(err)
			}
			time.AfterFunc(300*time.Millisecond, func() { c.change(w, h, seed) })
			getAll(w.ctx, t, s, links)
			if st := x.Stats(); st.DupBytes+st.Swarm.DupBytes > c.twiceMax {
				t.Errorf("%s: %d bytes came twice, want at most %d", c.name, st.DupBytes+st.Swarm.DupBytes, c.twiceMax)
			}
		})
	}
}

func resetSwarmStreams(_ *world, h, seed host.Host) {
	for _, c := range h.Network().ConnsToPeer(seed.ID()) {
		for _, s := range c.GetStreams() {
			if s.Protocol() == frame.Protocol {
				s.Reset()
			}
		}
	}
}

// place has a host keep a place with a new relay, and returns its address there.
func place(w *world, h host.Host, limits ...relay.Option) ma.Multiaddr {
	w.t.Helper()
	through := w.host(100*mbit, 100*mbit)
	r, err := relay.New(through, limits...)
	if err != nil {
		w.t.Fatal(err)
	}
	w.ends = append(w.ends, func() { r.Close() })
	connect(w.t, h, through)
	if _, err := client.Reserve(w.ctx, h, peer.AddrInfo{ID: through.ID()}); err != nil {
		w.t.Fatal(err)
	}
	return through.Addrs()[0].Encapsulate(ma.StringCast("/p2p/" + through.ID().String() + "/p2p-circuit"))
}

// TestLimitedRelay: no blocks go by way of a relay that carries little, and the error says what is wrong.
func TestLimitedRelay(t *testing.T) {
	inWorld(t, 40*time.Millisecond, func(w *world) {
		seed, h := w.host(20*mbit, 20*mbit, libp2p.EnableRelay()), w.host(100*mbit, 100*mbit, libp2p.EnableRelay())
		store := blockstore.NewMem()
		root := file(t, store, 1, 1000, 1000)
		w.run(seed, exchange.Options{Store: store, Links: linksOf})
		way := place(w, seed)
		x := w.run(h, exchange.Options{Finder: at{peer.AddrInfo{ID: seed.ID(), Addrs: []ma.Multiaddr{way}}}, Links: linksOf})
		began := time.Now()
		_, err := x.Session(w.ctx).Get(w.ctx, root)
		var missing *exchange.NotFoundError
		if !errors.As(err, &missing) || !strings.Contains(err.Error(), "router") || !strings.Contains(missing.Remedy(), "--relay") {
			t.Errorf("error %v does not name the routers and a relay as the remedy", err)
		}
		if took := time.Since(began); took > 10*time.Second {
			t.Errorf("the error took %v", took)
		}
		// The peers know each other's addresses by now, and only a new dial tries them, or starts a hole punch.
		time.Sleep(5 * time.Second)
		if _, err := x.Session(w.ctx).Get(w.ctx, root); err != nil {
			t.Errorf("the next attempt stays on the limited connection: %v", err)
		}
	})
}

// TestRedialByRelay: a provider behind a relay is reached although a dial to it has just failed.
func TestRedialByRelay(t *testing.T) {
	inWorld(t, 40*time.Millisecond, func(w *world) {
		seed, h := w.host(20*mbit, 20*mbit, libp2p.EnableRelay()), w.host(100*mbit, 100*mbit, libp2p.EnableRelay())
		store := blockstore.NewMem()
		root := file(t, store, 1, 1000, 1000)
		w.run(seed, exchange.Options{Store: store, Links: linksOf})
		way := place(w, seed, relay.WithInfiniteLimits())
		for range 5 {
			h.Network().(*libp2pswarm.Swarm).Backoff().AddBackoff(seed.ID(), way)
		}
		x := w.run(h, exchange.Options{Finder: at{peer.AddrInfo{ID: seed.ID(), Addrs: []ma.Multiaddr{way}}}, Links: linksOf})
		if _, err := x.Session(w.ctx).Get(w.ctx, root); err != nil {
			t.Error(err)
		}
	})
}

// at is a Finder of one peer for everything.
type at struct{ peer.AddrInfo }

func (a at) FindProviders(context.Context, cid.Cid) iter.Seq2[peer.AddrInfo, error] {
	return func(yield func(peer.AddrInfo, error) bool) { yield(a.AddrInfo, nil) }
}

// leaveRelay connects two hosts without their relay, and has both end the connection by it.
func leaveRelay(t *testing.T, w *world, h, seed host.Host) {
	t.Helper()
	old := [][]network.Conn{h.Network().ConnsToPeer(seed.ID()), seed.Network().ConnsToPeer(h.ID())}
	direct := network.WithForceDirectDial(w.ctx, "test")
	if err := h.Connect(direct, peer.AddrInfo{ID: seed.ID(), Addrs: seed.Addrs()}); err != nil {
		t.Fatal(err)
	}
	for _, conns := range old {
		for _, c := range conns {
			go c.Close()
		}
	}
	synctest.Wait()
}

// TestMemberBeginsAnew: a peer may begin anew on another stream before the end of the first is heard of.
func TestMemberBeginsAnew(t *testing.T) {
	swarmTest(t, func(w *world, p *scripted, x *exchange.Exchange, h host.Host, j *judge) {
		root, _ := dagOf(t, 3)
		fetching(w.ctx, x, root.Cid(), root.Cid()) // else an Open is refused
		hear[frame.Open](p)
		open := frame.Open{Channel: 1, Root: root.Cid(), Nodes: true}
		p.say(p.out, open)
		hear[frame.Have](p)
		p.say(p.stream(w.ctx, h), open)
		hear[frame.Have](p)
		select {
		case f := <-j.told:
			t.Errorf("%q was reported", f)
		case <-time.After(time.Second):
		}
	})
}
