// Package docedit sets a path in a CRDT document to a text or JSON value by editing only the differences. Concurrent
// edits of the rest then survive a merge, and nothing is duplicated.
//
// Invariant: after a successful edit, readers see exactly the given value at that path.
package docedit

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/diff"
)

// ErrInList means that a path continues below a list, whose elements have no keys.
var ErrInList = errors.New("a path cannot lead into a list")

// Parent returns the map that holds the last key of a path, which must not be empty.
func Parent(tx *crdt.Tx, path []string) (m crdt.Keys, key string, err error) {
	m = tx.Keys
	for _, k := range path[:len(path)-1] {
		if kind, _ := m.Kind(k); kind == commit.List {
			return m, "", fmt.Errorf("%q is a list: %w", k, ErrInList)
		}
		m = m.Map(k)
	}
	return m, path[len(path)-1], nil
}

// Set makes path hold v instead of old, which is what Doc.Get returns there. v is a scalar, a []any of
// scalars, or a map[string]any of any of these; for the empty path it must be a map.
//
// A string edits a text that is there, and is otherwise kept in a register like other scalars, if it fits. Members of
// a map whose JSON does not change are left alone, so counters, sets and bytes keep their kind. The JSON
// of an attachment in old stands for that attachment.
func Set(tx *crdt.Tx, path []string, old, v any) error {
	v, err := revive(old, v)
	if err != nil {
		return err
	}
	if len(path) == 0 {
		members, ok := v.(map[string]any)
		if !ok {
			return errors.New("an attachment cannot replace the whole document")
		}
		setMembers(tx.Keys, nil, old, members)
		return nil
	}
	m, _, err := Parent(tx, path)
	if err == nil {
		set(m, path, old, v)
	}
	return err
}

// set sets the last key of a path in its map.
func set(m crdt.Keys, path []string, old, v any) {
	key := path[len(path)-1]
	switch v := v.(type) {
	case map[string]any:
		removeOtherKind(m, key, commit.Map)
		setMembers(m.Map(key), path, old, v)
		if _, there := m.Kind(key); !there {
			m.Map(key).Make()
		}
	case []any:
		if encode(old) != encode(v) {
			removeOtherKind(m, key, commit.List)
			setList(m.List(key), v)
		}
	default:
		if b, ok := v.(commit.Blob); ok && old == any(b) {
			return
		}
		text, isString := v.(string)
		if kind, _ := m.Kind(key); isString && kind == commit.Text || len(text) > crdt.ValueSizeMax(path...) {
			setText(m, key, text)
			return
		}
		removeOtherKind(m, key, commit.Register)
		m.Set(key, v)
	}
}

// removeOtherKind removes what would hide an object of this kind, or reappear after it.
func removeOtherKind(m crdt.Keys, key string, kind commit.Kind) {
	if have, there := m.Kind(key); there && have != kind {
		m.Remove(key)
	}
}

func setMembers(m crdt.Keys, path []string, old any, want map[string]any) {
	have, _ := old.(map[string]any)
	for _, key := range slices.Sorted(maps.Keys(have)) {
		if _, stays := want[key]; !stays {
			m.Remove(key)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(want)) {
		if was, there := have[key]; !there || encode(was) != encode(want[key]) {
			set(m, append(slices.Clip(path), key), was, want[key])
		}
	}
}

func setList(l crdt.List, want []any) {
	for _, h := range diff.List(encodeEach(l.Values()), encodeEach(want)) {
		l.Delete(h.ReplStart, h.End-h.Start)
		l.Insert(h.ReplStart, want[h.ReplStart:h.ReplEnd]...)
	}
	l.Make()
}

// encode returns v as a reader of JSON gets it. An infinity has no JSON, and equals no value that came as JSON.
func encode(v any) string {
	text, _ := json.Marshal(v)
	return string(text)
}

func encodeEach(values []any) []string {
	texts := make([]string, len(values))
	for i, v := range values {
		texts[i] = encode(v)
	}
	return texts
}
