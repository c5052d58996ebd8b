package replica_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

func compact(t *testing.T, d *replica.Doc) replica.Compaction {
	t.Helper()
	c, err := d.Compact(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func length(t *testing.T, d *replica.Doc) int {
	t.Helper()
	n, err := d.Len(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	logged := 0
	for _, err := range d.Log(context.Background()) {
		if err != nil {
			t.Fatal(err)
		}
		logged++
	}
	if logged != n {
		t.Errorf("%d commits, %d are logged", n, logged)
	}
	return n
}

// reopen opens the store of somebody anew.
func (l *lab) reopen(p *person, n byte) *person {
	l.t.Helper()
	p.stop()
	p.host.Close()
	return l.person(n, replica.Options{Store: p.store})
}

// The history is forgotten once all who write have agreed, and stays so; who comes late, or comes
// back, and finds nobody who has it begins with what is left of it.
func TestCompact(t *testing.T) {
	inLab(t, func(l *lab) {
		a, b := l.person(1, replica.Options{}), l.person(2, replica.Options{})
		away := l.person(3, replica.Options{})
		l.connect(a, b, away)
		da := a.create("notes", writer(2))
		db, dAway := b.open(da.ID().String()), away.open(da.ID().String())
		both := func(n int) {
			for i := range n {
				edit(t, da, set(fmt.Sprint(i%7), i))
				edit(t, db, func(tx *crdt.Tx) { tx.Text("t").Insert(0, "some text ") })
			}
			within(t, time.Minute, da, db)
		}
		turns := func(n int) { // nobody edits without having seen all
			for i := range n {
				edit(t, da, set(fmt.Sprint(i%7), i))
				within(t, time.Minute, da, db)
				edit(t, db, func(tx *crdt.Tx) { tx.Text("t").Insert(0, "some text ") })
				within(t, time.Minute, da, db)
			}
		}
		turns(3)
		if c := compact(t, da); !reflect.DeepEqual(c, replica.Compaction{Reason: c.Reason}) || !strings.Contains(c.Reason, "too short") {
			t.Errorf("a short history: %+v", c)
		}
		turns(20)
		within(t, time.Minute, da, dAway)
		l.disconnect(a, away)
		l.disconnect(b, away)
		turns(20)
		keys := left(t, a.store)
		c := compact(t, da)
		if c.Forgotten > 0 || c.Pending == (commit.ID{}) || !slices.Equal(c.Awaited, []commit.Author{authorOf(2)}) {
			t.Errorf("before all have agreed: %+v", c)
		}
		within(t, time.Minute, da, db)
		if c := compact(t, db); c.Forgotten < 80 || c.Pending != (commit.ID{}) || c.Horizon == (commit.ID{}) || length(t, db) > 4 {
			t.Errorf("who agrees: %+v, and %d are left", c, length(t, db))
		}
		within(t, time.Minute, da, db)
		turns(5) // of whom one has the history, and the other has not
		if c := compact(t, da); c.Forgotten < 80 || length(t, da) < 10 || length(t, da) > 16 {
			t.Errorf("who named it: %+v, and %d are left", c, length(t, da))
		}
		if n := left(t, a.store); n > keys/2 {
			t.Errorf("%d keys are left of %d", n, keys)
		}
		if c = compact(t, da); c.Forgotten > 0 || c.Horizon == (commit.ID{}) {
			t.Errorf("once more: %+v", c)
		}
		if _, err := da.At(l.ctx, da.ID()); !errors.Is(err, crdt.ErrBeforeHorizon) {
			t.Errorf("what was before: %v", err)
		}
		before := view(t, da)
		a = l.reopen(a, 1)
		if da = a.open("notes"); !reflect.DeepEqual(view(t, da), before) || length(t, da) > 16 {
			t.Error("it is another after a restart")
		}
		l.connect(a, b, away)
		within(t, time.Minute, da, db, dAway)
		if n := length(t, dAway); n != length(t, da) {
			t.Errorf("who comes back has %d commits, others %d", n, length(t, da))
		}
		late := l.person(4, replica.Options{})
		l.connect(a, late)
		dLate := late.open(da.ID().String())
		both(30)
		within(t, time.Minute, da, dLate, dAway)
		for i, p := range []*person{late, away} {
			again := l.reopen(p, byte(4-i))
			if d := again.open(da.ID().String()); !reflect.DeepEqual(view(t, d), view(t, da)) || length(t, d) != length(t, da) {
				t.Errorf("person %d has another after a restart", 4-i)
			}
		}
		within(t, time.Minute, da, db)
		turns(40)
		if c := compact(t, da); c.Pending == (commit.ID{}) {
			t.Errorf("a second horizon: %+v", c)
		}
		edit(t, db, set("meanwhile", true)) // without knowing of it
		within(t, time.Minute, da, db)
		var n, m replica.Compaction
		first, forgotten := c.Horizon, 0
		for range 2 {
			n = compact(t, da)
			forgotten += n.Forgotten
			within(t, time.Minute, da, db)
			m = compact(t, db)
			within(t, time.Minute, da, db)
		}
		if m.Horizon != n.Horizon || n.Horizon == first || forgotten < 60 || length(t, da) != length(t, db) {
			t.Errorf("a second time: %+v, %+v, %d forgotten", n, m, forgotten)
		}
		for _, p := range []*person{a, b, away, late} {
			if list := p.judge.take(); len(list) > 0 {
				t.Errorf("somebody was blamed for %q", list)
			}
		}
	})
}

// What somebody who was removed commits meanwhile is outside of the horizon, for whoever has it
// already too, and is removed from disk with what is before.
func TestCompactOutside(t *testing.T) {
	inLab(t, func(l *lab) {
		a, reader, removed := l.person(1, replica.Options{}), l.person(2, replica.Options{}), l.person(3, replica.Options{})
		l.connect(a, reader, removed)
		da := a.create("notes", writer(3))
		db, dc := reader.open(da.ID().String()), removed.open(da.ID().String())
		for i := range 20 {
			edit(t, da, set("a", i))
		}
		within(t, time.Minute, da, db, dc)
		l.disconnect(a, reader, removed)
		for i := range 30 {
			edit(t, dc, set("b", i))
		}
		edit(t, da, func(tx *crdt.Tx) { tx.Grant(authorOf(3), commit.None) })
		l.connect(a, reader)
		within(t, time.Minute, da, db)
		l.disconnect(a, reader)
		l.connect(reader, removed)
		within(t, time.Minute, dc, db)
		l.disconnect(removed, reader)
		keys := left(t, reader.store)
		if c := compact(t, da); c.Forgotten != 22 {
			t.Fatalf("nobody is awaited: %+v", c)
		}
		l.connect(a, reader)
		within(t, time.Minute, da, db)
		if n := length(t, db); n != 24 { // one creates it, 20 edit, one removes, one names the horizon, one has its trail
			t.Errorf("%d commits", n)
		}
		reader = l.reopen(reader, 2)
		db = reader.open(da.ID().String())
		if n := length(t, db); n != 24 || !reflect.DeepEqual(view(t, da), view(t, db)) {
			t.Errorf("%d commits after a restart, %v", n, view(t, db))
		}
		if c := compact(t, db); c.Forgotten != 22 || length(t, db) != 2 || left(t, reader.store) > keys-60 {
			t.Errorf("%+v, %d keys of %d are left", c, left(t, reader.store), keys)
		}
		reader = l.reopen(reader, 2)
		l.connect(a, reader, removed)
		db = reader.open(da.ID().String())
		edit(t, da, set("a", "last"))
		within(t, time.Minute, da, db, dc)
		if n := length(t, dc); n != 25 {
			t.Errorf("who was removed has %d commits", n)
		}
	})
}

// Wherever the process dies while it forgets, the document is the same, and soon after the next start
// all that is to be forgotten is there, or nothing of it.
func TestCompactCrash(t *testing.T) {
	testbed.Long(t)
	const size = 60 << 10
	whole, cut := 0, 0
	for writes := 0; ; writes++ {
		over := false
		inLab(t, func(l *lab) {
			store := memory()
			first := l.person(1, replica.Options{Store: store})
			d := first.create("notes")
			for i := range 100 { // there are marks, and the base has several parts
				edit(t, d, set(fmt.Sprint(i%10), strings.Repeat("x", size)))
			}
			before := view(t, d)
			first.stop()
			first.host.Close()

			dying := l.person(1, replica.Options{Store: &mortal{store, writes}})
			_, err := dying.open("notes").Compact(l.ctx)
			if over = err == nil; !over && !errors.Is(err, errDied) {
				t.Fatalf("after %d writes: %v", writes, err)
			}
			dying.stop()
			dying.host.Close()

			again := l.person(1, replica.Options{Store: store})
			d = again.open("notes")
			if !reflect.DeepEqual(view(t, d), before) {
				t.Errorf("after %d writes it is another", writes)
			}
			synctest.Wait()
			if n := length(t, d); n > 100 {
				whole++
			} else if cut++; n > 2 || left(t, store) > 24 {
				t.Errorf("after %d writes %d commits and %d keys are left", writes, n, left(t, store))
			}
			edit(t, d, set("after", true))
			if c := compact(t, d); !over && c.Forgotten == 0 && length(t, d) > 100 {
				t.Errorf("after %d writes nothing is forgotten any more: %+v", writes, c)
			}
		})
		if over {
			if whole < 3 || cut < 3 {
				t.Errorf("%d crashes before, and %d after it was cut", whole, cut)
			}
			return
		}
	}
}

// What was exported after its history was forgotten is the same document elsewhere.
func TestCompactExport(t *testing.T) {
	inLab(t, func(l *lab) {
		a, b := l.person(1, replica.Options{}), l.person(2, replica.Options{})
		da := a.create("notes", writer(2))
		for i := range 20 {
			edit(t, da, set("k", i))
		}
		var whole, cut bytes.Buffer
		if err := da.Export(l.ctx, &whole); err != nil {
			t.Fatal(err)
		}
		edit(t, da, set("k", "more"))
		compact(t, da)
		l.connect(a, b)
		db := b.open(da.ID().String())
		within(t, time.Minute, da, db)
		compact(t, db)
		within(t, time.Minute, da, db)
		if c := compact(t, da); c.Forgotten == 0 {
			t.Fatalf("%+v", c)
		}
		if err := da.Export(l.ctx, &cut); err != nil {
			t.Fatal(err)
		}
		data := cut.Bytes()
		c := l.person(3, replica.Options{})
		if _, err := c.Import(l.ctx, bytes.NewReader(data[:len(data)-9]), "cut"); err == nil {
			t.Error("half an archive is imported")
		}
		dc, err := c.Import(l.ctx, bytes.NewReader(data), "copy")
		if err != nil || !same(t, da, dc) {
			t.Fatal("imported:", err)
		}
		if again, err := c.Import(l.ctx, bytes.NewReader(data), "copy"); err != nil || again != dc {
			t.Error("once more:", err)
		}
		old := l.person(4, replica.Options{})
		dOld, err := old.Import(l.ctx, &whole, "old")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := old.Import(l.ctx, bytes.NewReader(data), ""); err != nil || !same(t, da, dOld) || length(t, dOld) != length(t, da) {
			t.Error("over an older one:", err)
		}
	})
}
