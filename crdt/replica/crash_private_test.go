package replica_test

import (
	"context"
	"sync"
	"testing"
	"time"

	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// fuse is a store whose process dies at a chosen write: that write and all later ones fail, and the host closes.
type fuse struct {
	ds.Batching
	mu    sync.Mutex
	owner *person // nil until it is lit
	left  int
	blown bool
}

func (f *fuse) light(owner *person, writes int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.owner, f.left = owner, writes
}

func (f *fuse) write(write func() error) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.owner == nil || f.left > 0 {
		f.left--
		return write()
	}
	if !f.blown {
		go f.owner.host.Close()
	}
	f.blown = true
	return errDied
}

func (f *fuse) Put(ctx context.Context, k ds.Key, v []byte) error {
	return f.write(func() error { return f.Batching.Put(ctx, k, v) })
}

func (f *fuse) Delete(ctx context.Context, k ds.Key) error {
	return f.write(func() error { return f.Batching.Delete(ctx, k) })
}

func (f *fuse) Batch(ctx context.Context) (ds.Batch, error) {
	b, err := f.Batching.Batch(ctx)
	return fusedBatch{b, f}, err
}

type fusedBatch struct {
	ds.Batch
	fuse *fuse
}

func (b fusedBatch) Commit(ctx context.Context) error {
	return b.fuse.write(func() error { return b.Batch.Commit(ctx) })
}

// crash is one run in which a person dies after so many writes.
type crash struct {
	*lab
	victim byte
	writes int
	fuse   *fuse
}

// atEveryWrite runs a test with a crash at the first write, at the second, and so on, until the victim survives.
func atEveryWrite(t *testing.T, victim byte, test func(c *crash)) {
	for writes := 0; !t.Failed(); writes++ {
		f := &fuse{Batching: memory()}
		inLab(t, func(l *lab) {
			l.t.Logf("crash after %d writes", writes)
			test(&crash{l, victim, writes, f})
		})
		if !f.blown {
			if writes < 3 {
				t.Errorf("the test writes %d times only", writes)
			}
			return
		}
	}
}

func (c *crash) start(n byte) *person {
	if n == c.victim {
		return c.person(n, replica.Options{Store: c.fuse})
	}
	return c.person(n, replica.Options{})
}

// during calls f while the victim may die, and returns the victim after a restart.
func (c *crash) during(victim *person, f func(ctx context.Context)) *person {
	c.fuse.light(victim, c.writes)
	ctx, cancel := context.WithTimeout(c.ctx, 10*time.Second)
	defer cancel()
	f(ctx)
	victim.quit()
	return c.person(c.victim, replica.Options{Store: c.fuse.Batching})
}

// Wherever either device dies, the link is complete after its restart, or a second attempt completes it.
func TestCrashDuringLinking(t *testing.T) {
	testbed.Long(t)
	for name, victim := range map[string]byte{"issuer": 1, "joiner": 2} {
		t.Run(name, func(t *testing.T) { atEveryWrite(t, victim, crashDuringLinking) })
	}
}

func crashDuringLinking(c *crash) {
	devices := []*person{c.start(1), c.start(2)}
	ours, theirs := devices[0].found(), devices[1].found()
	edit(c.t, ours, set("by", "laptop"))
	edit(c.t, theirs, set("by", "phone"))
	var err error
	devices[c.victim-1] = c.during(devices[c.victim-1], func(ctx context.Context) {
		var ticket replica.Ticket
		if ticket, err = devices[0].Link(ctx, "laptop"); err == nil {
			err = devices[1].JoinLink(ctx, ticket, "phone")
		}
	})
	laptop, phone := devices[0], devices[1]
	if c.connect(laptop, phone); err != nil {
		link(c.lab, laptop, phone)
	}
	settle()
	for _, p := range devices {
		p.isLinkedWith(1, 2)
		if len(p.Docs()) != 2 || p.Card().Person != laptop.Card().Person {
			c.t.Fatalf("a device has %d documents, want 2, or another person; the first attempt gave: %v", len(p.Docs()), err)
		}
		shows(c.t, p.has(ours), "map[by:laptop]")
		shows(c.t, p.has(theirs), "map[by:phone]")
		hasRoles(c.t, p.has(ours), commit.Owner, commit.Manage)
		hasRoles(c.t, p.has(theirs), commit.Manage, commit.Owner)
	}
}

// A recovery is all or nothing, and a second attempt completes it.
func TestCrashDuringRecovery(t *testing.T) {
	for name, victim := range map[string]byte{"member": 2, "new owner": 3} {
		t.Run(name, func(t *testing.T) { atEveryWrite(t, victim, crashDuringRecovery) })
	}
}

func crashDuringRecovery(c *crash) {
	people, key := []*person{c.start(1), c.start(2), c.start(3)}, replica.NewRecoveryKey()
	a := people[0].foundWith(key, grantTo(2, commit.Write))
	edit(c.t, a, set("title", "Trip"))
	people[1].copyOf(a)
	o := replica.RecoverOptions{Doc: a.ID(), From: people[1].at(), Name: "trip"}
	var err error
	people[c.victim-1] = c.during(people[c.victim-1], func(ctx context.Context) { _, _, err = people[2].Recover(ctx, key, o) })
	ann, bob, fresh := people[0], people[1], people[2]
	if d := fresh.has(a); d != nil && must.Get(d.Role(c.ctx, fresh.Author())) == commit.Owner {
		shows(c.t, d, "map[title:Trip]") // the keys come with the role
	}
	c.connect(bob, fresh)
	if o.From = bob.at(); err != nil {
		fresh.recover(key, o)
	}
	d, b := fresh.open("trip"), bob.has(a)
	edit(c.t, d, set("later", 1))
	within(c.t, 2*time.Minute, d, b)
	hasRoles(c.t, b, commit.None, commit.Write, commit.Owner)
	shows(c.t, b, "map[later:1 title:Trip]")
	shows(c.t, ann.copyOf(d), "map[title:Trip]")
}
