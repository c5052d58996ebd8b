package replica_test

import (
	"crypto/rand"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// watch returns a function that lists the pages which Watch has named since its last call.
func (p *person) watch() func() string {
	named := make(chan string, 100)
	go func() {
		for d := range p.acme().Watch(p.l.ctx) {
			if d.Name != "" {
				named <- d.Name
			}
		}
	}()
	synctest.Wait()

	return func() string {
		settle()
		var names []string
		for len(named) > 0 {
			names = append(names, <-named)
		}
		slices.Sort(names)
		return strings.Join(slices.Compact(names), " ")
	}
}

func TestWatchNamesOnlyPagesWhoseContentChanges(t *testing.T) {
	inOffice(t, commit.Write, commit.Read, func(t *testing.T, o *office) {
		named := o.cem.watch()
		index, plan := o.ann.acme().Index(), o.ann.open("acme/plan")
		for _, step := range []struct {
			what, want string
			do         func()
		}{
			{"an empty page", "new", func() { must.Get(o.ann.acme().Create(o.ctx, "new")) }},
			{"edits", "plan", func() { fillPrivate(t, plan) }},
			{"a text", "plan", func() { edit(t, plan, func(tx *crdt.Tx) { tx.Text("body").Insert(0, "hi") }) }},
			{"an invitation", "", func() { must.Get(index.InviteCard(o.ctx, deviceOf(9, 9), commit.Read)) }},
			{"a removal", "", func() { must.Get(index.SetRole(o.ctx, authorOf(9), commit.None)) }},
			{"a compaction", "", func() { o.compactAll(plan, o.cem.open("acme/plan")) }},
			{"an edit that Ann lacks", "plan", func() { offline(o.ann); edit(t, o.bob.open("acme/plan"), set("v", 3)) }},
			{"its loss", "plan", func() { o.ann.dismiss(o.bob, nil); o.ann.SetOnline(true) }},
		} {
			step.do()
			if got := named(); got != step.want {
				t.Errorf("after %s the watch names %q, want %q", step.what, got, step.want)
			}
		}
	})
}

func TestCostsDoNotGrowWithAWorkspace(t *testing.T) {
	r := must.Get(replica.Open(t.Context(), replica.Options{Key: keyOf(1), Store: memory()}))
	defer r.Close()
	w := must.Get(r.CreateWorkspace(t.Context(), "acme", replica.PrivateOptions{Recovery: replica.NewRecoveryKey().Card()}))
	count := byte(1)
	addPage := func() uint64 {
		count++
		return allocations(func() { must.Get(w.Create(t.Context(), fmt.Sprint(count))) })
	}
	// Only the pages count. The index has a key for each removal, and a guest gets them all.
	hostGuest := func() uint64 {
		count++
		must.Get(w.Index().InviteCard(t.Context(), deviceOf(count, count), commit.Read))
		must.Get(w.Index().SetRole(t.Context(), authorOf(count), commit.None))
		return allocations(func() { must.Get(w.Settle(t.Context(), replica.SettleOptions{})) })
	}
	staysCheap := func(what string, times int, f func() uint64) {
		early := min(f(), f())
		for range times {
			f()
		}
		if late := min(f(), f()); late > early*5/4 {
			t.Errorf("%s takes %d allocations at first, and %d after %d more", what, early, late, times)
		}
	}

	addPage()
	staysCheap("a guest", 20, hostGuest)
	staysCheap("a page", 100, addPage)
}

func TestPageIsRenamedToItsOwnName(t *testing.T) {
	inOffice(t, commit.Write, commit.Read, func(t *testing.T, o *office) {
		offline(o.bob)
		twins := []*replica.Doc{o.ann.add("caf\u00e9"), o.bob.add("caf\u00e9")}
		o.bob.SetOnline(true)
		settle()

		w := o.ann.acme()
		before := heads(t, w.Index())
		for _, d := range twins {
			must.Succeed(t, w.Rename(o.ctx, d.ID().String(), "caf\u00e9"))
		}
		if !slices.Equal(heads(t, w.Index()), before) {
			t.Error("the index has changed")
		}
		must.Succeed(t, w.Rename(o.ctx, "caf\u00e9", "cafe\u0301"))
		refuses(t, "a taken name", w.Rename(o.ctx, "plan", "caf\u00e9"), replica.ErrName)
		refuses(t, "a reader", o.cem.acme().Rename(o.ctx, "plan", "plan"), crdt.ErrRole)
	})
}

func TestKeeperThatIsAddedAgainGetsDroppedPages(t *testing.T) {
	inOffice(t, commit.Write, commit.Read, func(t *testing.T, o *office) {
		keeper := o.keeperFor(nil, replica.KeepOptions{}, o.ann)
		w := o.ann.acme()
		must.Succeed(t, w.Index().AddKeeper(o.ctx, keeper.address()))
		must.Succeed(t, w.WaitKept(o.ctx))
		must.Succeed(t, keeper.DropKept(o.ctx, o.ann.open("acme/plan").ID()))
		if err := w.WaitKept(o.ctx); !errors.Is(err, replica.ErrNotServed) || !strings.Contains(err.Error(), "plan") {
			t.Errorf("the error does not name the dropped page: %v", err)
		}

		must.Succeed(t, w.Index().AddKeeper(o.ctx, keeper.address()))
		must.Succeed(t, w.WaitKept(o.ctx))
	})
}

func TestOwnerRemovesTheFounderWithTheKey(t *testing.T) {
	inOffice(t, commit.Write, commit.Owner, func(t *testing.T, o *office) {
		phone := o.person(4, replica.Options{})
		link(o.lab, o.ann, phone)
		o.cem = o.dialling(3, o.cem.quit())
		o.connect(phone, o.cem)
		settle()
		offline(o.cem)
		o.ann.work(100_000, "acme/plan")
		o.cem.nic.SetLine(fabric.Line{Down: 80_000})
		o.cem.SetOnline(true)

		_, _, err := o.cem.acme().Remove(o.ctx, o.cem.Author(), replica.WorkspaceRemoveOptions{Key: &o.key})
		refuses(t, "a resignation", err, crdt.ErrRole)
		o.cem.dismiss(o.ann, &o.key)
		o.cem.hasPending("")
		o.cem.hasWork("acme/plan")
		hasRoles(t, o.bob.open("acme/plan"), commit.None, commit.Write, commit.Owner, commit.None)
		phone.isLinkedWith(1, 4) // Ann has lost no device
	})
}

// restored stops a person's device, restores its documents into an empty store, and starts the device on that.
func (o *office) restored(n byte, p *person) *person {
	backup := must.Get(replica.Open(o.ctx, replica.Options{Key: keyOf(n), Store: p.quit()}))
	defer backup.Close()

	store := memory()
	target := must.Get(replica.Open(o.ctx, replica.Options{Key: keyOf(n), Store: store}))
	for _, d := range backup.Docs() {
		must.Get(target.Restore(o.ctx, d, replica.RestoreOptions{Name: d.Name()}))
	}
	target.Close()
	return o.person(n, replica.Options{Store: store})
}

func TestPageThatIsArrivingSaysSo(t *testing.T) {
	const entries = 12
	inOffice(t, commit.Write, commit.Read, func(t *testing.T, o *office) {
		offline(o.bob, o.cem)
		journal := o.ann.add("journal")
		for i := range entries {
			entry := make([]byte, 200_000)
			rand.Read(entry)
			edit(t, journal, set(fmt.Sprint(i), entry))
		}
		o.bob.nic.SetLine(fabric.Line{Down: 1_000_000})
		o.bob.SetOnline(true)
		for d := range o.bob.acme().Watch(o.ctx) {
			if d.Name == "journal" {
				break
			}
		}
		o.bob.hasPending("journal:fetch ")

		// Neither a restart, a restore nor a second device makes the part pass for the whole.
		offline(o.ann)
		bob := o.restored(2, o.bob)
		o.cem.SetOnline(true)
		o.connect(bob, o.cem, o.ann)
		settle()
		for _, p := range []*person{bob, o.cem} {
			p.hasPending("journal:fetch ")
			refuses(t, "open by name", failure(p.Open(o.ctx, "acme/journal")), replica.ErrUnreachable)
			refuses(t, "open by ID", failure(p.Open(o.ctx, journal.ID().String())), replica.ErrUnreachable)
		}

		o.ann.SetOnline(true)
		if got := len(view(t, bob.open("acme/journal"))); got != entries+1 {
			t.Errorf("the first read has %d keys, want %d", got, entries+1)
		}
		bob.hasPending("")
	})
}

func TestPageWhoseSupplierIsLostIsUnreachable(t *testing.T) {
	inOffice(t, commit.Write, commit.Read, func(t *testing.T, o *office) {
		offline(o.bob, o.cem)
		o.ann.add("journal")
		o.ann.work(200_000, "acme/journal")
		o.ann.carry("acme", o.bob)
		o.ann.nic.SetLine(fabric.Line{Up: 80_000})
		o.bob.SetOnline(true)

		defer time.AfterFunc(10*time.Second, o.ann.nic.Crash).Stop()
		refuses(t, "a fetch that breaks off", failure(o.bob.acme().Open(o.ctx, "journal")), replica.ErrUnreachable)
	})
}

func allocations(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.Mallocs - before.Mallocs
}

func TestSecondDemotionKeepsRestoredWork(t *testing.T) {
	inOffice(t, commit.Write, commit.Write, func(t *testing.T, o *office) {
		offline(o.bob)
		index := o.ann.acme().Index()
		must.Get(index.SetRole(o.ctx, o.bob.Author(), commit.Read))
		o.bob.work(10, "acme/plan")
		o.bob.SetOnline(true)
		settle()

		offline(o.ann)
		must.Get(index.SetRole(o.ctx, o.bob.Author(), commit.Write))
		must.Get(index.SetRole(o.ctx, o.bob.Author(), commit.Read))
		o.ann.hasWork("acme/plan")
	})
}

// Cem has the demotion in the index, but not the page with the work that it has kept.
func TestRemovalOnAnOldCopyKeepsTheWorkOfADemotion(t *testing.T) {
	inOffice(t, commit.Write, commit.Manage, func(t *testing.T, o *office) {
		offline(o.cem)
		o.bob.work(10, "acme/plan")
		must.Get(o.ann.acme().Index().SetRole(o.ctx, o.bob.Author(), commit.Read))
		o.ann.carry("acme", o.cem)

		o.cem.dismiss(o.bob, nil)
		o.cem.hasPending("")
		o.cem.SetOnline(true)
		settle()
		o.cem.hasPending("")
		o.cem.hasWork("acme/plan")
	})
}
