package replica_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
)

func fillPrivate(t *testing.T, d *replica.Doc) {
	t.Helper()
	for i := range 20 {
		edit(t, d, set(fmt.Sprint("k", i), "marker"))
	}
}

func compacted(t *testing.T, compact func() (replica.Compaction, error)) replica.Compaction {
	t.Helper()
	c, err := compact()
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func (l *lab) compactLater(d *replica.Doc) replica.Compaction {
	l.t.Helper()
	return compacted(l.t, func() (replica.Compaction, error) { return d.Compact(l.ctx) })
}

// compactAll has d name a horizon, awaits the votes of its connected writers, and drops the history.
func (l *lab) compactAll(d *replica.Doc, others ...*replica.Doc) {
	l.t.Helper()
	l.compactLater(d)
	time.Sleep(5 * time.Second) // of virtual time
	for _, d := range append(others, d) {
		if c := compacted(l.t, func() (replica.Compaction, error) { return d.CompactNow(l.ctx) }); c.Forgotten == 0 {
			l.t.Fatalf("nothing was dropped: %+v", c)
		}
	}
}

func TestManagerCompactsPrivateDocumentAfterVotesAndWait(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob := l.person(1, replica.Options{}), l.person(2, replica.Options{})
		a := ann.found()
		amendWith(l.t, a, admitting(2, commit.Manage))
		b := bob.copyOf(a)
		fillPrivate(l.t, b)
		if c := l.compactLater(b); len(c.Awaited) != 1 || c.Awaited[0] != authorOf(1) || !strings.Contains(c.Reason, "votes") {
			l.t.Fatalf("before Ann's vote: %+v", c)
		}
		l.connect(ann, bob)
		time.Sleep(5 * time.Second) // of virtual time
		agreed, want := time.Now(), view(l.t, b)
		ann.stop()
		time.Sleep(time.Minute)
		c := l.compactLater(b)
		if early := agreed.Add(30 * 24 * time.Hour).Sub(c.Due); c.Forgotten != 0 || early < 0 || early > 6*time.Second || !strings.Contains(c.Reason, "until") {
			l.t.Fatalf("during the wait: %+v", c)
		}
		bob.stop()
		bob.host.Close()
		bob = l.person(2, replica.Options{Store: bob.store, HorizonWait: time.Minute}) // counted from before the restart
		b = bob.open(a.ID().String())
		if c := l.compactLater(b); c.Forgotten < 20 || !c.Due.IsZero() {
			l.t.Fatalf("after the wait: %+v", c)
		}
		bob = l.reopen(bob, 2)
		b = bob.open(a.ID().String())
		if err := b.Rebuild(l.ctx); err != nil {
			l.t.Fatal(err)
		}
		amendWith(l.t, b, admitting(3, commit.Write))
		imported := l.person(3, replica.Options{}).copyOf(b)
		if got := view(l.t, imported); fmt.Sprint(got) != fmt.Sprint(want) {
			l.t.Errorf("the import has %v, want %v", got, want)
		}
		edit(l.t, imported, set("new", 1))
	})
}

func TestStaleReaderAndKeeperTakeTheBase(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob, kim := l.person(1, replica.Options{}), l.person(2, replica.Options{}), l.person(3, replica.Options{})
		keeper := grantTo(3, commit.Read)
		keeper.Keeper = true
		a := ann.found(grantTo(2, commit.Read), keeper)
		b, k := bob.copyOf(a), kim.copyOf(a)
		l.connect(ann, kim)
		fillPrivate(l.t, a)
		l.compactLater(a)
		time.Sleep(time.Minute) // of virtual time
		if c := compacted(l.t, func() (replica.Compaction, error) { return k.CompactNow(l.ctx) }); !strings.Contains(c.Reason, "member first") {
			l.t.Errorf("the keeper before any member: %+v", c)
		}
		l.compactAll(a)
		l.compactAll(k)
		ann.stop()
		kim = l.reopen(kim, 3)
		l.connect(bob, kim)
		time.Sleep(time.Minute) // of virtual time
		var archive bytes.Buffer
		if err := kim.open(a.ID().String()).Export(l.ctx, &archive); err != nil || bytes.Contains(archive.Bytes(), []byte("marker")) {
			l.t.Errorf("the keeper's copy is readable, or: %v", err)
		}
		if n, _ := b.Len(l.ctx); len(view(l.t, b)) != 20 || n > 2 {
			l.t.Errorf("the reader has %d commits and %v", n, view(l.t, b))
		}
		if versions, _ := b.Recoverable(l.ctx); len(versions) > 0 {
			l.t.Error("a reader has saved a version")
		}
	})
}

// Bob restores a backup and edits. Cat still has the history, so Ann fetches it again and nothing is lost.
func TestCompactedReplicaFetchesHistoryAgain(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob, cat := l.person(1, replica.Options{}), l.person(2, replica.Options{}), l.person(3, replica.Options{})
		a := ann.found(grantTo(2, commit.Write), grantTo(3, commit.Read))
		edit(l.t, a, set("first", 1))
		b, c := bob.copyOf(a), cat.copyOf(a)
		var backup bytes.Buffer
		if err := b.Export(l.ctx, &backup); err != nil {
			l.t.Fatal(err)
		}
		l.connect(ann, bob, cat)
		fillPrivate(l.t, a)
		l.compactAll(a)
		bob.stop()
		bob.host.Close()
		l.disconnect(ann, cat)
		edit(l.t, a, set("ann", 1))
		bob = l.person(2, replica.Options{})
		b, err := bob.Import(l.ctx, &backup, "")
		if err != nil {
			l.t.Fatal(err)
		}
		edit(l.t, b, set("bob", 1))
		l.connect(bob, cat)
		time.Sleep(time.Minute) // of virtual time
		l.connect(ann, cat)
		within(l.t, 2*time.Minute, a, b, c)
		a = l.reopen(ann, 1).open(a.ID().String())
		if err := a.Rebuild(l.ctx); err != nil || len(view(l.t, a)) != 23 {
			l.t.Errorf("Ann has %v: %v", view(l.t, a), err)
		}
	})
}

// Without the history anywhere, the restored device takes the base and saves its own work.
func TestOldBackupTakesTheBaseAndSavesItsWork(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, old := l.person(1, replica.Options{}), l.person(2, replica.Options{})
		a := ann.found(grantTo(2, commit.Write))
		edit(l.t, a, set("first", 1))
		edit(l.t, old.copyOf(a), set("late", 1))
		old.stop()
		old.host.Close()
		bob := l.person(2, replica.Options{})
		b := bob.copyOf(a)
		l.connect(ann, bob)
		fillPrivate(l.t, a)
		l.compactAll(a, b)
		bob.stop()
		bob.host.Close()
		old = l.reopen(old, 2)
		restored := old.open(a.ID().String())
		l.connect(old, ann)
		within(l.t, 2*time.Minute, a, restored)
		versions, err := restored.Recoverable(l.ctx)
		if err != nil || len(versions) != 1 {
			l.t.Fatalf("saved versions: %v, %v", versions, err)
		}
		past, err := restored.At(l.ctx, versions[0]...)
		if err != nil {
			l.t.Fatal(err)
		}
		if _, ok := past.Get("late"); !ok {
			l.t.Errorf("the saved version has %v", past.View())
		}
	})
}

func TestBaseOfAnOldMembershipIsRefused(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob, old := l.person(1, replica.Options{}), l.person(2, replica.Options{}), l.person(1, replica.Options{})
		a := ann.found()
		fork := old.copyOf(a)
		amendWith(l.t, a, admitting(2, commit.Owner))
		b := bob.copyOf(a)
		edit(l.t, b, set("work", 1))
		fillPrivate(l.t, fork)
		l.compactAll(fork)
		var archive bytes.Buffer
		if err := fork.Export(l.ctx, &archive); err != nil {
			l.t.Fatal(err)
		}
		if _, err := bob.Import(l.ctx, &archive, ""); !errors.Is(err, crdt.ErrBeforeHorizon) {
			l.t.Errorf("import: %v", err)
		}
		ann.stop()
		l.connect(bob, old)
		time.Sleep(2 * time.Minute) // of virtual time
		if role, _ := b.Role(l.ctx, authorOf(2)); role != commit.Owner || len(view(l.t, b)) != 1 {
			l.t.Errorf("Bob is %v and has %v", role, view(l.t, b))
		}
	})
}

func TestKeeperTakesACompactedDocumentAndCompactsByItself(t *testing.T) {
	inLab(t, func(l *lab) {
		ann := l.person(1, replica.Options{})
		kim := l.person(keeperKey, replica.Options{HorizonWait: time.Minute, Keep: replica.KeepOptions{Owners: []peer.ID{ann.host.ID()}}})
		a := ann.found()
		fillPrivate(l.t, a)
		l.compactAll(a)
		if err := a.AddKeeper(l.ctx, kim.address()); err != nil {
			l.t.Fatal(err)
		}
		fillPrivate(l.t, a)
		l.expect("WaitKept", a.WaitKept(l.ctx), nil)
		k := kim.open(a.ID().String())
		l.compactAll(a)
		edit(l.t, a, set("early", 1))
		time.Sleep(2 * time.Minute) // of virtual time
		if n, _ := k.Len(l.ctx); n < 20 {
			l.t.Errorf("the keeper has not waited: %d commits", n)
		}
		edit(l.t, a, set("due", 1))
		time.Sleep(time.Minute)
		if n, _ := k.Len(l.ctx); n != 4 {
			l.t.Errorf("the keeper has %d commits, want the vote, the trail and two edits", n)
		}
		for _, e := range storedEntries(l.t, kim.store) {
			if bytes.Contains(e.Value, []byte("marker")) {
				l.t.Errorf("the keeper can read %s", e.Key)
			}
		}
	})
}
