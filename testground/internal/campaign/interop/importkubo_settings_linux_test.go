//go:build campaign

package interop_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/testground/internal/bench/external"
)

// leaves is a configuration by the paths of its keys, whose parts are joined by a slash: names may have dots.
type leaves map[string]any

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
	must.Succeed(t, err)
	for name, data := range map[string]string{"config": string(text), "version": "18", "datastore_spec": `{"type":"pebbleds"}`} {
		must.Succeed(t, os.WriteFile(filepath.Join(dir, name), []byte(data), 0o600))
	}
	out, _ := stoppedOurs(t).Try("import-kubo", "--no-content", "--json", dir) // there are no pins to read
	for line := range strings.Lines(out) {
		must.Succeed(t, json.Unmarshal([]byte(line), &o))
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
	var configs map[string]leaves
	module := process.Machine{T: t, Program: []string{"go"}, Dir: must.Get(external.KuboModule(t.Context()))}
	must.Succeed(t, json.Unmarshal([]byte(module.Do("run", ".")), &configs))
	base := configs["default"]
	if len(base) == 0 {
		t.Fatal("Kubo's default configuration has no keys")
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
