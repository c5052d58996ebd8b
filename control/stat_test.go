package control

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed/doctable"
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

// fieldComment returns the comment at the end of a field's line in the source.
func fieldComment(t *testing.T, owner reflect.Type, field string) string {
	line := regexp.MustCompile(`\ntype ` + owner.Name() + ` struct \{\r?\n(?:[^}].*\n)*?\t` + field + ` .*?// (.*\S)`)
	names, _ := filepath.Glob(strings.Replace(owner.PkgPath(), "github.com/p2pnode/p2pnode", "..", 1) + "/*.go")
	for _, name := range names {
		source, _ := os.ReadFile(name)
		if m := line.FindSubmatch(source); m != nil {
			return string(m[1])
		}
	}
	t.Fatalf("%s.%s needs a comment on its line, for the manual", owner, field)
	return ""
}

// statRows describes the scalars below a struct. Only the few that are not integers state their type.
func statRows(t *testing.T, owner reflect.Type, prefix string) (rows [][]string) {
	for f := range owner.Fields() {
		key, _, _ := strings.Cut(prefix+f.Tag.Get("json"), ",")
		switch kind := f.Type.Kind(); kind {
		case reflect.Struct:
			rows = append(rows, statRows(t, f.Type, key+".")...)
		case reflect.Pointer:
			rows = append(rows, statRows(t, f.Type.Elem(), key+".")...)
		case reflect.Slice:
			rows = append(rows, statRows(t, f.Type.Elem(), key+"[].")...)
		default:
			if v := reflect.Zero(f.Type); !v.CanInt() && !v.CanUint() {
				key += ": " + kind.String()
			}
			rows = append(rows, []string{doctable.Code(key), fieldComment(t, owner, f.Name)})
		}
	}
	return rows
}

func TestManualTable(t *testing.T) {
	rows := append([][]string{{"key", "meaning"}}, statRows(t, reflect.TypeFor[Stat](), "")...)
	doctable.Check(t, "../docs/reference/counters.md", "stat", rows)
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
