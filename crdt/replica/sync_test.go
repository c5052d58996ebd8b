package replica_test

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
)

// offlineKey is the number of the recovery key in these tests.
const offlineKey = 255

func grantTo(n byte, role commit.Role) commit.Grant {
	return commit.Grant{Card: commit.NewCard(keyOf(n), commit.Person{}), Role: role}
}

// found creates a private document.
func (p *person) found(members ...commit.Grant) *replica.Doc {
	p.l.t.Helper()
	d, err := p.CreatePrivate(p.l.ctx, "", replica.PrivateOptions{Recovery: grantTo(offlineKey, 0).Card, Members: members})
	if err != nil {
		p.l.t.Fatal(err)
	}
	return d
}

// copyOf gives a person a document as it is now, without the network.
func (p *person) copyOf(d *replica.Doc) *replica.Doc {
	p.l.t.Helper()
	var archive bytes.Buffer
	if err := d.Export(p.l.ctx, &archive); err != nil {
		p.l.t.Fatal(err)
	}
	c, err := p.Import(p.l.ctx, &archive, "")
	if err != nil {
		p.l.t.Fatal(err)
	}
	synctest.Wait()
	return c
}

func amendWith(t *testing.T, d *replica.Doc, a crdt.Amendment) {
	t.Helper()
	if _, err := d.Amend(context.Background(), a); err != nil {
		t.Fatal(err)
	}
}

func admitting(n byte, role commit.Role) crdt.Amendment {
	return crdt.Amendment{Grants: []commit.Grant{grantTo(n, role)}}
}

func removing(n byte) crdt.Amendment {
	return crdt.Amendment{Remove: &crdt.Removal{Device: authorOf(n)}}
}

func TestPrivateDocumentsSyncAlongAChain(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob, cat := l.person(1, replica.Options{}), l.person(2, replica.Options{}), l.person(3, replica.Options{})
		a := ann.found(grantTo(2, commit.Read), grantTo(3, commit.Write))
		b, c := bob.copyOf(a), cat.copyOf(a)
		edit(l.t, a, set("offline", "ann"))
		edit(l.t, c, set("away", "cat"))
		l.connect(ann, bob)
		l.connect(bob, cat)
		within(l.t, 2*time.Second, a, b, c)
		time.Sleep(time.Second) // of virtual time
		pulls := cat.Stats().Pulled
		edit(l.t, a, set("small", "inline"))
		within(l.t, 4*oneWay, a, b, c)
		if n := cat.Stats().Pulled - pulls; n != 0 {
			l.t.Errorf("a small commit took %d pulls", n)
		}
		edit(l.t, c, set("large", strings.Repeat("x", 50_000)))
		within(l.t, time.Second, a, b, c)
	})
}

func TestNewMemberShowsAStaleOneItsAmendments(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob, cat := l.person(1, replica.Options{}), l.person(2, replica.Options{}), l.person(3, replica.Options{})
		a := ann.found(grantTo(2, commit.Write))
		b := bob.copyOf(a)
		edit(l.t, b, set("bob", "stale"))
		amendWith(l.t, a, admitting(3, commit.Write))
		c := cat.copyOf(a)
		edit(l.t, c, set("cat", "new"))
		l.connect(bob, cat)
		time.Sleep(5 * time.Second) // of virtual time, in which Bob wraps his key for Cat
		if v := view(l.t, c); v["bob"] != "stale" || !same(l.t, b, c) {
			l.t.Errorf("the new member sees %v", v)
		}
	})
}

func TestRemovedMemberLearnsOnlyOfItsRemoval(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob := l.person(1, replica.Options{}), l.person(2, replica.Options{})
		a := ann.found(grantTo(2, commit.Write))
		b := bob.copyOf(a)
		l.connect(ann, bob)
		edit(l.t, a, set("before", true))
		within(l.t, time.Second, a, b)
		time.Sleep(time.Second) // of virtual time, for the first comparisons
		amendWith(l.t, a, removing(2))
		time.Sleep(time.Second)
		if _, ok := b.Removed(); !ok {
			l.t.Error("a connected member has not learned of its removal at once")
		}
		later := edit(l.t, a, set("after", true))
		if err := b.Sync(l.ctx); !errors.Is(err, crdt.ErrRole) {
			l.t.Errorf("Sync of a removed member: %v", err)
		}
		time.Sleep(5 * time.Minute) // of virtual time
		if has, _ := b.Has(l.ctx, later); has {
			l.t.Error("a removed member was served")
		}
		bob.stop()
		bob = l.person(2, replica.Options{Store: bob.store})
		b = bob.open(a.ID().String())
		if by, ok := b.Removed(); !ok || by != authorOf(1) {
			l.t.Errorf("Removed after a restart: %v, %v", by, ok)
		}
		amendWith(l.t, a, admitting(2, commit.Write))
		l.connect(bob, ann)
		within(l.t, time.Minute, a, b)
		if _, ok := b.Removed(); ok {
			l.t.Error("a member that was invited again counts as removed")
		}
	})
}

func TestSyncPullsAndPushes(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob := l.person(1, replica.Options{}), l.person(2, replica.Options{})
		if err := ann.found().Sync(l.ctx); err != nil {
			l.t.Errorf("Sync alone: %v", err)
		}
		a := ann.found(grantTo(2, commit.Write))
		b := bob.copyOf(a)
		mine, theirs := edit(l.t, a, set("a", 1)), edit(l.t, b, set("b", 2))
		if err := a.Sync(l.ctx); !errors.Is(err, replica.ErrUnreachable) {
			l.t.Errorf("Sync without a connection: %v", err)
		}
		l.connect(ann, bob)
		if err := a.Sync(l.ctx); err != nil {
			l.t.Fatal(err)
		}
		for _, d := range []*replica.Doc{a, b} {
			if has, err := d.Has(l.ctx, mine, theirs); !has {
				l.t.Errorf("a commit is missing after Sync: %v", err)
			}
		}
	})
}
