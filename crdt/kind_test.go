package crdt_test

import (
	"errors"
	"reflect"
	"testing"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// kindWrite writes something of one kind under the key "k".
type kindWrite struct {
	kind  commit.Kind
	do    func(crdt.Keys)
	shows any
}

func writes() map[string]kindWrite {
	return map[string]kindWrite{
		"map":          {commit.Map, func(m crdt.Keys) { m.Map("k").Set("in", 1) }, map[string]any{"in": int64(1)}},
		"empty map":    {commit.Map, func(m crdt.Keys) { m.Map("k").Make() }, map[string]any{}},
		"text":         {commit.Text, func(m crdt.Keys) { m.Text("k").Insert(0, "text") }, "text"},
		"empty text":   {commit.Text, func(m crdt.Keys) { m.Text("k").Make() }, ""},
		"list":         {commit.List, func(m crdt.Keys) { m.List("k").Insert(0, "a") }, []any{"a"}},
		"empty list":   {commit.List, func(m crdt.Keys) { m.List("k").Make() }, []any{}},
		"counter":      {commit.Counter, func(m crdt.Keys) { m.Counter("k").Add(-2) }, int64(-2)},
		"grow counter": {commit.GrowCounter, func(m crdt.Keys) { m.GrowCounter("k").Add(3) }, int64(3)},
		"register":     {commit.Register, func(m crdt.Keys) { m.Set("k", true) }, true},
		"multi":        {commit.MultiRegister, func(m crdt.Keys) { m.MultiRegister("k").Set("m") }, []any{"m"}},
		"set":          {commit.Set, func(m crdt.Keys) { m.Members("k").Add("e") }, []any{"e"}},
	}
}

// A write of any kind over any other is what readers see, in one Tx or two, and Undo brings the other back.
func TestWriteReplacesOtherKinds(t *testing.T) {
	for oldName, old := range writes() {
		for name, w := range writes() {
			if w.kind == old.kind {
				continue
			}
			r := group(t, 2)
			check := func(when, key string, want any) {
				t.Helper()
				sync(t, r...)
				if got, _ := r[1].Get(key, "k"); !reflect.DeepEqual(got, want) {
					t.Errorf("%s over %s, %s: got %#v, want %#v", name, oldName, when, got, want)
				}
			}
			r[0].edit(func(tx *crdt.Tx) {
				m := tx.Map("one")
				old.do(m)
				w.do(m)
				if kind, _ := m.Kind("k"); kind != w.kind {
					t.Errorf("%s over %s: Kind is %d", name, oldName, kind)
				}
				old.do(tx.Map("two"))
			})
			check("in one Tx", "one", w.shows)
			r[0].edit(func(tx *crdt.Tx) { w.do(tx.Map("two")) })
			check("in two", "two", w.shows)
			undoAll(t, r[0], r[0].Undo)
			check("undone", "two", old.shows)
		}
	}
}

// Concurrent writes of two kinds both survive, and the next write settles the key.
func TestWriteAfterConcurrentKinds(t *testing.T) {
	r := group(t, 2)
	r[0].edit(func(tx *crdt.Tx) { tx.Text("k").Insert(0, "text") })
	r[1].edit(func(tx *crdt.Tx) { tx.Set("k", 1) })
	sync(t, r...)
	want(t, r[1], `{"k":"text"}`)
	r[1].edit(func(tx *crdt.Tx) { tx.Set("k", 2) })
	want(t, r[1], `{"k":2}`)
}

func TestWhatReplacesNothing(t *testing.T) {
	r := group(t, 1)[0]
	r.edit(func(tx *crdt.Tx) { tx.Counter("k").Add(1); tx.Set("a", 1); tx.Set("t", 1) })
	r.edit(func(tx *crdt.Tx) {
		tx.Members("k").Remove(1)
		tx.Register("k").Clear()
		tx.Text("k").Insert(0, "")
		tx.Map("k").Remove("in")
		tx.Map("a").Set("b", 2)
		tx.Field("a").Set(3)
		tx.Text("t").Insert(0, "x")
	})
	want(t, r, `{"a":{"b":2},"k":1,"t":"x"}`)
	r.edit(func(tx *crdt.Tx) { tx.Map("a").Remove("b"); tx.Text("t").Delete(0, 1) })
	want(t, r, `{"a":{},"k":1,"t":""}`) // no old value shows again
	if f, _ := r.Field("a"); f.Value() != int64(3) {
		t.Errorf("the register beside the map holds %v", f.Value())
	}
}

// Diff reports an empty text as made and as removed.
func TestDiffOfEmptyText(t *testing.T) {
	r := group(t, 1)[0]
	made := r.edit(func(tx *crdt.Tx) { tx.Text("t").Make() })
	if deltas, err := r.Diff(r.ID()); err != nil || len(deltas) != 1 || deltas[0].Change != crdt.Made {
		t.Errorf("made: %+v, %v", deltas, err)
	}
	r.edit(func(tx *crdt.Tx) { tx.Remove("t") })
	if deltas, err := r.Diff(made.ID); err != nil || len(deltas) != 1 || deltas[0].Change != crdt.Removed {
		t.Errorf("removed: %+v, %v", deltas, err)
	}
}

func TestGrantRefusals(t *testing.T) {
	me, heir := author(1), author(2)
	for name, c := range map[string]struct {
		edit func(*crdt.Tx)
		want error
	}{
		"demoted":          {func(tx *crdt.Tx) { tx.Grant(me, commit.Write) }, crdt.ErrRole},
		"removed":          {func(tx *crdt.Tx) { tx.Grant(me, commit.None) }, crdt.ErrRole},
		"heir removed too": {func(tx *crdt.Tx) { tx.Grant(heir, commit.Manage); tx.Grant(me, 0); tx.Grant(heir, 0) }, crdt.ErrRole},
		"no such role":     {func(tx *crdt.Tx) { tx.Grant(heir, commit.Manage+1) }, commit.ErrMalformed},
		"zero author":      {func(tx *crdt.Tx) { tx.Grant(commit.Author{}, commit.Write) }, commit.ErrMalformed},
		"heir second":      {func(tx *crdt.Tx) { tx.Grant(me, commit.None); tx.Grant(heir, commit.Manage) }, nil},
	} {
		r := group(t, 2)[0]
		err := r.Update(func(tx *crdt.Tx) error { c.edit(tx); return nil })
		if !errors.Is(err, c.want) || (r.Role(me) == commit.Manage) != (c.want != nil) {
			t.Errorf("%s: got %v and role %d, want %v", name, err, r.Role(me), c.want)
		}
	}
	if _, _, err := crdt.Create(key(1), crdt.Genesis{Members: map[commit.Author]commit.Role{heir: 9}}); !errors.Is(err, commit.ErrMalformed) {
		t.Errorf("a member with no such role: %v", err)
	}
}
