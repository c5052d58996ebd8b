// Package docvalue holds a document's content as an immutable tree of values, and adds collections whose items move
// and are deleted as a whole. Versions of a tree share all unchanged nodes.
//
//	apply.go       follows the document: a tree and its deltas give the next tree
//	packed.go      leaves the items of a loaded collection encoded until they are needed
//	collection.go  lists, trees and maps of items; index.go and resolve.go order them, by the keys of position.go
//	sequential.go  trees that are edited as lists; union.go reads a value that was created in two layouts
//	elements.go    lists that stand for Go's slices and arrays; match.go finds their items again
//	write.go       turns the difference between a version and its edited copy into edits of the document
//	convert.go     the part of such an edit that changes a value's kind; counter.go counts it once
//	reproduce.go   gives a migration's new items the same IDs on every device
//	target.go      the same for one path of the latest version
//	revise.go      visits the texts that such an edit replaces
//	op.go          the same difference as operations for apps; patch.go applies them
//	attachment.go  gives attachments the keys that JSON omits; attachment_index.go finds them
//	json.go        the JSON form of values and operations, for the control API
//
// Collections are ordinary maps and registers of package crdt (docs/protocols/documents.md), so they need no new format.
//
// Invariant: a tree is a function of the document's state alone, and any state has one, whatever a member has written.
package docvalue

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/base/marks"
	"github.com/p2pnode/p2pnode/internal/base/ranked"
)

// Errors to test for with [errors.Is].
var (
	// ErrValue means that a document cannot hold a value or key.
	ErrValue = errors.New("invalid value")
	// ErrNotFound means that a path or ID names nothing, or a value of another type.
	ErrNotFound = errors.New("not found")
	// ErrCycle means that a move would put an item below itself.
	ErrCycle = errors.New("an item cannot move below itself")
)

// limitError is an ErrValue for a key or string that no commit holds.
type limitError struct{}

func (limitError) Error() string   { return ErrValue.Error() }
func (limitError) Unwrap() []error { return []error{ErrValue, commit.ErrLimit} }

// ScalarSizeMax is the maximum size of a string or []byte that is not a text. With the longest path it fits in a commit.
const ScalarSizeMax = 200 << 10

// Type is the type of a value.
type Type string

// The types.
const (
	Absent  Type = "nothing"
	Scalar  Type = "scalar" // nil, bool, int64, float64, string, []byte or commit.Blob; replaced as a whole
	Text    Type = "text"
	Array   Type = "array" // of scalars
	Counter Type = "counter"
	Object  Type = "object" // values by key
	Map     Type = "map"    // items by key
	List    Type = "list"   // items in order
	Tree    Type = "tree"   // items in order, below a parent
	Invalid Type = "invalid value"
)

// Node is an immutable value. Nil is the absent value, and all methods accept it.
type Node struct {
	kind     commit.Kind // 0 if invalid
	value    any         // a scalar, a counter's int64, an array's []any, a rope, a *packedItem, or the error of an invalid node
	children ranked.Map[name, *Node]
	index    *index   // of the map that holds a collection's items
	union    *Node    // of a map with the items of a list and of a tree: both together
	lineage  *lineage // of a text or array

	marks *marks.Set // of a text: see marks.go
}

// name identifies a child. As in package crdt, a key can hold several kinds, of which readers see the first.
type name struct {
	key  string
	kind commit.Kind
}

func (n name) Compare(o name) int {
	if c := strings.Compare(n.key, o.key); c != 0 {
		return c
	}
	return cmp.Compare(n.kind, o.kind)
}

// New returns an empty value of a type, or a null scalar.
func New(t Type) *Node {
	switch t {
	case Text:
		return &Node{kind: commit.Text, value: rope(nil), lineage: new(lineage)}
	case Array:
		return &Node{kind: commit.List, value: []any(nil), lineage: new(lineage)}
	case Counter:
		return &Node{kind: commit.Counter, value: int64(0)}
	case Object:
		return &Node{kind: commit.Map}
	case Map, List, Tree:
		return New(Object).put("$"+string(t), &Node{kind: commit.Map, index: &index{of: t}})
	}
	return &Node{kind: commit.Register}
}

// NewScalar returns a scalar, or an invalid node if a document cannot hold v.
func NewScalar(v any) *Node {
	if err := checkScalar(v); err != nil {
		return NewInvalid(err)
	}
	if b, ok := v.([]byte); ok {
		v = append([]byte{}, b...)
	}
	return &Node{kind: commit.Register, value: v}
}

func checkScalar(v any) error {
	switch v := v.(type) {
	case nil, bool, int64:
	case float64:
		if math.IsNaN(v) {
			return fmt.Errorf("%w: a number must not be NaN", ErrValue)
		}
	case string:
		if !utf8.ValidString(v) {
			return fmt.Errorf("%w: a string must be UTF-8; use bytes", ErrValue)
		}
		if len(v) > ScalarSizeMax {
			return fmt.Errorf("%w: a string of %d bytes exceeds the limit of %d; use a text", limitError{}, len(v), ScalarSizeMax)
		}
	case []byte:
		if len(v) > ScalarSizeMax {
			return fmt.Errorf("%w: %d bytes exceed the limit of %d; use an attachment", ErrValue, len(v), ScalarSizeMax)
		}
	case commit.Blob:
		if _, err := commit.AppendValue(nil, v); err != nil {
			return fmt.Errorf("%w: not a valid attachment: %w", ErrValue, err)
		}
	default:
		return fmt.Errorf("%w: %T is not a scalar", ErrValue, v)
	}
	return nil
}

// NewInvalid returns a node that fails the edit which would write it. The error then names its path.
func NewInvalid(err error) *Node { return &Node{value: err} }

// Err returns the error of an invalid node, and otherwise nil.
func (n *Node) Err() error {
	if n == nil || n.kind != 0 {
		return nil
	}
	return n.value.(error)
}

// Type returns the value's type. The sets and multi-value registers of package crdt are arrays.
func (n *Node) Type() Type {
	if n == nil {
		return Absent
	}
	switch n.kind {
	case commit.Map:
		items := n.items()
		switch {
		case items == nil:
			return Object
		case items.index.nested && n.isNested():
			return Tree
		}
		return items.index.of
	case commit.Text:
		return Text
	case commit.List, commit.MultiRegister, commit.Set:
		return Array
	case commit.Counter, commit.GrowCounter:
		return Counter
	case commit.Register:
		return Scalar
	}
	return Invalid
}

// Scalar returns the value of a scalar or counter, and otherwise nil. The caller must not modify it.
func (n *Node) Scalar() any {
	if t := n.Type(); t != Scalar && t != Counter {
		return nil
	}
	return n.value
}

// Get returns the value under an object's key, or that of a collection's item.
func (n *Node) Get(key string) *Node { return n.counted(key, n.stored(key)) }

// stored is Get without the correction of a converted counter: see counter.go.
func (n *Node) stored(key string) *Node { return n.storedBy((*Node).opened, key) }

// storedBy is stored with a choice of how to open an item.
func (n *Node) storedBy(open func(item *Node) *Node, key string) *Node {
	items := n.items()
	if items == nil || n.isPlain(key) {
		return n.shown(key, n.first(key))
	}
	if items.index.place(key) == nil {
		return nil
	}

	// A live item without a value reads as its list's zero value, or else as null.
	item := open(items.child(name{key, commit.Map}))
	if v := item.first(valueKey); v != nil {
		return item.shown(valueKey, v)
	}
	return cmp.Or(n.arrayZero(), New(Scalar))
}

// Find follows a path of keys and IDs. It also returns the path in terms of package crdt.
func (n *Node) Find(path ...string) (v *Node, keys []string) {
	for _, key := range path {
		if n.items() != nil && !n.isPlain(key) {
			keys = append(keys, n.home(key), key, valueKey)
		} else {
			keys = append(keys, key)
		}
		n = n.Get(key)
	}
	return n, keys
}

// All yields an object's keys or a collection's IDs with their values, in order. In a tree, parents precede children.
func (n *Node) All() iter.Seq2[string, *Node] { return n.allBy(n.Get) }

// allBy is All with a choice of how to read an item.
func (n *Node) allBy(get func(id string) *Node) iter.Seq2[string, *Node] {
	return func(yield func(string, *Node) bool) {
		if n.items() != nil {
			for id := range n.ids() {
				if !yield(id, get(id)) {
					return
				}
			}
			return
		}

		// An object shows only the first kind under each key, and hides the start records of its counters.
		last := name{}
		for name, child := range n.below().From(0) {
			isFirst := last.kind == 0 || name.key != last.key
			if isFirst && !n.isStart(name.key) && !yield(name.key, n.counted(name.key, n.shown(name.key, child))) {
				return
			}
			last = name
		}
	}
}

// With returns an object or collection in which a key or ID has the value v; nil deletes it. A list or tree must have
// the item already.
func (n *Node) With(key string, v *Node) *Node {
	old := n.Get(key)
	isLeaf := old.Type() == Scalar || old.Type() == Counter
	if v == old || (isLeaf && Equal(old, v)) {
		return n
	}

	// v has the sum that readers should see, so the start record must not correct it again.
	if v.Type() == Counter {
		n = n.withStart(key, 0)
	}

	switch items := n.items(); {
	case n.isPlain(key):
		return n.put(key, v)
	case items != nil && v == nil:
		return n.delete(key).With(key, nil) // the item may have hidden a plain key
	case items != nil:
		return n.withItem(key, n.item(key).put(valueKey, v))
	case v != nil && v.kind == commit.Map && collectionType(key) != Absent:
		return NewInvalid(fmt.Errorf("%w: the key %q is reserved", ErrValue, key))
	case n.Type() == Invalid:
		return n
	}
	return n.put(key, v)
}

// Carry returns n with the value that from, which may be nil, has under a key. Unlike With, it puts the key beside a
// collection's items.
func (n *Node) Carry(key string, from *Node) *Node {
	if v := from.first(key); v != n.first(key) && n.Type() != Invalid {
		return n.put(key, v)
	}
	return n
}

func (n *Node) below() (children ranked.Map[name, *Node]) {
	if n != nil {
		children = n.opened().children
	}
	return children
}

func (n *Node) child(at name) *Node {
	child, _ := n.below().Get(at)
	return child
}

// first returns the child that readers see under a key.
func (n *Node) first(key string) *Node {
	children := n.below()
	if i := children.Rank(name{key: key}); i < children.Len() {
		if at, child := children.At(i); at.key == key {
			return child
		}
	}
	return nil
}

// put returns a map in which readers see v, which may be nil, under a key.
func (n *Node) put(key string, v *Node) *Node {
	m := &Node{kind: commit.Map, children: n.below()}

	// Remove the kinds that would hide v, or all of them for nil.
	for old := m.first(key); old != nil && (v == nil || old.kind != v.kind); old = m.first(key) {
		m.children = m.children.Delete(name{key, old.kind})
	}
	if array := (name{key, commit.List}); m.child(array) != nil && v.HasOrder() {
		m.children = m.children.Delete(array) // v has taken its elements: see shown
	}

	if v != nil {
		m.children = m.children.Put(name{key, v.kind}, v)
	}

	if (n != nil && n.union != nil) || key == tagList || key == tagTree {
		m.unite(n)
	}
	return m
}

// Equal reports whether two values have the same content. It skips the nodes that they share.
func Equal(a, b *Node) bool {
	switch {
	case a == b:
		return true
	case a == nil || b == nil || a.kind != b.kind || a.kind == 0:
		return false
	case a.kind == commit.Text:
		return a.Len() == b.Len() && a.String() == b.String() && sameFormats(a, b)
	case a.Type() == Array:
		return slices.EqualFunc(a.Values(), b.Values(), equalScalars)
	}
	if p, q := a.packed(), b.packed(); p != nil && q != nil && p.content == q.content {
		return true
	}
	a, b = a.peeked(), b.peeked()
	for d := range ranked.Diff(a.children, b.children) {
		if !Equal(d.Old, d.New) {
			return false
		}
	}
	return equalScalars(a.value, b.value)
}

func equalScalars(a, b any) bool {
	if x, ok := a.([]byte); ok {
		y, ok := b.([]byte)
		return ok && bytes.Equal(x, y)
	}
	return a == b
}

// Plain returns the value in Go's own types: map[string]any for an object or map, []any for an array or list, and a
// string for a text. A tree is a list of its values, parents first.
func (n *Node) Plain() any {
	switch n.Type() {
	case Text:
		return n.String()
	case Array:
		return eachScalar(n.Values(), cloneScalar)
	case Object, Map:
		return n.eachMember((*Node).Plain)
	case List, Tree:
		list := make([]any, 0, n.Len())
		for _, v := range n.All() {
			list = append(list, v.Plain())
		}
		return list
	}
	return cloneScalar(n.Scalar())
}

func cloneScalar(v any) any {
	if b, ok := v.([]byte); ok {
		return bytes.Clone(b)
	}
	return v
}

// Len returns the number of a text's code points, an array's values, or a collection's items.
func (n *Node) Len() int {
	if items := n.items(); items != nil {
		return items.index.places.Len() + len(n.plainKeys())
	}
	return n.rope().end().Runes + len(n.Values())
}
