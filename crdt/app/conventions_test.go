package app_test

import (
	"encoding/json"
	"errors"
	"net/url"
	"reflect"
	"sync"
	"testing"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/app"
)

// write edits a document as an earlier release or another program would.
func write[T any](t *testing.T, d *app.Doc[T], f func(*crdt.Tx)) {
	must(d.Replica().Update(patient(t), func(tx *crdt.Tx) error { f(tx); return nil }))
	check(d.Replica().Flush(patient(t)))
}

func TestAJSONKeyHoldsBesideADocTag(t *testing.T) {
	type note struct {
		Body string `json:"body,omitempty" doc:",text"`
		Old  string `json:"old" doc:",text"`
		Own  string `json:"-" doc:",text"`
	}
	ctx, d := create[note](t)
	write(t, d, func(tx *crdt.Tx) { tx.Text("Old").Insert(0, "stored") })
	v := update(ctx, d, func(n *note) { n.Body, n.Old, n.Own = "new", n.Old+" by name", "kept" })
	same(t, must(d.Replica().View(ctx)), map[string]any{"body": "new", "Old": "stored by name", "Own": "kept"})
	same(t, must(d.Locate(ctx, must(d.Cursor(ctx, v, app.Runes, 3, "old")), "")).Runes, 3)

	write(t, d, func(tx *crdt.Tx) { tx.Set("old", "by another version") })
	if s := must(d.Read(ctx)); !errors.Is(s.Check(), app.ErrMismatch) || s.Value.Old != "stored by name" {
		t.Errorf("with values under both keys: %q, %v", s.Value.Old, s.Check())
	}
	update(ctx, d, func(n *note) { n.Old = "" })
	same(t, must(d.Read(ctx)).Value.Old, "")
}

type Meta struct{ Owner, Room string }

func TestAnEmbeddedPointerPromotesItsFields(t *testing.T) {
	type byPointer struct{ *Meta }
	type byValue struct{ Meta }
	type value[T any] struct{ New, Old, Empty, None T }
	ctx, a := patient(t), device(t, "")
	d := must(app.Create[value[byPointer]](ctx, a, "doc"))
	write(t, d, func(tx *crdt.Tx) { tx.Map("Old").Map("Meta").Set("Owner", "bob") })
	update(ctx, d, func(v *value[byPointer]) { v.New.Meta, v.Empty.Meta, v.Old.Room = &Meta{Owner: "ann"}, &Meta{}, "1" })
	update(ctx, loadAs[value[byValue]](t, a), func(v *value[byValue]) { v.New.Room, v.Old.Room = v.New.Owner, v.Old.Owner })
	same(t, must(d.Replica().View(ctx)), json.RawMessage(
		`{"Empty":{"Owner":""},"New":{"Owner":"ann","Room":"ann"},"Old":{"Meta":{"Owner":"bob","Room":"bob"}}}`))
	want := value[byPointer]{New: byPointer{&Meta{"ann", "ann"}}, Old: byPointer{&Meta{"bob", "bob"}}, Empty: byPointer{&Meta{}}}
	if s := must(d.Read(ctx)); !reflect.DeepEqual(s.Value, want) || s.Check() != nil {
		t.Errorf("got %+v, %v", s.Value, s.Check())
	}
	update(ctx, d, func(v *value[byPointer]) { *v = value[byPointer]{} })
	same(t, must(d.Read(ctx)).Value == value[byPointer]{}, true)

	type shadowed struct {
		*Meta
		Owner string
	}
	other := must(app.Create[shadowed](ctx, a, ""))
	update(ctx, other, func(v *shadowed) { *v = shadowed{&Meta{Owner: "inner"}, "outer"} })
	got := must(other.Read(ctx)).Value
	same(t, []string{got.Meta.Owner, got.Owner}, []string{"inner", "outer"})
}

type Money struct {
	Currency string
	cents    int64
}

func (m Money) MarshalJSON() ([]byte, error) { return json.Marshal([]any{m.Currency, m.cents}) }

func (m *Money) UnmarshalJSON(data []byte) error {
	return json.Unmarshal(data, &[]any{&m.Currency, &m.cents})
}

type Digest struct{ sum []byte }

func (d Digest) MarshalBinary() ([]byte, error) { return d.sum, nil }

func (d *Digest) UnmarshalBinary(data []byte) error { d.sum = data; return nil }

// cached has a marshaler that leaves its unexported field out.
type cached struct {
	Name string
	mu   *sync.Mutex
}

func (c cached) MarshalJSON() ([]byte, error) { return json.Marshal(c.Name) }

func (c *cached) UnmarshalJSON(data []byte) error { return json.Unmarshal(data, &c.Name) }

func TestMarshalersStoreWhatFieldsCannot(t *testing.T) {
	type priced struct {
		Money
		Label string
	}
	type bill struct {
		Total, Old Money
		Lines      []priced
		Digest     Digest
		Link       *url.URL
		Cached     cached
	}
	ctx, a := patient(t), device(t, "")
	d := must(app.Create[bill](ctx, a, "doc"))
	write(t, d, func(tx *crdt.Tx) { tx.Map("Old").Set("Currency", "SEK") })
	want := bill{Money{"EUR", 1250}, Money{Currency: "SEK"}, []priced{{Money{cents: 5}, "tea"}}, Digest{[]byte{255}},
		must(url.Parse("https://ann@example.org/a")), cached{Name: "c"}}
	v := update(ctx, d, func(b *bill) {
		old := b.Old
		*b = want
		b.Old, b.Cached.mu = old, new(sync.Mutex)
	})
	if s := must(d.Read(ctx)); !reflect.DeepEqual(s.Value, want) || s.Check() != nil {
		t.Errorf("got %+v, %v", s.Value, s.Check())
	}
	same(t, update(ctx, d, func(*bill) {}), v)
	raw := must(d.Replica().View(ctx))
	same(t, []any{raw["Total"], raw["Cached"]}, json.RawMessage(`[{"$json":"[\"EUR\",1250]","Currency":"EUR"},{"Name":"c"}]`))
	write(t, d, func(tx *crdt.Tx) { tx.Map("Total").Set("$json", "{}") })
	same(t, errors.Is(must(d.Read(ctx)).Check(), app.ErrMismatch), true)
	refusal[struct {
		Money
		Digest
	}](t, a, "does not inherit the marshalers")
}

func TestCollectionsAreUnmarshaled(t *testing.T) {
	type full struct{ Title, Secret string }
	type bare struct{ Title string }
	type value[T any] struct {
		Lists app.List[app.List[T]]
		Tree  app.Tree[T]
		Map   app.Map[app.List[T]]
	}
	ctx, a := patient(t), device(t, "")
	d := must(app.Create[value[full]](ctx, a, "doc"))
	item := `{"id":"a","value":{"Title":"t","Secret":"s"}}`
	all := `{"Lists":[{"id":"l","value":[` + item + `]}],"Tree":[` + item + `,{"id":"b","parent":"a","value":{"Title":"","Secret":""}}],"Map":{"k":[` + item + `]}}`
	v := update(ctx, d, func(v *value[full]) { check(json.Unmarshal([]byte(all), v)) })
	same(t, must(d.Read(ctx)).Value, json.RawMessage(all))

	old := loadAs[value[bare]](t, a)
	same(t, update(ctx, old, func(v *value[bare]) { check(json.Unmarshal(must(json.Marshal(v)), v)) }), v)
	same(t, update(ctx, old, func(v *value[bare]) {
		var copied value[bare]
		check(json.Unmarshal(must(json.Marshal(v)), &copied))
		*v = copied
	}), v)

	var cards app.List[Card]
	check(json.Unmarshal([]byte(`[{"Title":"x"},{"Title":"y"}]`), &cards))
	if err := json.Unmarshal([]byte(`[{"id":"a","value":{}},{"id":"a","value":{}}]`), &cards); !errors.Is(err, app.ErrValue) {
		t.Errorf("a repeated ID: %v", err)
	}
	same(t, titles(cards), []string{"x", "y"})
}
