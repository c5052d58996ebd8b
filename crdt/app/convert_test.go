package app_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// holder is a document with one value.
type holder[T any] struct{ V T }

// loadAs opens a device's document as another version of the app.
func loadAs[T any](t *testing.T, a *app.App) *app.Doc[T] {
	return must(app.Load[T](patient(t), a, "doc"))
}

// settle waits until both devices have each other's edits and corrections, and returns the value.
func (p *pair[T]) settle() T {
	ctx := patient(p.t)
	for range 2 {
		check(p.ann.Wait(ctx, must(p.bob.Read(ctx)).Version))
		check(p.bob.Wait(ctx, must(p.ann.Read(ctx)).Version))
		for _, d := range []*app.Doc[T]{p.ann, p.bob} {
			update(ctx, d, func(*T) {}) // it waits for a correction in progress
		}
	}
	return p.sync()
}

// offline runs f while the devices are out of touch, and returns the merged value.
func (p *pair[T]) offline(f func()) T {
	p.apps[1].SetOnline(false)
	f()
	p.apps[1].SetOnline(true)
	return p.settle()
}

func TestConcurrentConversionsMergeIntoOne(t *testing.T) {
	type older struct {
		Notes string
		Votes map[string]int
	}
	type newer struct {
		Notes app.Text
		Votes map[string]app.Counter
	}
	ctx := patient(t)
	old := newPair(t, func(v *older) { *v = older{"Leave at nine. Bring tea.", map[string]int{"a": 100}} })
	p := retyped[newer](old)
	p.offline(func() {
		update(ctx, p.ann, func(v *newer) { v.Notes.Set("Ann: Leave at nine. Bring milk."); v.Votes["a"]++ })
		update(ctx, p.bob, func(v *newer) { v.Notes.Set("Leave at ten. Bring tea. Bob"); v.Votes["a"] += 2 })
	})
	same(t, old.sync(), older{"Ann: Leave at ten. Bring milk. Bob", map[string]int{"a": 103}})
}

func TestAFractionKeepsConcurrentAdditions(t *testing.T) {
	ctx, p := patient(t), newPair(t, func(v *holder[app.Counter]) { v.V = 100 })
	floats := retyped[holder[float64]](p)
	got := floats.offline(func() {
		update(ctx, floats.ann, func(v *holder[float64]) { v.V += 0.5 })
		update(ctx, p.bob, func(v *holder[app.Counter]) { v.V++ })
	})
	same(t, got.V, 101.5)
}

func TestAConversionOutlivesItsEdit(t *testing.T) {
	type older struct {
		Notes string
		Votes int
	}
	type newer struct {
		Notes app.Text
		Votes app.Counter
	}
	ctx, a := patient(t), device(t, "")
	before := update(ctx, must(app.Create[older](ctx, a, "doc")), func(v *older) { *v = older{"one", 100} })
	d := loadAs[newer](t, a)
	editor := d.Editor(app.EditorOptions{})
	must(editor.Update(ctx, func(v *newer) error { v.Votes++; return v.Notes.Append(" two") }))
	must(d.Edit(ctx, before, func(v *newer) error { v.Votes += 10; return v.Notes.Insert(0, "zero ") }))
	same(t, must(d.Read(ctx)).Value, older{"zero one two", 111})
	must(editor.Undo(ctx))
	same(t, must(d.Read(ctx)).Value, older{"zero one", 110})
	must(editor.Redo(ctx))
	same(t, must(d.Read(ctx)).Value, older{"zero one two", 111})
}

func TestAListEditsATreeAndKeepsItsNesting(t *testing.T) {
	type tree = holder[app.Tree[string]]
	type list = holder[app.List[string]]
	ctx, a, ids := patient(t), device(t, ""), make(map[string]app.ID)
	old := must(app.Create[list](ctx, a, "doc"))
	d := loadAs[tree](t, a)
	update(ctx, d, func(v *tree) {
		for _, path := range []string{"a", "ab", "abc", "ad", "e"} {
			ids[path] = must(v.V.Append(ids[path[:len(path)-1]], path[len(path)-1:]))
		}
	})
	outline := func(want string) {
		t.Helper()
		got, items := "", must(d.Read(ctx)).Value.V
		for id, v := range items.All() {
			parent, _, _ := items.Place(id)
			name, _ := items.Get(parent)
			got += fmt.Sprintf(" %s/%s", name, v)
		}
		same(t, got[1:], want)
	}
	update(ctx, old, func(v *list) {
		check(v.V.Delete(ids["ab"]))
		must(v.V.Insert(2, "x"))
		check(v.V.Move(ids["e"], 0))
		id, name := v.V.At(2)
		same(t, []any{name, v.V.Index(id)}, []any{"c", 2})
	})
	outline("/e /a a/c a/x a/d")
	update(ctx, loadAs[holder[[]string]](t, a), func(v *holder[[]string]) { v.V = []string{"a", "c", "y", "d", "e"} })
	outline("/a a/c a/y a/d /e")
}

func TestElementsKeepUnknownFieldsAtAnyLength(t *testing.T) {
	testbed.SlowUnderRace(t)
	type full struct {
		X, Y, Price int
		Secret      string
	}
	type older struct {
		X, Y, Price int
		Sold        bool
	}
	ctx, a := patient(t), device(t, "")
	d := must(app.Create[holder[[]full]](ctx, a, "doc"))
	update(ctx, d, func(v *holder[[]full]) {
		for i := range 2500 {
			v.V = append(v.V, full{1 + i/50, 1 + i%50, 1 + i, fmt.Sprint(1+i/50, 1+i%50)})
		}
	})
	update(ctx, loadAs[holder[[]older]](t, a), func(v *holder[[]older]) {
		v.V = slices.Delete(v.V, 0, 7)
		for i := range v.V {
			v.V[i].Price, v.V[i].Sold = -v.V[i].Price, true
		}
	})
	for _, cell := range must(d.Read(ctx)).Value.V {
		if cell.Secret != fmt.Sprint(cell.X, cell.Y) {
			t.Fatalf("%+v has another's secret", cell)
		}
	}
}
