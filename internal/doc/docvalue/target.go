package docvalue

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// ErrInArray means that a path continues below an array, whose elements have no keys.
var ErrInArray = errors.New("a path cannot lead into a list")

// Target is a path in the latest version of a document. It edits one value without a tree of the whole document.
type Target struct {
	writer writer   // of the map in which base lies
	base   *Node    // that map, with only the children that the path needs
	path   []string // from base
}

// NewTarget finds a path of keys and item IDs in a Tx without edits. The path may also name the maps that store a
// collection. view is [crdt.Doc.Get].
func NewTarget(tx *crdt.Tx, path []string, view func(keys ...string) (any, bool, error)) (Target, error) {
	if len(path) > commit.DepthMax {
		return Target{}, fmt.Errorf("a path of %d keys: %w", len(path), commit.ErrLimit)
	}

	// Descend without reading values, to the last key or to the first collection. At the last key, load only its value.
	w := writer{tx: tx, keys: tx.Keys}
	for ; len(path) > 0 && !w.takesAsID(path[0]); w, path = w.below(path[0]), path[1:] {
		key := path[0]
		if w.hides(key) {
			return Target{}, fmt.Errorf("%s: %w in an item; leave %s out of the path", Describe(w.below(key).path), ErrNotFound, w.path[len(w.path)-2])
		}
		if len(path) == 1 {
			v, ok, err := view(w.below(key).path...)
			if !ok {
				return Target{w, New(Object), path}, err
			}
			return Target{w, load(w.keys, members{key: v}), path}, err
		}
		if kind, _ := w.keys.Kind(key); kind == commit.List {
			return Target{}, fmt.Errorf("%q is a list: %w", key, ErrInArray)
		}
	}

	// The path is empty, or continues with an item's ID. Load the whole map, since an item's place depends on the others.
	v, _, err := view(w.path...)
	m, _ := v.(members)
	t := Target{w, load(w.keys, m), path}
	for i := range path {
		if n, _ := t.base.Find(path[:i]...); n.Flat().Type() == Array {
			return t, fmt.Errorf("%s is a list: %w", Describe(slices.Concat(w.path, path[:i])), ErrInArray)
		}
	}
	return t, err
}

// takesAsID reports whether a key names an item: the map is a collection, and the key is not that of its map of items.
func (w writer) takesAsID(key string) bool {
	for _, items := range [...]string{tagList, tagMap, tagTree} {
		if kind, _ := w.keys.Kind(items); kind == commit.Map && !w.holdsItems() {
			return key != items
		}
	}
	return false
}

// hides reports whether the map is the storage of an item, and readers would never see a value under this key.
func (w writer) hides(key string) bool {
	if len(w.path) < 2 || collectionType(w.path[len(w.path)-2]) == Absent {
		return false
	}
	_, live := w.keys.Kind(liveKey)
	isItemField := live && (key == placeKey || key == valueKey)
	return key != liveKey && !isItemField
}

// Value returns the present value.
func (t Target) Value() *Node {
	if t.namesItems() {
		return t.base.first(t.path[0])
	}
	v, _ := t.base.Find(t.path...)
	return v
}

// namesItems reports whether the path ends at the map of a collection's items.
func (t Target) namesItems() bool { return len(t.path) == 1 && collectionType(t.path[0]) != Absent }

// Set writes the differences between the present value and v; nil deletes it.
func (t Target) Set(v *Node, tag Tag) error {
	op := Op{Action: Set, Value: v}
	if v == nil {
		op.Action = Delete
	}

	// An equal scalar is written too, so that it takes part in conflicts.
	base := t.base
	if old, keys := base.Find(t.path...); v.Type() == Scalar && Equal(old, v) {
		w, last := t.writer, len(keys)-1
		for _, key := range keys[:last] {
			w = w.below(key)
		}
		w.keys.Set(keys[last], v.value)
		return nil
	}

	// With refuses the reserved key of a map of items, so that is put directly.
	if t.namesItems() {
		items, err := op.change(t.Value(), tag)
		if err != nil {
			return err
		}
		return t.writer.children(base, base.put(t.path[0], items), base)
	}

	draft, err := op.patch(base, t.path, tag)
	if err != nil {
		return fmt.Errorf("%s %s: %w", op.Action, Describe(slices.Concat(t.writer.path, t.path)), err)
	}
	return t.writer.root(base, draft, base)
}

// load returns the tree of a map's view, with the kinds that keys reports. With the zero Keys, which has none, only
// maps and arrays differ from scalars.
func load(keys crdt.Keys, view members) *Node { return Apply(nil, appendContent(nil, keys, nil, view)) }

// appendContent appends the deltas that create the content of a map's view.
func appendContent(deltas []crdt.Delta, keys crdt.Keys, path []string, view members) []crdt.Delta {
	for _, key := range slices.Sorted(maps.Keys(view)) {
		d := crdt.Delta{Path: append(slices.Clip(path), key), Kind: commit.Register, Change: crdt.Made, New: view[key]}
		if kind, ok := keys.Kind(key); ok {
			d.Kind = kind
		}

		// A view does not tell a string from a text, or a list from a set. The delta gets the fields of both, and Apply
		// reads those of its kind.
		switch v := view[key].(type) {
		case members:
			d.Kind = commit.Map
			deltas = append(deltas, d)
			if (v[tagList] != nil || v[tagTree] != nil) && keys.List(key).Len() > 0 { // see Node.shown
				deltas = append(deltas, crdt.Delta{Path: d.Path, Kind: commit.List, Splices: []crdt.Splice{{NewValues: keys.List(key).Values()}}})
			}
			deltas = appendContent(deltas, keys.Map(key), d.Path, v)
			continue
		case []any:
			d.Splices, d.Added = []crdt.Splice{{NewValues: v}}, v
			if d.Kind == commit.Register {
				d.Kind = commit.List
			}
		case string:
			d.Splices = []crdt.Splice{{New: v}}
		}
		deltas = append(deltas, d)
	}
	return deltas
}

// PlainView returns a value of [crdt.Doc.Get] for JSON: with tags in place of infinities, and arrays in place of the
// lists that stand for them.
func PlainView(view any) any {
	switch v := view.(type) {
	case []any:
		return eachScalar(v, plainScalar)
	case members:
		if _, marked := v[arrayKey]; marked {
			if array := load(crdt.Keys{}, v).Flat(); array.Type() == Array {
				return array.PlainJSON()
			}
		}
		m := make(members, len(v))
		for key, member := range v {
			if !isMarksKey(key) {
				m[key] = PlainView(member)
			}
		}
		return m
	}
	return plainScalar(view)
}
