package interop_test

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ipfs/kubo/config"
	"github.com/ipfs/kubo/core/coreiface/options"
)

// leaves is a configuration by the paths of its keys, whose parts are joined by a slash: names may have dots.
type leaves map[string]any

func leavesOf(t *testing.T, c *config.Config) leaves {
	tree, err := config.ToMap(c)
	mustDo(t, err)
	all := make(leaves)
	var walk func(prefix string, tree map[string]any)
	walk = func(prefix string, tree map[string]any) {
		for name, v := range tree {
			if branch, ok := v.(map[string]any); ok {
				walk(prefix+name+"/", branch)
			} else if text := fmt.Sprint(v); v != nil && text != "" && text != "[]" {
				all[prefix+name] = v
			}
		}
	}
	walk("", tree)
	return all
}

func (l leaves) with(key string, v any) leaves {
	changed := maps.Clone(l)
	changed[key] = v
	return changed
}

func (l leaves) tree() map[string]any {
	root := make(map[string]any)
	for key, v := range l {
		at, names := root, strings.Split(key, "/")
		for _, name := range names[:len(names)-1] {
			if at[name] == nil {
				at[name] = make(map[string]any)
			}
			at = at[name].(map[string]any)
		}
		at[names[len(names)-1]] = v
	}
	return root
}

// fill gives a value to each key of a type that has none, which includes those that ipfs init leaves out.
func (l leaves) fill(key string, typ reflect.Type) {
	if typ.Kind() == reflect.Pointer {
		typ = typ.Elem()
	}
	isSection := typ.Kind() == reflect.Struct && !reflect.PointerTo(typ).Implements(reflect.TypeFor[json.Unmarshaler]())
	switch {
	case l[key] != nil:
	case isSection:
		for field := range typ.Fields() {
			if field.IsExported() {
				l.fill(strings.TrimPrefix(key+"/"+field.Name, "/"), field.Type)
			}
		}
	case key == "Peering/Peers":
		l[key] = []any{map[string]any{"ID": l["Identity/PeerID"]}}
	case typ.Kind() == reflect.Map:
		l[key+"/example"] = "example"
	case typ.Kind() == reflect.Slice:
		l[key] = []any{"/ip4/192.0.2.0/ipcidr/24"}
	case typ.Kind() == reflect.Bool, typ == reflect.TypeFor[config.Flag]():
		l[key] = true
	default:
		l[key] = 7.0
	}
}

// another returns a different value of the same type.
func another(v any) any {
	switch v := v.(type) {
	case bool:
		return !v
	case float64:
		return v + 1
	case []any:
		return []any{}
	}
	return "another"
}

// outcome is what an import makes of a configuration.
type outcome struct {
	Settings []struct{ Key, Value string }
	Notes    []string
}

func importOf(t *testing.T, l leaves) (o outcome) {
	dir := t.TempDir()
	text, err := json.Marshal(l.tree())
	mustDo(t, err)
	for name, data := range map[string]string{"config": string(text), "version": "18", "datastore_spec": `{"type":"pebbleds"}`} {
		mustDo(t, os.WriteFile(filepath.Join(dir, name), []byte(data), 0o600))
	}
	out, _ := stoppedOurs(t).command(t.Context(), "import-kubo", "--no-content", "--json", dir).Output() // there are no pins to read
	for line := range strings.Lines(string(out)) {
		mustDo(t, json.Unmarshal([]byte(line), &o))
	}
	if len(o.Notes) == 0 {
		t.Fatalf("the import of %s has failed: %s", text, out)
	}
	return o
}

// names reports whether a note says that a key, or a whole section above it, is not imported.
func (o outcome) names(key string) bool {
	for ; key != "."; key = filepath.Dir(key) {
		named := regexp.MustCompile(`^not imported.* ` + regexp.QuoteMeta(strings.ReplaceAll(key, "/", ".")) + `($|[ ,:=])`)
		if slices.ContainsFunc(o.Notes, named.MatchString) {
			return true
		}
	}
	return false
}

// The import must name each key in its notes, or else heed it: another value then gives other settings or notes.
func TestImportHeedsOrNamesEveryKey(t *testing.T) {
	identity, err := config.CreateIdentity(io.Discard, []options.KeyGenerateOption{options.Key.Type(options.Ed25519Key)})
	mustDo(t, err)
	fresh := func() *config.Config {
		c, err := config.InitWithIdentity(identity)
		mustDo(t, err)
		return c
	}
	base := leavesOf(t, fresh())
	configs := map[string]leaves{"default": base, "every key": maps.Clone(base)}
	configs["every key"].fill("", reflect.TypeFor[config.Config]())
	for name, profile := range config.Profiles {
		c := fresh()
		mustDo(t, profile.Transform(c))
		configs[name] = leavesOf(t, c)
	}

	outcomes := make(map[string]outcome) // by configuration, since an import takes a process
	imported := func(l leaves) outcome {
		id := fmt.Sprint(l)
		if _, known := outcomes[id]; !known {
			outcomes[id] = importOf(t, l)
		}
		return outcomes[id]
	}
	for name, l := range configs {
		whole := imported(l)
		for key, v := range l {
			if !whole.names(key) && reflect.DeepEqual(imported(base.with(key, v)), imported(base.with(key, another(v)))) {
				t.Errorf("%s: %s = %v is dropped without a note", name, key, v)
			}
		}
	}
	t.Logf("%d configurations, %d keys, %d imports", len(configs), len(configs["every key"]), len(outcomes))
}
