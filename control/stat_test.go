package control

import (
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/node"
)

// leaves calls f with the JSON key of every scalar below v. It fills nil pointers and empty slices on the way.
func leaves(v reflect.Value, key string, f func(string, reflect.Value)) {
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		leaves(v.Elem(), key, f)
	case reflect.Slice:
		if v.Len() == 0 {
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		}
		leaves(v.Index(0), key+"[]", f)
	case reflect.Struct:
		for i := range v.NumField() {
			name, _, _ := strings.Cut(v.Type().Field(i).Tag.Get("json"), ",")
			leaves(v.Field(i), strings.Trim(key+"."+name, "."), f)
		}
	default:
		f(key, v)
	}
}

func TestStatIsDocumented(t *testing.T) {
	page, err := os.ReadFile("../docs/stat.md")
	if err != nil {
		t.Fatal(err)
	}
	promised := make(map[string]string)
	for _, m := range regexp.MustCompile("(?m)^\\| `(\\S+)` \\| (\\w+)").FindAllStringSubmatch(string(page), -1) {
		promised[m[1]] = m[2]
	}
	leaves(reflect.ValueOf(new(Stat)), "", func(key string, v reflect.Value) {
		kind := map[reflect.Kind]string{reflect.String: "string", reflect.Bool: "boolean", reflect.Float64: "number"}[v.Kind()]
		if v.CanInt() || v.CanUint() {
			kind = "integer"
		}
		if promised[key] != kind {
			t.Errorf("docs/stat.md needs the row | `%s` | %s |", key, kind)
		}
		delete(promised, key)
	})
	if len(promised) > 0 {
		t.Errorf("promised keys are gone: %v", promised)
	}
}

// Every key has the value that node.Stats has under that key, which Client.Stat relies on.
func TestStatCopiesEveryField(t *testing.T) {
	var in node.Stats
	want := make(map[string]any)
	leaves(reflect.ValueOf(&in), "", func(key string, v reflect.Value) {
		switch v.Kind() {
		case reflect.Bool:
			v.SetBool(true)
		case reflect.String:
			v.SetString(key)
		default:
			v.Set(reflect.ValueOf(len(want) + 1).Convert(v.Type()))
		}
		want[key] = v.Interface()
	})
	out := statOf(in)
	leaves(reflect.ValueOf(&out), "", func(key string, v reflect.Value) {
		if v.Interface() != want[key] {
			t.Errorf("%s is %v, want %v", key, v, want[key])
		}
	})
}
