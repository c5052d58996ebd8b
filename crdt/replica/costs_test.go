package replica_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	ds "github.com/ipfs/go-datastore"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// A tamperer is a host whose feeds to some peers lose their frames, without an error.
type tamperer struct {
	host.Host
	skipped  sync.Map     // of peer.ID
	requests atomic.Int64 // streams besides feeds

	comparisons atomic.Int64
}

func (h *tamperer) NewStream(ctx context.Context, to peer.ID, ids ...protocol.ID) (network.Stream, error) {
	s, err := h.Host.NewStream(ctx, to, ids...)
	if err != nil {
		return nil, err
	}
	return &tamperedStream{Stream: s, host: h}, nil
}

type tamperedStream struct {
	network.Stream
	host *tamperer
	kind wire.Kind // 0 before the first write
}

func (s *tamperedStream) Write(p []byte) (int, error) {
	if _, isSkipped := s.host.skipped.Load(s.Conn().RemotePeer()); isSkipped && s.kind == wire.Feed {
		return len(p), nil
	}
	if s.kind == 0 {
		s.kind = wire.Kind(p[0])
		if s.kind != wire.Feed {
			s.host.requests.Add(1)
		}
		if s.kind == wire.Compare {
			s.host.comparisons.Add(1)
		}
	}
	return s.Stream.Write(p)
}

// A team is writers of one document, of whom the first has created it.
type team struct {
	*lab
	people []*person
	docs   []*replica.Doc
}

func (l *lab) team(size byte) *team {
	g := &team{lab: l}
	for n := byte(1); n <= size; n++ {
		p := &person{l: l, host: &tamperer{Host: l.host(n)}, store: memory(), judge: new(reports)}
		p.nic = l.nic
		p.run(n, replica.Options{})
		g.people = append(g.people, p)
	}

	first := g.people[0].found()
	for n := byte(2); n <= size; n++ {
		must.Get(first.InviteCard(l.ctx, deviceOf(n, n), commit.Write))
	}
	edit(l.t, first, set("k", "first"))
	g.docs = append(g.docs, first)
	for _, p := range g.people[1:] {
		g.docs = append(g.docs, p.copyOf(first))
	}
	return g
}

func (l *lab) connectedTeam(size byte) *team {
	g := l.team(size)
	l.connect(g.people...)
	time.Sleep(time.Minute) // of virtual time
	return g
}

// skip makes a member's news miss others.
func (g *team) skip(from int, others ...int) {
	h := g.people[from].host.(*tamperer)
	h.skipped.Clear()
	for _, i := range others {
		h.skipped.Store(g.people[i].host.ID(), true)
	}
}

// reaches returns the time in which an edit by the first member reaches some others.
func (g *team) reaches(others ...int) time.Duration {
	began := time.Now()
	id := edit(g.t, g.docs[0], set("k", began.String()))
	for _, i := range others {
		must.Do(g.docs[i].Wait(g.ctx, id))
	}
	return time.Since(began)
}

func (g *team) sent() (bytes int64) {
	for _, p := range g.people {
		bytes += p.nic.Traffic().BytesOut
	}
	return bytes
}

func (g *team) requests() (n int64) {
	for _, p := range g.people {
		n += p.host.(*tamperer).requests.Load()
	}
	return n
}

func TestEditTravelsOnceToEachMember(t *testing.T) {
	const edits, size = 10, 3000
	inLab(t, func(l *lab) {
		g := l.connectedTeam(4)
		sent, requests := g.sent(), g.requests()
		for i := range edits {
			edit(t, g.docs[i%len(g.docs)], set(fmt.Sprint(i), strings.Repeat("x", size)))
			time.Sleep(time.Second) // of virtual time
		}

		copies := float64(g.sent()-sent) / edits / size
		if !same(t, g.docs...) || copies > 4.5 || g.requests() > requests {
			t.Errorf("an edit costs %.1f copies with all headers, and there were %d requests", copies, g.requests()-requests)
		}
	})
}

func TestPartialMeshForwardsWithoutARoundTrip(t *testing.T) {
	for name, c := range map[string]struct {
		links [][2]int
		hops  time.Duration
	}{
		"a chain":           {[][2]int{{0, 1}, {1, 2}, {2, 3}}, 3},
		"a ring":            {[][2]int{{0, 1}, {1, 2}, {2, 3}, {3, 0}}, 2},
		"a hub":             {[][2]int{{0, 1}, {1, 2}, {1, 3}}, 2},
		"one link is amiss": {[][2]int{{0, 1}, {0, 2}, {1, 2}, {1, 3}, {2, 3}}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			inLab(t, func(l *lab) {
				// The members have been each other's sources, until their links have ended.
				g := l.connectedTeam(4)
				for i, a := range g.people {
					for j, b := range g.people[:i] {
						if !slices.Contains(c.links, [2]int{i, j}) && !slices.Contains(c.links, [2]int{j, i}) {
							l.disconnect(a, b)
						}
					}
				}
				for range 2 {
					if took := g.reaches(1, 2, 3); took > c.hops*oneWay {
						l.t.Errorf("an edit takes %v for %d hops", took, c.hops)
					}
				}
			})
		})
	}
}

// An author who goes away midway looks to the others like one who skips some of them on purpose.
func TestEditReachesThoseWhomItsAuthorSkips(t *testing.T) {
	const (
		grace  = 25 * time.Millisecond
		rescue = 2*oneWay + grace + 2*oneWay // the edit, a hint, and a pull
	)
	for _, skipped := range [][]int{{1}, {2}, {3}, {1, 2}, {1, 3}, {2, 3}} {
		t.Run(fmt.Sprint(skipped), func(t *testing.T) {
			inLab(t, func(l *lab) {
				g := l.connectedTeam(4)
				g.skip(0, skipped...)
				if took := g.reaches(1, 2, 3); took > rescue+time.Duration(len(skipped)-1)*oneWay {
					l.t.Errorf("the first edit takes %v", took)
				}
				time.Sleep(time.Second) // of virtual time
				if took := g.reaches(1, 2, 3); took > 2*oneWay {
					l.t.Errorf("a later edit takes %v, so it is not forwarded", took)
				}

				g.skip(0)
				g.reaches(1, 2, 3)
				time.Sleep(time.Second)
				sent := g.sent()
				edit(l.t, g.docs[0], set("k", strings.Repeat("x", 3000)))
				time.Sleep(time.Second)
				if copies := float64(g.sent()-sent) / 3000; copies > 4.5 {
					l.t.Errorf("the author reaches all again, and an edit still costs %.1f copies", copies)
				}
			})
		})
	}
}

func TestEditOutlastsItsAuthorAndAnotherMember(t *testing.T) {
	for _, roles := range [][2]int{{1, 2}, {1, 3}, {2, 1}, {2, 3}, {3, 1}, {3, 2}} {
		inLab(t, func(l *lab) {
			dead, skipped := roles[0], roles[1]
			g := l.connectedTeam(4)
			g.people[dead].nic.Crash()
			g.skip(0, skipped)
			if took := g.reaches(skipped); took > 400*time.Millisecond {
				t.Errorf("with member %d dead, the edit takes %v to member %d", dead, took, skipped)
			}
		})
	}
}

func TestIdleMembersMakeNoRequestAndStillFindLostNews(t *testing.T) {
	inLab(t, func(l *lab) {
		g := l.connectedTeam(3)
		before := g.requests()
		time.Sleep(10 * time.Minute) // of virtual time
		if n := g.requests() - before; n > 0 {
			t.Errorf("%d requests in ten idle minutes", n)
		}

		g.skip(0, 1, 2)
		edit(t, g.docs[0], set("k", "lost"))
		synctest.Wait()
		g.skip(0)
		within(t, 46*time.Second, g.docs...)
	})
}

// A ledger is a store that counts its writes and erasures.
type ledger struct {
	ds.Batching
	writes, erasures atomic.Int64
}

func (s *ledger) Put(ctx context.Context, k ds.Key, v []byte) error {
	s.writes.Add(1)
	return s.Batching.Put(ctx, k, v)
}

func (s *ledger) Delete(ctx context.Context, k ds.Key) error {
	s.writes.Add(1)
	return s.Batching.Delete(ctx, k)
}

func (s *ledger) Batch(ctx context.Context) (ds.Batch, error) {
	s.writes.Add(1)
	return s.Batching.Batch(ctx)
}

func (s *ledger) Erase(ctx context.Context, prefixes []string) error {
	s.erasures.Add(1)
	return (&erasing{Batching: s.Batching}).Erase(ctx, prefixes)
}

const pagesInBulk = 40

// fillAcme creates a workspace with pages.
func (p *person) fillAcme(pages int) {
	const size = 4000
	w := must.Get(p.Replica.CreateWorkspace(p.l.ctx, "acme", replica.PrivateOptions{Recovery: replica.NewRecoveryKey().Card()}))
	for i := range pages {
		edit(p.l.t, must.Get(w.Create(p.l.ctx, fmt.Sprint(i))), set("text", strings.Repeat("x", size)))
	}
}

func TestNewcomerIsNotAskedForPagesThatItLacks(t *testing.T) {
	inLab(t, func(l *lab) {
		o := &office{lab: l}
		o.ann, o.cem = l.person(1, replica.Options{}), l.person(3, replica.Options{})
		bob := &tamperer{Host: l.host(2)}
		o.bob = &person{l: l, host: bob, store: memory(), judge: new(reports)}
		o.bob.run(2, replica.Options{})
		o.ann.fillAcme(pagesInBulk)
		o.admit(o.bob, commit.Write)
		l.connect(o.ann, o.bob, o.cem)
		time.Sleep(time.Minute) // of virtual time

		ticket := must.Get(o.ann.acme().Index().InviteCard(l.ctx, o.cem.Card(), commit.Write))
		time.Sleep(10 * time.Second)
		before := bob.requests.Load()
		must.Get(o.cem.Join(l.ctx, ticket, "acme"))
		time.Sleep(20 * time.Second)
		o.cem.hasPending("")
		if n := bob.requests.Load() - before; n > pagesInBulk/2 {
			t.Errorf("a bystander makes %d requests", n)
		}
	})
}

func TestSlowNewcomerListsThePagesAFewTimes(t *testing.T) {
	inLabWith(t, 300*time.Millisecond, func(l *lab) {
		o := &office{lab: l, ann: l.person(1, replica.Options{})}
		host := &tamperer{Host: l.host(2)}
		o.bob = &person{l: l, host: host, store: memory(), judge: new(reports)}
		o.bob.run(2, replica.Options{})
		o.ann.fillAcme(100)

		o.admit(o.bob, commit.Write)
		for len(must.Get(o.bob.acme().Pending(l.ctx))) > 0 {
			time.Sleep(time.Second) // of virtual time
		}
		if n := host.comparisons.Load(); n > 14 {
			t.Errorf("%d requests for comparisons", n)
		}
	})
}

func TestForgottenPagesShareTheirWrites(t *testing.T) {
	inLab(t, func(l *lab) {
		store := &ledger{Batching: memory()}
		ann := l.person(1, replica.Options{Store: store})
		ann.fillAcme(pagesInBulk)
		time.Sleep(10 * time.Second) // of virtual time

		before := store.writes.Load()
		must.Do(ann.acme().Forget(l.ctx))
		if n := store.writes.Load() - before; n > pagesInBulk/4 || store.erasures.Load() != 1 {
			t.Errorf("%d writes and %d erasures", n, store.erasures.Load())
		}
	})
}

func TestRemovedKeeperErasesPagesTogether(t *testing.T) {
	inLab(t, func(l *lab) {
		store := &ledger{Batching: memory()}
		ann := l.person(1, replica.Options{})
		keeper := l.keeperFor(store, replica.KeepOptions{}, ann)
		ann.fillAcme(pagesInBulk)
		must.Do(ann.acme().Index().AddKeeper(l.ctx, keeper.address()))
		keeper.expectKept(pagesInBulk + 1)

		ann.dismiss(keeper, nil)
		keeper.expectKept(0)
		time.Sleep(5 * time.Second) // of virtual time
		if n := store.erasures.Load(); n == 0 || n > 2 {
			t.Errorf("%d erasures", n)
		}
		for _, e := range storedEntries(t, store) {
			if strings.HasPrefix(e.Key, "/crdt/log/") || strings.HasPrefix(e.Key, "/crdt/forgotten/") {
				t.Fatalf("%s is left", e.Key)
			}
		}
	})
}
