package replica_test

import (
	"context"
	"sync"
	"testing"
	"time"

	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// sluggish is a store whose batches take a second of virtual time.
type sluggish struct{ ds.Batching }

func (s *sluggish) Batch(ctx context.Context) (ds.Batch, error) {
	time.Sleep(time.Second)
	return s.Batching.Batch(ctx)
}

func blameless(t *testing.T, people ...*person) {
	t.Helper()
	for i, p := range people {
		if list := p.judge.take(); len(list) > 0 {
			t.Errorf("person %d reports %q", i, list)
		}
	}
}

// Members who send the same base at once all succeed, and the commits that only one has arrive too.
func TestSameBaseFromSeveral(t *testing.T) {
	inLab(t, func(l *lab) {
		a, b := l.person(1, replica.Options{Interval: time.Hour}), l.person(2, replica.Options{Interval: time.Hour})
		da := a.create("notes")
		for i := range 20 {
			edit(t, da, set("k", i))
		}
		compact(t, da)
		ticket := share(t, l, da, commit.Read)
		if _, err := b.Join(l.ctx, ticket, ""); err != nil {
			t.Fatal(err)
		}
		l.disconnect(a, b)
		edit(t, da, set("only at the issuer", true))

		late := l.person(3, replica.Options{Interval: time.Hour, Store: &sluggish{memory()}})
		l.connect(late, b)
		l.connect(late, a)
		d, err := late.Join(l.ctx, ticket, "")
		if err != nil {
			t.Fatal(err)
		}
		if view(t, d)["only at the issuer"] != true {
			t.Errorf("Join returned with %v", view(t, d))
		}
		time.Sleep(time.Minute) // of virtual time, for the other pulls to end
		if n := late.Stats().Failed; n > 0 {
			t.Errorf("%d pulls failed", n)
		}
		blameless(t, a, b, late)
	})
}

// A base is not sent before the commits that prove it are on disk.
func TestJoinDuringCompact(t *testing.T) {
	inLab(t, func(l *lab) {
		a, b := l.person(1, replica.Options{Store: &sluggish{memory()}}), l.person(2, replica.Options{})
		da := a.create("notes")
		for i := range 20 {
			edit(t, da, set("k", i))
		}
		ticket := share(t, l, da, commit.Read)
		var compacting sync.WaitGroup
		compacting.Go(func() {
			if c, err := da.Compact(l.ctx); err != nil || c.Forgotten == 0 {
				t.Errorf("%+v, %v", c, err)
			}
		})
		defer compacting.Wait()
		if _, err := b.Join(l.ctx, ticket, ""); err != nil {
			t.Error(err)
		}
		blameless(t, a, b)
	})
}

// The peer that supplies the parent of an invalid commit is not blamed for that commit.
func TestNoBlameForWaitingCommit(t *testing.T) {
	inLab(t, func(l *lab) {
		a := l.person(1, replica.Options{Interval: time.Hour})
		d := a.create("notes", writer(2), writer(3))
		blocks, heads := genesis(t, l, a, d)
		parent, head := made(t, 2, d.ID(), blocks, heads, set("k", 1))
		bad, err := (&commit.Commit{Gen: 9, Author: authorOf(2), Parents: []commit.Parent{{ID: head.ID}}}).Encode()
		if err != nil {
			t.Fatal(err)
		}
		id, _ := commit.IDOf(bad.Cid())
		if err := d.Receive(l.ctx, []block.Block{bad}, crdt.Head{ID: id, Signature: commit.Sign(keyOf(2), d.ID(), id)}); err != nil {
			t.Fatal(err)
		}
		honest := l.liar(3, d.ID(), a)
		honest.host.SetStreamHandler(wire.Protocol, answer(t, []byte{byte(wire.OK)}, bundle(t, []crdt.Head{head}, parent)))
		if err := d.Pull(l.ctx, honest.host.ID()); err != nil {
			t.Error(err)
		}
		time.Sleep(time.Second) // of virtual time, for the pull in the background
		if n := a.Stats().Rejected; n != 1 {
			t.Errorf("%d commits are rejected", n)
		}
		blameless(t, a)
	})
}
