package app_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/app"
)

// packed stores scalars as releases before lists of scalars did.
func packed[T any](t *testing.T, d *app.Doc[T], key string, values ...any) {
	must(d.Replica().Update(patient(t), func(tx *crdt.Tx) error { tx.List(key).Insert(0, values...); return nil }))
	check(d.Replica().Flush(patient(t)))
}

// retyped opens a pair's document as another type.
func retyped[U, T any](p *pair[T]) *pair[U] {
	p.sync()
	ctx := patient(p.t)
	return &pair[U]{t: p.t, apps: p.apps, ann: must(app.Load[U](ctx, p.apps[0], "doc")), bob: must(app.Load[U](ctx, p.apps[1], "doc"))}
}

func TestSlicesAndArraysKeepTheirLength(t *testing.T) {
	type value struct {
		Sorted, Packed, Set []string
		Days, Doubled       [3]bool
		At                  [2]int
	}
	p := retyped[value](newPair(t, func(*struct{}) {}))
	update(patient(t), p.ann, func(v *value) { v.Sorted, v.Set = []string{"c", "b", "a"}, []string{"a", "b"} })
	packed(t, p.ann, "Packed", "c", "b", "a")
	packed(t, p.ann, "Days", false, true, false)
	packed(t, p.ann, "Doubled", true, false, false, false, false, true)
	packed(t, p.ann, "At", 5, 5)
	p.sync()
	both := func(v *value) { slices.Sort(v.Sorted); slices.Sort(v.Packed); v.Set[1], v.At = "x", [2]int{1, 2} }
	got := p.apart(func(v *value) { both(v); v.Days[0], v.Days[1] = true, false }, func(v *value) { both(v); v.Days[2] = true })
	abc, ends := []string{"a", "b", "c"}, [3]bool{true, false, true}
	same(t, got, value{abc, abc, []string{"a", "x"}, ends, ends, [2]int{1, 2}})
	update(patient(t), p.ann, func(v *value) { v.Doubled[2] = false })
	s := must(p.ann.Read(patient(t)))
	same(t, []any{s.Value.Doubled, s.Check()}, []any{[3]bool{true}, nil})
}

func TestAConversionKeepsConcurrentAdditions(t *testing.T) {
	type value struct {
		Words []string
		N     int
	}
	ctx, p := patient(t), newPair(t, func(*value) {})
	packed(t, p.ann, "Words", "b", "a")
	p.sync()
	before := must(p.ann.Read(ctx)).Version
	add := func(v *value) { v.Words = append(v.Words, "c") }
	same(t, p.apart(func(v *value) { slices.Sort(v.Words) }, add).Words, []string{"a", "b", "c"})
	if _, err := p.ann.Edit(ctx, before, func(v *value) error { add(v); return nil }); !errors.Is(err, app.ErrVersion) {
		t.Errorf("an edit of the array that is a list by now: %v", err)
	}
	editor := p.ann.Editor(app.EditorOptions{})
	must(editor.Edit(ctx, "", func(v *value) error { v.Words = v.Words[1:]; return nil }))
	same(t, p.sync().Words, []string{"b", "c"})
	must(editor.Undo(ctx))
	same(t, p.sync().Words, []string{"a", "b", "c"})
	update(ctx, p.ann, func(v *value) { v.Words = v.Words[:2] })
	same(t, p.sync().Words, []string{"a", "b"})
}

func TestTwoMembersChangeTypesAtOnce(t *testing.T) {
	type score app.Counter
	type event struct {
		time.Time
		Name string
	}
	type older struct {
		Votes, Score         int
		Tags, Packed, Topics []string
		When                 time.Time
		Few                  [1]int
	}
	type newer struct {
		Votes        app.Counter
		Score        score `doc:",counter"`
		Tags, Packed app.List[string]
		Topics       app.Tree[string]
		When         event
		Few          [2]int
	}
	ctx, when := patient(t), time.Unix(1e9, 0).UTC()
	old := newPair(t, func(v *older) { *v = older{5, 1, []string{"a"}, nil, []string{"a"}, when, [1]int{1}} })
	packed(t, old.ann, "Packed", "a", "a")
	p := retyped[newer](old)
	same(t, must(p.ann.Read(ctx)).Version, update(ctx, p.ann, func(*newer) {}))
	edit := func(v *newer) {
		v.Votes, v.Score, v.When.Name, v.Few[1] = v.Votes+1, v.Score+2, "launch", 2
		v.Tags.Append("b")
		v.Packed.Append("b")
		must(v.Topics.Append(app.Root, "b"))
	}
	got := p.apart(edit, edit)
	same(t, []any{got.Votes, got.Score, got.When.Time, got.When.Name, got.Few}, []any{7, 5, when, "launch", []int{1, 2}})
	vote := func(v *newer) { v.Votes++ }
	same(t, p.apart(vote, vote).Votes, 9)
	abb := []string{"a", "b", "b"}
	same(t, old.sync(), older{9, 5, abb, []string{"a", "a", "b", "b"}, abb, when, [1]int{1}})
}

func TestUndoingAnArraysFirstEditKeepsOthers(t *testing.T) {
	type week struct{ Days [3]bool }
	ctx, d := create[week](t)
	editor := d.Editor(app.EditorOptions{})
	must(editor.Edit(ctx, "", func(w *week) error { w.Days[0] = true; return nil }))
	update(ctx, d, func(w *week) { w.Days[2] = true })
	must(editor.Undo(ctx))
	same(t, must(d.Read(ctx)).Value.Days, [3]bool{2: true})
}

func TestALongSliceIsPacked(t *testing.T) {
	type value struct{ Samples []int }
	ctx, d := create[value](t)
	update(ctx, d, func(v *value) { v.Samples = []int{1} })
	update(ctx, d, func(v *value) { v.Samples = make([]int, 20_000) })
	array, _ := must(d.Replica().View(ctx))["Samples"].([]any)
	same(t, len(array), 20_000)
}

// zoned has methods of its own, which cover all its fields.
type zoned struct {
	time.Time
	Zone string
}

func (z zoned) MarshalText() ([]byte, error) { return fmt.Appendf(nil, "%s", z.Zone), nil }

func (z *zoned) UnmarshalText(text []byte) error { z.Zone = string(text); return nil }

func TestEmbeddedFields(t *testing.T) {
	type value struct {
		Own     zoned
		Only    struct{ time.Time }
		Pointer struct{ *time.Time }
	}
	ctx, a, when := patient(t), device(t, ""), time.Unix(1e9, 0).UTC()
	d := must(app.Create[value](ctx, a, ""))
	update(ctx, d, func(v *value) { v.Own.Zone, v.Only.Time, v.Pointer.Time = "z", when, &when })
	same(t, must(d.Replica().View(ctx)), map[string]any{"Own": "z", "Only": when, "Pointer": map[string]any{"Time": when}})

	type file app.Blob
	refusal[struct{ F file }](t, a, "app_test.file: only app.Blob")
	refusal[struct{ *audit }](t, a, "embedded and unexported")
	refusal[map[app.Stamped]int](t, a, "its own MarshalText")
}
