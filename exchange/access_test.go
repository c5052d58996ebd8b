package exchange_test

import (
	"context"
	"errors"
	"iter"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/wire"
	"github.com/p2pnode/p2pnode/internal/net/fault"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// guarded is a node that serves and asks only the peers that it has permitted.
type guarded struct {
	host.Host
	x         *exchange.Exchange
	store     blockstore.Store
	judge     judge
	permitted sync.Map // of peer.ID to bool
}

func guard(w *world, o exchange.Options) *guarded {
	g := &guarded{Host: w.host(10*mbit, 100*mbit), store: blockstore.NewMem()}
	o.Store, o.OnFault, o.MayServe = g.store, g.judge.Report, func(p peer.ID, _ cid.Cid) bool { return g.may(p) }
	g.x = w.run(g.Host, o)
	return g
}

func (g *guarded) may(p peer.ID) bool {
	may, _ := g.permitted.Load(p)
	return may == true
}

func (g *guarded) permit(p host.Host, may bool) {
	g.permitted.Store(p.ID(), may)
	g.x.Reconsider(p.ID())
}

func (g *guarded) session(ctx context.Context) *exchange.Session {
	s := g.x.Session(ctx)
	s.Restrict(g.may)
	return s
}

// download fetches a DAG in a restricted session.
func (g *guarded) download(ctx context.Context, root cid.Cid) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s := g.session(ctx)
	s.FetchDAG(root, exchange.FetchOptions{})
	for todo := []cid.Cid{root}; len(todo) > 0; todo = todo[1:] {
		b, err := g.store.Get(ctx, todo[0])
		if err != nil {
			if b, err = s.Get(ctx, todo[0]); err != nil {
				return err
			}
		}
		links, err := linksOf(b)
		if err != nil {
			return err
		}
		s.Prefetch(ctx, links...)
		todo = append(todo, links...)
	}
	return nil
}

// eachProtocol runs f with a seed that speaks the swarm protocol, and with one that speaks only bitswap.
func eachProtocol(t *testing.T, f func(w *world, seed, g *guarded, root cid.Cid)) {
	for name, o := range map[string]exchange.Options{"swarm": {Links: linksOf}, "bitswap": {}} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 50*time.Millisecond, func(w *world) {
				seed, g := guard(w, o), guard(w, exchange.Options{Links: linksOf})
				connect(w.t, g, seed)
				time.Sleep(time.Second) // virtual, as in this whole file
				f(w, seed, g, file(w.t, seed.store, 1, 4<<20, 64<<10))
			})
		})
	}
}

// TestRestrictedFetchIsSilent: strangers hear no CID of a restricted fetch, and cannot probe for one.
func TestRestrictedFetchIsSilent(t *testing.T) {
	eachProtocol(t, func(w *world, seed, g *guarded, root cid.Cid) {
		member, plain := observe(w, g, wire.Protocol120, frame.Protocol), observe(w, g, wire.Protocol120)
		cids := append(leavesOf(w.t, seed.store, root), root)
		probe := new(wire.Message)
		for _, c := range cids {
			probe.Presences = append(probe.Presences, wire.Presence{Cid: c}, wire.Presence{Cid: c, Have: true})
		}
		g.permit(seed, true)
		time.AfterFunc(time.Second, func() { seed.permit(g, true) })
		for i := range uint32(4) { // while the DAG is sought, and while it arrives
			time.AfterFunc(time.Duration(i+1)*700*time.Millisecond, func() {
				member.say(frame.Open{Channel: i + 1, Root: root, Nodes: true})
				plain.send(wire.Protocol120, probe)
				if _, err := g.x.Ask(w.ctx, plain.host.ID(), root); err == nil || g.x.Offer(w.ctx, member.host.ID(), root, 0) == nil {
					w.t.Error("the root was asked of, or offered to, a stranger")
				}
			})
		}
		must.Succeed(w.t, g.download(w.ctx, root))
		if lines, _ := plain.take(); len(lines) > 0 {
			w.t.Errorf("the bitswap stranger heard %q", lines)
		}
		lines, _ := member.take()
		lines = slices.DeleteFunc(lines, func(s string) bool { return strings.HasPrefix(s, "frame.Features") })
		if len(lines) != 4 || slices.ContainsFunc(lines, func(s string) bool { return !strings.HasPrefix(s, "frame.End") }) {
			w.t.Errorf("the swarm stranger heard %q", lines)
		}
	})
}

// TestLatePermission: a fetch begins as soon as both sides have permitted each other, in either order.
func TestLatePermission(t *testing.T) {
	for _, delays := range [][2]time.Duration{{0, time.Second}, {time.Second, 0}} {
		eachProtocol(t, func(w *world, seed, g *guarded, root cid.Cid) {
			time.AfterFunc(delays[0], func() { seed.permit(g, true) })
			time.AfterFunc(delays[1], func() { g.permit(seed, true) })
			began := time.Now()
			must.Succeed(w.t, g.download(w.ctx, root))
			if took, limit := time.Since(began), 2*time.Second+linkTime(4<<20, 10*mbit); took > limit {
				w.t.Errorf("took %v, limit %v", took, limit)
			}
			if bySwarm := g.x.Stats().Swarm.LeavesIn; seed.x.Stats().Swarm.Peers > 0 && bySwarm < 60 {
				w.t.Errorf("only %d of 64 leaves came by the swarm protocol", bySwarm)
			}
		})
	}
}

// TestLostPermission: a transfer stops when either side withdraws, ends as not found without a
// ban or a stall, and can be repeated when the permission is back.
func TestLostPermission(t *testing.T) {
	for _, bySeed := range []bool{true, false} {
		eachProtocol(t, func(w *world, seed, g *guarded, root cid.Cid) {
			seed.permit(g, true)
			g.permit(seed, true)
			a, b := g, seed
			if bySeed {
				a, b = seed, g
			}
			time.AfterFunc(500*time.Millisecond, func() { a.permit(b, false) })
			began := time.Now()
			if err := g.download(w.ctx, root); !errors.Is(err, block.ErrNotFound) || time.Since(began) > 10*time.Second {
				w.t.Errorf("after %v: %v", time.Since(began), err)
			}
			if s := seed.x.Stats(); s.BytesOut+s.Swarm.BytesOut > 3<<20 {
				w.t.Errorf("%d bytes were sent", s.BytesOut+s.Swarm.BytesOut)
			}
			synctest.Wait() // the other wants fail in the same instant, and would end the next fetch's prefetches too
			a.permit(b, true)
			began = time.Now()
			must.Succeed(w.t, g.download(w.ctx, root))
			if took := time.Since(began); took > 5*time.Second {
				w.t.Errorf("the rest took %v", took)
			}
			for _, f := range []fault.Kind{fault.ExchangeJunk, fault.ExchangeStall, fault.ExchangeFrame, fault.ExchangeNodes} {
				if g.judge.count(f)+seed.judge.count(f) > 0 {
					w.t.Errorf("%q was reported", f)
				}
			}
		})
	}
}

// TestWithdrawalNamesNothing: a bitswap peer that loses its permission gets an empty wantlist
// instead of cancels, also if it was part of a swarm.
func TestWithdrawalNamesNothing(t *testing.T) {
	eachProtocol(t, func(w *world, seed, g *guarded, root cid.Cid) {
		former, cids := observe(w, g, wire.Protocol120), append(leavesOf(w.t, seed.store, root), root)
		seed.permit(g, true)
		g.permit(seed, true)
		g.permit(former.host, true)
		done := make(chan error, 1)
		go func() { done <- g.download(w.ctx, root) }()
		if !former.names(cids...) {
			w.t.Error("a permitted peer was asked nothing")
		}
		g.permit(former.host, false)
		time.Sleep(25 * time.Millisecond) // what was on its way
		former.mu.Lock()
		former.raw = nil
		former.mu.Unlock()
		must.Succeed(w.t, <-done)
		if former.names(cids...) {
			w.t.Error("a CID was named after the withdrawal")
		}
	})
}

// searches is a Finder that records what it is asked for, and finds nothing.
type searches struct{ sync.Map }

func (s *searches) FindProviders(_ context.Context, c cid.Cid) iter.Seq2[peer.AddrInfo, error] {
	s.Store(c, true)
	return func(func(peer.AddrInfo, error) bool) {}
}

// TestRestrictedNotFound: silent strangers do not delay the not-found, and the Finder hears only
// the name from SearchBy.
func TestRestrictedNotFound(t *testing.T) {
	inWorld(t, 50*time.Millisecond, func(w *world) {
		var finder searches
		g, cids := guard(w, exchange.Options{Links: linksOf, Finder: &finder}), fill(t, blockstore.NewMem(), 2, 100)
		observe(w, g, wire.Protocol120, frame.Protocol)
		for _, by := range []cid.Cid{cid.Undef, cids[1]} {
			s, began := g.session(w.ctx), time.Now()
			s.SearchBy(by)
			s.FetchDAG(cids[0], exchange.FetchOptions{})
			if _, err := s.Get(w.ctx, cids[0]); !errors.Is(err, block.ErrNotFound) || time.Since(began) > 3*time.Second {
				t.Errorf("after %v: %v", time.Since(began), err)
			}
		}
		_, secret := finder.Load(cids[0])
		if _, alias := finder.Load(cids[1]); secret || !alias {
			t.Errorf("searched for the block: %v, for its alias: %v", secret, alias)
		}
	})
}

// TestSharedWant: a block is named to strangers just as long as an unrestricted session wants it.
func TestSharedWant(t *testing.T) {
	inWorld(t, 50*time.Millisecond, func(w *world) {
		g, c := guard(w, exchange.Options{Links: linksOf}), fill(t, blockstore.NewMem(), 1, 100)[0]
		stranger := observe(w, g, wire.Protocol120)
		g.session(w.ctx).Prefetch(w.ctx, c)
		if stranger.names(c) {
			t.Error("named for the restricted session")
		}
		public, cancel := context.WithCancel(w.ctx)
		g.x.Session(public).Prefetch(public, c)
		if !stranger.names(c) {
			t.Error("not named for the unrestricted session")
		}
		cancel()
		if lines, _ := stranger.take(); !slices.Equal(lines, []string{"entry " + c.String() + " true"}) {
			t.Errorf("heard %q, want a cancel", lines)
		}
		time.Sleep(time.Minute)
		if stranger.names(c) {
			t.Error("named after the unrestricted session has ended")
		}
	})
}

// TestSimPermittedSwarm: five receivers whose permissions arrive late, and on each side at another
// time, still have most from each other.
func TestSimPermittedSwarm(t *testing.T) {
	const size = 8 << 20
	inWorld(t, 50*time.Millisecond, func(w *world) {
		var all []*guarded
		for range 6 {
			g := guard(w, exchange.Options{Links: linksOf})
			for _, o := range all {
				connect(t, g, o)
			}
			all = append(all, g)
		}
		root := file(t, all[0].store, 1, size, 256<<10)
		time.Sleep(time.Second)
		for i, a := range all {
			for j, b := range all {
				time.AfterFunc(time.Duration((i*3+j*5)%7)*60*time.Millisecond, func() { a.permit(b, true) })
			}
		}
		began := time.Now()
		var wg sync.WaitGroup
		for _, g := range all[1:] {
			wg.Go(func() {
				if err := g.download(w.ctx, root); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		took, bound, seed := time.Since(began), linkTime(size, 10*mbit), all[0].x.Stats()
		copies := float64(seed.BytesOut+seed.Swarm.BytesOut) / size
		t.Logf("%v, %.2f× the bound; the seed sent %.2f copies", took, float64(took)/float64(bound), copies)
		if took > 2*bound { // as for an open swarm; from the seed alone it takes five times the bound
			t.Errorf("took %v, bound %v", took, bound)
		}
	})
}
