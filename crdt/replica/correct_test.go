package replica_test

import (
	"bytes"
	"context"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// convertAndAdd turns the integer 100 into a counter, and adds to it.
func (l *lab) convertAndAdd(d *replica.Doc, n int64) {
	must.Get(d.Transact(l.ctx, "", func(tx *crdt.Tx, _ []replica.Step) error {
		tx.Migrate("", func() { tx.Remove("n"); tx.Counter("n").Add(100) })
		tx.Counter("n").Add(n)
		return nil
	}))
}

func TestACrashDoesNotLoseACorrection(t *testing.T) {
	atEveryWrite(t, 2, func(c *crash) {
		ann, bob := c.start(1), c.start(2)
		a := ann.found(grantTo(2, commit.Write))
		edit(c.t, a, set("n", 100))
		b := bob.copyOf(a)
		c.convertAndAdd(b, 2)
		edit(c.t, a, set("wins", true))
		c.convertAndAdd(a, 1)
		var archive bytes.Buffer
		must.Do(a.Export(c.ctx, &archive))
		bob = c.during(bob, func(ctx context.Context) {
			_, _ = bob.Import(ctx, &archive, "") // the crash fails these
			for range 2 {
				_, _ = b.Update(ctx, func(tx *crdt.Tx) error { tx.Set("wins", true); return nil })
			}
		})
		shows(c.t, bob.copyOf(a), "map[n:103 wins:true]")
	})
}

func TestAConversionIsCorrectedWhenItsRivalIsUnlocked(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob, cat := l.trio()
		a := ann.found(grantTo(2, commit.Manage), grantTo(4, commit.Write))
		edit(l.t, a, set("n", 100))
		b := bob.copyOf(a)
		amendWith(l.t, b, admitting(3, commit.Write))
		c := cat.copyOf(b)
		l.convertAndAdd(c, 2)
		amendWith(l.t, a, crdt.Amendment{Remove: &crdt.Removal{Device: authorOf(4)}}) // Cat lacks the new key
		for range 4 {
			edit(l.t, a, set("wins", true))
		}
		l.convertAndAdd(a, 1)
		if must.Get(cat.copyOf(a).Locked(l.ctx)) == 0 {
			l.t.Fatal("no commit is locked")
		}
		ann.copyOf(c)
		time.Sleep(time.Minute) // Ann wraps the key
		shows(l.t, cat.copyOf(a), "map[n:103 wins:true]")
	})
}
