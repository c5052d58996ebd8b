package replica_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func TestOfflineReplicaExchangesNothingAndCatchesUp(t *testing.T) {
	for _, away := range []time.Duration{100 * time.Millisecond, 20 * time.Minute} {
		inLab(t, func(l *lab) {
			ann, bob := l.person(1, replica.Options{}), l.person(2, replica.Options{})
			a, a1 := ann.found(grantTo(2, commit.Write)), ann.create("", writer(2))
			l.connect(ann, bob)
			b, b1 := bob.copyOf(a), bob.open(a1.ID().String())
			l.show(b, "before")
			byAnn, byBob := l.look(a), l.look(b)
			byAnn.sees(time.Second, "before")

			ann.SetOnline(false)
			byAnn.sees(100 * time.Millisecond)
			for _, d := range []*replica.Doc{a, a1} {
				edit(l.t, d, set("ann", 1))
			}
			for _, d := range []*replica.Doc{b, b1} {
				edit(l.t, d, set("bob", 1))
			}
			time.Sleep(away) // of virtual time
			l.show(a, "ann")
			l.show(b, "bob")
			time.Sleep(500 * time.Millisecond)
			byAnn.sees(0, "ann")
			byBob.sees(0, "bob")
			for d, want := range map[*replica.Doc]string{a: "map[ann:1]", a1: "map[ann:1]", b: "map[bob:1]", b1: "map[bob:1]"} {
				shows(l.t, d, want)
			}

			ann.SetOnline(true)
			took := within(l.t, time.Second, a, b)
			within(l.t, time.Second-took, a1, b1)
			byAnn.sees(200*time.Millisecond, "ann", "bob")
			byBob.sees(200*time.Millisecond, "ann", "bob")
			if faults := append(ann.judge.take(), bob.judge.take()...); len(faults) > 0 {
				l.t.Errorf("faults: %v", faults)
			}
		})
	}
}

func TestOfflineCallsFailAtOnce(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob := l.dialling(1, nil), l.dialling(2, nil)
		keeper := l.keeperFor(nil, replica.KeepOptions{}, ann)
		a := ann.found(grantTo(2, commit.Write), grantTo(3, commit.Write))
		l.expect("AddKeeper", a.AddKeeper(l.ctx, keeper.address()), nil)
		ticket := must.Get(bob.found().Share(l.ctx, commit.Write))
		if ann.SetOnline(false); ann.Online() || !bob.Online() {
			l.t.Error("Online is wrong")
		}
		began := time.Now()
		l.expect("Sync", a.Sync(l.ctx), replica.ErrOffline)
		l.expect("WaitKept", a.WaitKept(l.ctx), replica.ErrOffline)
		l.expect("AddKeeper", ann.found().AddKeeper(l.ctx, keeper.address()), replica.ErrOffline)
		l.expect("Join", failure(ann.Join(l.ctx, ticket, "")), replica.ErrOffline)
		l.expect("ListRecoverable", failure(ann.ListRecoverable(l.ctx, replica.NewRecoveryKey(), bob.address())), replica.ErrOffline)
		l.expect("Remove", failure(a.Remove(l.ctx, authorOf(3), replica.RemoveOptions{})), nil)
		l.expect("Share", failure(a.Share(l.ctx, commit.Read)), nil)
		if took := time.Since(began); took > 0 {
			l.t.Errorf("the calls took %v", took)
		}
	})
}

func TestOfflineKeeperIsAwaitedAndNotTakenForARefusal(t *testing.T) {
	inLab(t, func(l *lab) {
		ann := l.person(1, replica.Options{})
		keeper := l.keeperFor(nil, replica.KeepOptions{}, ann)
		a := ann.found()
		l.expect("AddKeeper", a.AddKeeper(l.ctx, keeper.address()), nil)
		keeper.SetOnline(false)
		edit(l.t, a, set("k", 1))
		time.AfterFunc(time.Minute, func() { keeper.SetOnline(true) })
		l.expect("WaitDelivered", a.WaitDelivered(l.ctx), nil)
		keeper.SetOnline(false)
		time.AfterFunc(time.Minute, func() { keeper.SetOnline(true) })
		l.expect("WaitKept", a.WaitKept(l.ctx), nil)
	})
}

// Two members of a large group are online. They need not be each other's neighbours.
func TestOfflineMembersDoNotSplitTheGroup(t *testing.T) {
	inLab(t, func(l *lab) {
		people, docs := l.group(14)
		for _, p := range people[1:] {
			p.SetOnline(false)
			l.connect(people[0], p)
		}
		for i, p := range people[1:] {
			people[0].SetOnline(false)
			p.SetOnline(true)
			edit(l.t, docs[0], set("k", i))
			time.Sleep(time.Minute) // of virtual time, in which the member's retries become rare
			people[0].SetOnline(true)
			within(l.t, 1500*time.Millisecond, docs[0], docs[i+1])
			p.SetOnline(false)
		}
	})
}

func TestDeliveredWaitsForAMember(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob := l.dialling(1, nil), l.person(2, replica.Options{})
		l.expect("without members", ann.found().WaitDelivered(l.ctx), nil)
		l.expect("version 1", ann.create("").WaitDelivered(l.ctx), crdt.ErrVersion)
		a := ann.found(grantTo(2, commit.Write))
		b := bob.copyOf(a)
		l.expect("an unknown commit", a.WaitDelivered(l.ctx, commit.ID{1}), crdt.ErrMissing)
		id := edit(l.t, a, set("k", make([]byte, 100_000)))
		short, cancel := context.WithTimeout(l.ctx, time.Minute)
		defer cancel()
		refuses(l.t, "alone", a.WaitDelivered(short, id), context.DeadlineExceeded, replica.ErrUnreachable)

		result := make(chan error, 1)
		go func() { result <- a.WaitDelivered(l.ctx, id, commit.ID{}) }()
		time.Sleep(time.Minute) // of virtual time
		ann.SetOnline(false)
		l.connect(bob, ann)
		time.Sleep(10 * time.Minute)
		if synctest.Wait(); len(result) > 0 {
			l.t.Fatalf("offline: %v", <-result)
		}
		began := time.Now()
		ann.SetOnline(true)
		l.expect("WaitDelivered", <-result, nil)
		crashed := l.person(2, replica.Options{Store: l.imageOf(bob.store)}).open(b.ID().String())
		if took := time.Since(began); took > time.Second || !must.Get(crashed.Has(l.ctx, id)) {
			l.t.Errorf("it took %v, or the commit is not on disk", took)
		}

		amendWith(l.t, a, removing(2))
		edit(l.t, b, set("k", "too late"))
		l.expect("removed", b.WaitDelivered(l.ctx), crdt.ErrRole)

		l.expect("after the last member has left", a.WaitDelivered(l.ctx), nil)
	})
}

func TestKeeperAddedOfflineGetsTheDocumentOnGoingOnline(t *testing.T) {
	inLab(t, func(l *lab) {
		ann := l.person(1, replica.Options{})
		keeper := l.keeperFor(nil, replica.KeepOptions{}, ann)
		ann.SetOnline(false)
		l.expect("AddKeeperCard", ann.found().AddKeeperCard(l.ctx, keeper.Card(), keeper.address()), nil)
		time.Sleep(30 * time.Minute) // of virtual time
		ann.SetOnline(true)
		time.Sleep(2 * time.Second)
		if kept := must.Get(keeper.Kept(l.ctx)); len(kept) != 1 {
			l.t.Errorf("%d documents are kept", len(kept))
		}
	})
}

func TestVoidedEditIsNotDelivered(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob, _ := l.trio()
		a := ann.found(grantTo(2, commit.Write))
		b := bob.copyOf(a)
		valid := edit(l.t, b, set("title", "in time"))
		ann.copyOf(b)
		must.Get(a.SetRole(l.ctx, bob.Author(), commit.Read))
		late := edit(l.t, b, set("title", "too late"))
		result := make(chan error, 1)
		go func() { result <- b.WaitDelivered(l.ctx, late) }()
		l.connect(ann, bob)
		l.expect("before the demotion is known", <-result, crdt.ErrRole)
		within(l.t, time.Minute, a, b)
		shows(l.t, b, "map[title:in time]")
		l.expect("the voided edit", b.WaitDelivered(l.ctx, late), crdt.ErrRole)
		if title, _ := must.Get(b.At(l.ctx, late)).Get("title"); title != "too late" {
			l.t.Errorf("the version that the error names has the title %v", title)
		}
		l.expect("the heads", b.WaitDelivered(l.ctx), crdt.ErrRole)
		l.expect("the valid edit", b.WaitDelivered(l.ctx, valid), nil)
		l.expect("another member's heads", a.WaitDelivered(l.ctx), nil)
		edit(l.t, a, set("later", true))
		within(l.t, time.Minute, a, b)
		l.expect("after a later commit", b.WaitDelivered(l.ctx), crdt.ErrRole)
		fillPrivate(l.t, a)
		must.Get(a.CompactNow(l.ctx))
		time.Sleep(time.Minute)
		must.Get(b.CompactNow(l.ctx))
		if must.Get(b.Has(l.ctx, late)) {
			l.t.Fatal("the edit was not compacted")
		}
		l.expect("after a compaction", b.WaitDelivered(l.ctx), crdt.ErrRole)
	})
}
