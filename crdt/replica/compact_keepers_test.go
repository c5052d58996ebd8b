package replica_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// removeBehindKeeper returns Ann's document, from which she has removed Bob. Only the keeper has his last edit, and is away.
func removeBehindKeeper(l *lab, o replica.Options) (a *replica.Doc, kim *person) {
	ann, bob := l.person(1, o), l.person(2, replica.Options{})
	kim = l.keeperFor(nil, replica.KeepOptions{}, ann)
	a = ann.found(grantTo(2, commit.Write))
	l.expect("add keeper", a.AddKeeper(l.ctx, kim.address()), nil)
	b := bob.copyOf(a)

	offline(ann)
	l.connect(bob, kim)
	edit(l.t, b, set("confirmed", 1))
	l.expect("wait", b.WaitKept(l.ctx), nil)
	offline(bob, kim)
	settle() // until the keeper's last news to Ann has been refused

	ann.SetOnline(true)
	must.Get(a.Remove(l.ctx, bob.Author(), replica.RemoveOptions{}))
	shows(l.t, a, "map[]")
	return a, kim
}

func (l *lab) awaitsKeepers(d *replica.Doc, want ...commit.Author) {
	l.t.Helper()
	if got := must.Get(d.CompactionStatus(l.ctx)).Keepers; !slices.Equal(got, want) {
		l.t.Errorf("compaction waits for the keepers %v, want %v", got, want)
	}
}

func TestCompactionAfterARemovalWaitsForTheKeeper(t *testing.T) {
	inLab(t, func(l *lab) {
		a, kim := removeBehindKeeper(l, replica.Options{})
		fillPrivate(t, a)
		c := must.Get(a.CompactNow(l.ctx))
		if c.Forgotten > 0 || !strings.Contains(c.Reason, kim.host.ID().String()) {
			t.Errorf("without the keeper: %+v", c)
		}
		l.awaitsKeepers(a, kim.Author())

		kim.SetOnline(true)
		if c := must.Get(a.CompactNow(l.ctx)); c.Forgotten == 0 {
			t.Errorf("with the keeper: %+v", c)
		}
		l.awaitsKeepers(a)
		settle()
		if view(t, a)["confirmed"] == nil {
			t.Error("the edit that the keeper had confirmed is lost")
		}

		// The removal now precedes a horizon.
		offline(kim)
		amendWith(t, a, admitting(3, commit.Read))
		fillPrivate(t, a)
		l.compactAll(a)
	})
}

func TestRemovedKeeperHoldsUpNoCompaction(t *testing.T) {
	inLab(t, func(l *lab) {
		a, kim := removeBehindKeeper(l, replica.Options{})
		fillPrivate(t, a)
		l.compactLater(a)
		must.Get(a.Remove(l.ctx, kim.Author(), replica.RemoveOptions{}))
		l.awaitsKeepers(a)

		// Nor does one that is added afterwards.
		later := grantTo(3, commit.Read)
		later.Keeper = true
		amendWith(t, a, crdt.Amendment{Grants: []commit.Grant{later}})
		l.compactAll(a)
	})
}

func TestAutomaticCompactionWaitsForTheKeeper(t *testing.T) {
	inLab(t, func(l *lab) {
		a, kim := removeBehindKeeper(l, replica.Options{AutoCompact: true, HorizonWait: time.Minute})
		for range 13 {
			fillPrivate(t, a)
		}
		settle()
		l.awaitsKeepers(a, kim.Author())

		kim.SetOnline(true)
		settle()
		l.awaitsKeepers(a)
		if n := must.Get(a.Len(l.ctx)); n > 20 || view(t, a)["confirmed"] == nil {
			t.Errorf("the document has %d commits and %v", n, view(t, a))
		}
	})
}
