package crdt_test

import (
	"reflect"
	"testing"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// callAll calls every method of v with zero arguments, and then with "x" and 1 for strings and integers.
func callAll(t *testing.T, v any) {
	t.Helper()
	value := reflect.ValueOf(v)
	for i := range 2 * value.NumMethod() {
		m := value.Method(i / 2)
		var args []reflect.Value
		for k := range m.Type().NumIn() {
			arg := reflect.New(m.Type().In(k)).Elem()
			if i%2 == 1 && arg.CanInt() {
				arg.SetInt(1)
			} else if i%2 == 1 && arg.Kind() == reflect.String {
				arg.SetString("x")
			}
			args = append(args, arg)
		}
		func() {
			defer func() {
				if p := recover(); p != nil {
					t.Errorf("%T.%s: panic: %v", v, value.Type().Method(i/2).Name, p)
				}
			}()
			if m.Type().IsVariadic() {
				m.CallSlice(args)
			} else {
				m.Call(args)
			}
		}()
	}
}

func handles(tx *crdt.Tx) []any {
	return []any{tx, tx.Map("m"), tx.Text("t"), tx.List("l"), tx.Counter("c"), tx.Register("r"), tx.Members("s")}
}

// Zero values, zero arguments and a Tx that outlives its Update neither panic nor change the document.
func TestZeroValues(t *testing.T) {
	r := group(t, 1)[0]
	var stale []any
	head := r.edit(func(tx *crdt.Tx) { stale = handles(tx); tx.Text("t").Insert(0, "text") })
	past := at(t, r, head.ID)
	for _, v := range append(append(stale, handles(new(crdt.Tx))...), crdt.Field{}, past.Doc) {
		callAll(t, v)
	}
	want(t, r, `{"t":"text"}`)
	want(t, past, `{"t":"text"}`)
	if err := r.Update(nil); err == nil {
		t.Error("Update takes a nil function")
	}
	if _, _, err := past.Fork(nil, crdt.Genesis{}); err == nil {
		t.Error("Fork takes a nil key")
	}
}

// Neither an argument nor a result shares memory with the document.
func TestSlicesAreCopied(t *testing.T) {
	r := group(t, 1)[0]
	value := []byte("kept")
	head := r.edit(func(tx *crdt.Tx) {
		tx.Set("r", value)
		tx.List("l").Insert(0, value)
		tx.Members("s").Add(value)
		clear(value)
	})
	path, since := []string{"r"}, []commit.ID{head.ID}
	field, _ := r.Field(path...)
	cursor, _ := r.Cursor(commit.List, 0, false, path...)
	log := r.Log(since...)
	path[0], since[0] = "changed", commit.ID{}
	clear(field.Value().([]byte))
	clear(r.View()["r"].([]byte))
	clear(r.View()["l"].([]any)[0].([]byte))
	want(t, r, `{"l":["a2VwdA=="],"r":"a2VwdA==","s":["a2VwdA=="]}`)
	if field.Path[0] != "r" || cursor.Path[0] != "r" {
		t.Errorf("paths %q and %q", field.Path, cursor.Path)
	}
	for e, err := range log {
		t.Errorf("the log since the head has %v, %v", e, err)
	}
	r.retire()
	r.compact()
	base, err := r.Origin()
	clear(base.Bytes)
	if _, again := r.At(r.heads()[0].ID); err != nil || again != nil {
		t.Errorf("after the base was overwritten: %v, %v", err, again)
	}
}
