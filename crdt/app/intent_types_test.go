package app

import (
	"fmt"
	"reflect"
	"slices"
	"time"
)

// These are the versions of the app in TestIntentAcrossVersions, and one way to edit them all.

// The versions of a row add, drop, rename and retype fields.
type (
	rowFull struct {
		Name, Secret string
		Done         bool
		Sum          int
		Note         string
	}
	rowBare struct {
		Name string
		Done bool
	}
	rowMerging struct {
		Name, Secret string
		Sum          Counter
		Note         Text
	}
	rowTagged struct {
		ID   string `doc:",id"` // empty in the rows of other versions
		Name string
		Done bool
		Sum  int64  `doc:",counter"`
		Note string `doc:",text"`
	}
	rowRenamed struct {
		Name string `doc:"title,was=label,was=Name"`
		Done *bool
		Sum  *float64 `json:"total" doc:",was=Sum"`
		Note []byte
	}
)

type keyed[X any] struct{ A, B, C, D X }

// holders lists the types that hold an X, by the row of the guide's table.
type holders struct{ single, fixed, growing, keyed []reflect.Type }

func typesOf(values ...any) (types []reflect.Type) {
	for _, v := range values {
		types = append(types, reflect.TypeOf(v))
	}
	return types
}

func holdersOf[X any]() holders {
	var x X
	return holders{
		single:  typesOf(x, &x),
		fixed:   typesOf([]X{}, [3]X{}, &[3]X{}, List[X]{}, Tree[X]{}),
		growing: typesOf([]X{}, &[]X{}, List[X]{}, Tree[X]{}, Tree[X]{}),
		keyed:   typesOf(keyed[X]{}, &keyed[X]{}, map[string]X{}, Map[X]{}),
	}
}

// A family is the types that read each other's values.
type family struct {
	name  string
	types []reflect.Type
	keys  []string // of the first elements; nil if the elements have names, and come and go
}

func families() []family {
	join := func(list ...holders) (all holders) {
		for _, h := range list {
			all = holders{append(all.single, h.single...), append(all.fixed, h.fixed...), append(all.growing, h.growing...), append(all.keyed, h.keyed...)}
		}
		return all
	}
	numbers := join(holdersOf[int64](), holdersOf[uint64](), holdersOf[float64](), holdersOf[Counter](), holdersOf[Counter]())
	texts := join(holdersOf[string](), holdersOf[[]byte](), holdersOf[Text](), holdersOf[Text]())
	times := join(holdersOf[time.Time](), holdersOf[Stamped]())
	rows := join(holdersOf[rowFull](), holdersOf[rowBare](), holdersOf[rowMerging](), holdersOf[rowTagged](), holdersOf[rowRenamed]())
	one, three := []string{""}, []string{"0", "1", "2"}
	return []family{
		{"number", numbers.single, one}, {"text", texts.single, one}, {"time", times.single, one}, {"row", rows.single, one},
		{"numbers by index", numbers.fixed, three}, {"texts by index", texts.fixed, three},
		{"numbers by key", numbers.keyed, []string{"A"}}, {"texts by key", texts.keyed, []string{"A"}}, {"rows by key", rows.keyed, []string{"A"}},
		{"first keys", numbers.keyed, []string{}},
		{"array with a shape", typesOf([shapeCellsMax]int64{}), []string{}}, {"array without", typesOf([shapeCellsMax + 1]int64{}), []string{}},
		{"rows", rows.growing, nil}, {"rows", rows.growing, nil}, {"rows", rows.growing, nil}, {"labels", holdersOf[label]().growing, nil},
	}
}

// A label is an element that is only its name.
type label string

// An entry is an element of any holder.
type entry struct {
	key    string
	value  reflect.Value
	update func(f func(reflect.Value))
	remove func()
	move   func(to int)
}

// A lister is a List, Tree or Map.
type lister interface {
	entries() []entry
	add(key string, fill func(reflect.Value))
}

func filled[T any](fill func(reflect.Value)) (v T) {
	fill(reflect.ValueOf(&v).Elem())
	return v
}

func (c *items[T]) entry(key, id string, v T) entry {
	return entry{key: key, value: reflect.ValueOf(&v).Elem(), update: func(f func(reflect.Value)) {
		_ = c.update(id, func(v *T) { f(reflect.ValueOf(v).Elem()) })
	}}
}

func (l *List[T]) add(_ string, fill func(reflect.Value))  { l.Append(filled[T](fill)) }
func (t *Tree[T]) add(_ string, fill func(reflect.Value))  { _, _ = t.Append(Root, filled[T](fill)) }
func (m *Map[T]) add(key string, fill func(reflect.Value)) { m.Set(key, filled[T](fill)) }

func (l *List[T]) entries() (list []entry) {
	for id, v := range l.All() {
		e := l.entry(fmt.Sprint(len(list)), string(id), v)
		e.remove = func() { _ = l.Delete(id) }
		e.move = func(to int) { _ = l.Move(id, to) }
		list = append(list, e)
	}
	return list
}

func (t *Tree[T]) entries() (list []entry) {
	var ids []ID
	for id, v := range t.All() {
		e := t.entry(fmt.Sprint(len(list)), string(id), v)
		e.remove = func() { _ = t.Delete(id) }
		e.move = func(below int) { _ = t.Move(id, ids[below], 0) } // a cycle is refused
		list, ids = append(list, e), append(ids, id)
	}
	return list
}

func (m *Map[T]) entries() (list []entry) {
	for key, v := range m.All() {
		list = append(list, m.entry(key, key, v))
	}
	return list
}

// through follows a pointer, which it sets if it is nil.
func through(v reflect.Value) reflect.Value {
	if v.Kind() != reflect.Pointer {
		return v
	}
	if v.IsNil() {
		v.Set(reflect.New(v.Type().Elem()))
	}
	return v.Elem()
}

// entriesOf returns the elements of a holder, in order.
func entriesOf(v reflect.Value) (list []entry) {
	if l, ok := v.Addr().Interface().(lister); ok {
		return l.entries()
	}
	inPlace := func(key string, e reflect.Value) entry {
		return entry{key: key, value: e, update: func(f func(reflect.Value)) { f(e) }}
	}
	switch v.Kind() {
	case reflect.Struct:
		for f, e := range v.Fields() {
			list = append(list, inPlace(f.Name, e))
		}
	case reflect.Map:
		for key, stored := range v.Seq2() {
			e := reflect.New(stored.Type()).Elem()
			e.Set(stored)
			list = append(list, entry{key: key.String(), value: e, update: func(f func(reflect.Value)) { f(e); v.SetMapIndex(key, e) }})
		}
		slices.SortFunc(list, func(a, b entry) int { return slices.Compare([]byte(a.key), []byte(b.key)) })
	default:
		for i := range v.Len() {
			e := inPlace(fmt.Sprint(i), v.Index(i))
			e.remove = func() { v.Set(reflect.AppendSlice(v.Slice(0, i), v.Slice(i+1, v.Len()))) }
			e.move = func(to int) { reflect.Swapper(v.Interface())(i, to) }
			list = append(list, e)
		}
	}
	return list
}

// addTo adds an element to a holder, or fills the one that a struct or array has.
func addTo(v reflect.Value, key string, fill func(reflect.Value)) {
	if l, ok := v.Addr().Interface().(lister); ok {
		l.add(key, fill)
		return
	}
	if v.Kind() == reflect.Struct || v.Kind() == reflect.Array {
		list := entriesOf(v)
		list[slices.IndexFunc(list, func(e entry) bool { return e.key == key })].update(fill)
		return
	}
	e := reflect.New(v.Type().Elem()).Elem()
	fill(e)
	switch {
	case v.Kind() == reflect.Slice:
		v.Set(reflect.Append(v, e))
	case v.IsNil():
		v.Set(reflect.MakeMap(v.Type()))
		fallthrough
	default:
		v.SetMapIndex(reflect.ValueOf(key), e)
	}
}

// memberOf returns the part of an element that has this name in a row, or the zero Value if its version lacks it.
func memberOf(element reflect.Value, name string) reflect.Value {
	var is string
	switch element.Interface().(type) {
	case label:
		is = "Name"
	case time.Time:
		is = "Time"
	case string, []byte, Text:
		is = "Note"
	case int64, uint64, float64, Counter:
		is = "Sum"
	default:
		return element.FieldByName(name)
	}
	if is != name {
		return reflect.Value{}
	}
	return element
}

func textOf(v reflect.Value) string { return fmt.Sprintf("%s", v.Interface()) }

func setText(v reflect.Value, s string) {
	if t, ok := v.Addr().Interface().(*Text); ok {
		t.Set(s)
		return
	}
	v.Set(reflect.ValueOf(s).Convert(v.Type()))
}

// numberOf reads a number or a time.
func numberOf(v reflect.Value) int64 {
	if t, ok := v.Interface().(time.Time); ok {
		return max(t.Unix(), 0)
	}
	return through(v).Convert(reflect.TypeFor[int64]()).Int()
}

func setNumber(v reflect.Value, n int64) {
	if v.Type() == reflect.TypeFor[time.Time]() {
		v.Set(reflect.ValueOf(time.Unix(n, 0).UTC()))
		return
	}
	through(v).Set(reflect.ValueOf(n).Convert(through(v).Type()))
}

// merges reports whether concurrent edits of an element's number or text both count.
func merges(element reflect.Value) bool {
	switch element.Interface().(type) {
	case Counter, Text, rowMerging, rowTagged:
		return true
	}
	return false
}

// Stamped has an embedded field, which reflect.StructOf cannot generate.
type Stamped struct {
	time.Time
	N int
}
