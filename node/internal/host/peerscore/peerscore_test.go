package peerscore_test

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-datastore"
	dssync "github.com/ipfs/go-datastore/sync"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/net/fault"
	"github.com/p2pnode/p2pnode/node/internal/host/peerscore"
)

func memory() datastore.Batching { return dssync.MutexWrap(datastore.NewMapDatastore()) }

func open(t *testing.T, store datastore.Datastore) *peerscore.Book {
	t.Helper()
	b, err := peerscore.Open(t.Context(), store)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// idOf makes the ID of peer n, of no key.
func idOf(t testing.TB, n int) peer.ID {
	t.Helper()
	p, err := peer.IDFromBytes(append([]byte{0x12, 0x20}, fmt.Appendf(nil, "%032d", n)...))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// Faults take from the score, time gives back, and who has lost half is away for an hour.
func TestScore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, p := open(t, memory()), idOf(t, 1)
		score := func(want float64) {
			t.Helper()
			if got := b.Score(p); got < want-0.01 || got > want+0.01 {
				t.Errorf("score %v, want %v", got, want)
			}
		}
		status := func(want peerscore.Status) {
			t.Helper()
			if got := b.Of(p).Status; got != want || b.Banned(p) != (want == peerscore.Banned) {
				t.Errorf("status %q, want %q", got, want)
			}
		}
		score(0)
		b.Record(p, "exchange", "slow", 0)
		if list := b.All(); len(list) > 0 {
			t.Errorf("what weighs nothing is remembered: %v", list)
		}
		b.Record(p, "exchange", "junk", 40)
		score(-40)
		time.Sleep(10 * time.Minute)
		score(-20)
		b.Record(p, "gossip", "invalid", 29)
		status(peerscore.Normal)
		b.Record(p, "gossip", "invalid", 1)
		score(-50)
		status(peerscore.Banned)
		if until := b.Of(p).Until; until != time.Now().Add(time.Hour) {
			t.Errorf("banned until %v", until)
		}
		b.Record(p, "gossip", "invalid", 1000)
		score(-100)
		time.Sleep(time.Hour - time.Nanosecond)
		status(peerscore.Banned)
		time.Sleep(time.Nanosecond)
		status(peerscore.Normal)
		score(-100. / 64)
		if c := b.Counts(); c != (peerscore.Counts{Faults: 4, Bans: 1}) {
			t.Errorf("counted %+v", c)
		}
	})
}

// Of each peer the last faults are there, oldest first.
func TestFaults(t *testing.T) {
	b, p := open(t, memory()), idOf(t, 1)
	for i := range 50 {
		b.Record(p, "documents", fmt.Sprint(i), 1)
	}
	var got, want []string
	for _, f := range b.Of(p).Faults {
		got = append(got, f.What)
	}
	for i := 30; i < 50; i++ {
		want = append(want, fmt.Sprint(i))
	}
	if !slices.Equal(got, want) {
		t.Errorf("faults %v", got)
	}
}

// Whom the operator names is not banned for faults, whom it bans is until it is allowed, and both
// outlast the process.
func TestOrders(t *testing.T) {
	ctx, store := t.Context(), memory()
	b := open(t, store)
	named, allowed, banned, free := idOf(t, 1), idOf(t, 2), idOf(t, 3), idOf(t, 4)
	b.Name(named)
	do := func(order func(context.Context, peer.ID) error, p peer.ID) {
		t.Helper()
		if err := order(ctx, p); err != nil {
			t.Fatal(err)
		}
	}
	b.Record(allowed, "exchange", "junk", 100)
	do(b.Allow, allowed)
	do(b.Ban, banned)
	check := func(p peer.ID, want peerscore.Status) {
		t.Helper()
		if got := b.Of(p); got.Status != want || !got.Until.IsZero() {
			t.Errorf("peer is %q until %v, want %q", got.Status, got.Until, want)
		}
	}
	for _, p := range []peer.ID{named, allowed} {
		b.Record(p, "exchange", "junk", 100)
		check(p, peerscore.Trusted)
		if got := b.Score(p); got != 0 {
			t.Errorf("who is trusted counts for %v", got)
		}
	}
	check(banned, peerscore.Banned)
	b.Name(banned)
	check(banned, peerscore.Banned)

	b = open(t, store)
	check(named, peerscore.Normal)
	check(allowed, peerscore.Trusted)
	check(banned, peerscore.Banned)
	check(free, peerscore.Normal)
	if got := b.Score(banned); got != -100 {
		t.Errorf("who is banned has %v", got)
	}
	if list := b.All(); len(list) != 2 || list[0].Peer != banned || list[1].Peer != allowed {
		t.Errorf("after a start %v is known", list)
	}
	do(b.Allow, banned)
	check(banned, peerscore.Trusted)
}

// However many misbehave, what is remembered of them has an end, and the last ones are.
func TestPeersMax(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, memory())
		const all = 3 * peerscore.PeersMax
		for i := range all {
			b.Record(idOf(t, i), "exchange", "junk", 100)
			b.Name(idOf(t, all+i))
			time.Sleep(time.Millisecond)
		}
		const kept = peerscore.PeersMax * 3 / 4
		if n := len(b.All()); n < kept || n > peerscore.PeersMax {
			t.Errorf("%d peers are remembered, want %d to %d", n, kept, peerscore.PeersMax)
		}
		for i := all - kept; i < all; i++ {
			if !b.Banned(idOf(t, i)) {
				t.Fatalf("peer %d of %d is forgotten", i, all)
			}
		}
	})
}

func TestFirstNamedPeersStayNamed(t *testing.T) {
	b, named := open(t, memory()), 0
	for named < 100_000 && b.Name(peer.ID(strconv.Itoa(named))) {
		named++
	}
	if named == 100_000 || !b.Name("0") || b.Of("0").Status != peerscore.Trusted {
		t.Errorf("after %d names, the first is %v", named, b.Of("0").Status)
	}
}

func TestEveryKindCostsItsWeight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, memory())
		for k := range fault.Kinds() {
			p := idOf(t, int(k))
			b.Report(p, k)

			var want []peerscore.Fault
			if k.Weight() > 0 {
				want = append(want, peerscore.Fault{Time: time.Now(), Protocol: k.Protocol(), What: k.String(), Weight: k.Weight()})
			}
			if got := b.Of(p); got.Score != -k.Weight() || !slices.Equal(got.Faults, want) {
				t.Errorf("%s: score %v and faults %v, want %v and %v", k, got.Score, got.Faults, -k.Weight(), want)
			}
		}
	})
}
