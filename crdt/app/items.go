package app

import (
	"cmp"
	"encoding/json"
	"fmt"
	"iter"
	"math/rand/v2"
	"reflect"

	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// ID identifies an item of a [List] or [Tree] on every device, wherever the item moves.
type ID string

// Root is the parent of a tree's top level.
const Root ID = ""

// items is the common part of List, Tree and Map. It decodes an item only when that is read.
type items[T any] struct {
	node   *docvalue.Node
	codec  *codec // of T; nil in the zero value
	isRead bool   // the node stems from the document
}

func (c items[T]) stored() (*docvalue.Node, bool) { return c.node, c.isRead }

func (c *items[T]) bind(n *docvalue.Node, own *codec) {
	c.node, c.codec, c.isRead = n, own.elem, n != nil
}

func (c items[T]) decode(n *docvalue.Node) (v T) {
	if c.codec != nil && n != nil {
		c.codec.decode(n, reflect.ValueOf(&v).Elem())
	}
	return v
}

// encode returns v as a node, starting from base. An invalid value fails the edit that would write it.
func (c *items[T]) encode(base *docvalue.Node, v T) *docvalue.Node {
	if c.codec == nil {
		elem, err := compile(reflect.TypeFor[T](), docvalue.Tag(rand.Uint32()))
		if err != nil {
			return docvalue.NewInvalid(err)
		}
		c.codec = elem
	}
	return encode(c.codec, base, reflect.ValueOf(&v).Elem())
}

func (c items[T]) tag() docvalue.Tag {
	if c.codec == nil {
		return 0
	}
	return c.codec.tag
}

func (c items[T]) get(id string) (T, bool) {
	n := c.node.Peek(id)
	return c.decode(n), n != nil
}

func (c *items[T]) update(id string, f func(*T)) error {
	n := c.node.Get(id)
	if n == nil {
		return fmt.Errorf("update item %q: %w", id, ErrNotFound)
	}
	v := c.decode(n)
	f(&v)
	if base := c.node.Get(id); base != nil { // f may have deleted it
		c.node = c.node.With(id, c.encode(base, v))
	}
	return nil
}

func (c *items[T]) delete(id string) error {
	if c.node.Get(id) == nil {
		return fmt.Errorf("delete item %q: %w", id, ErrNotFound)
	}
	c.node = c.node.With(id, nil)
	return nil
}

// insert adds an item, which put places.
func (c *items[T]) insert(of docvalue.Type, v T, put func(n *docvalue.Node, id string, value *docvalue.Node) (*docvalue.Node, error)) (ID, error) {
	id, value := docvalue.NewID(), cmp.Or(c.encode(nil, v), docvalue.New(docvalue.Scalar))
	n, err := put(cmp.Or(c.node, docvalue.New(of)), id, value)
	if err != nil {
		return "", fmt.Errorf("insert item: %w", err)
	}
	c.node = n
	return ID(id), nil
}

// moved takes the result of a move.
func (c *items[T]) moved(n *docvalue.Node, err error) error {
	if err != nil {
		return fmt.Errorf("move: %w", err)
	}
	c.node = n
	return nil
}

func (c items[T]) children(parent ID) iter.Seq2[ID, T] {
	return func(yield func(ID, T) bool) {
		for id := range c.node.Children(string(parent), 0) {
			if !yield(ID(id), c.decode(c.node.Peek(id))) {
				return
			}
		}
	}
}

func (c items[T]) all() iter.Seq2[ID, T] {
	return func(yield func(ID, T) bool) {
		for id, n := range c.node.PeekAll() {
			if !yield(ID(id), c.decode(n)) {
				return
			}
		}
	}
}

// Item is an item of a list or tree, as it appears in JSON and in an [Op].
type Item struct {
	ID     ID  `json:"id"`
	Parent ID  `json:"parent,omitempty"`
	Value  any `json:"value"`
}

func (c items[T]) marshal(of docvalue.Type) ([]byte, error) {
	list := make([]Item, 0, c.node.Len())
	for id, v := range c.all() {
		var parent string
		if of == docvalue.Tree {
			parent, _, _ = c.node.Place(string(id))
		}
		list = append(list, Item{id, ID(parent), v})
	}
	return json.Marshal(list)
}

// List is a sequence of items that members insert, edit, move and delete concurrently. Of concurrent moves of an item
// one wins, and a deletion wins over concurrent moves and edits. Operations on one item take logarithmic time.
//
// The zero value is empty, and a copy is independent of its original. A method that fails changes nothing; its error is
// [ErrNotFound] or [ErrPosition]. An invalid value fails the whole edit instead.
type List[T any] struct{ items[T] }

func (List[T]) describe() (docvalue.Type, reflect.Type) { return docvalue.List, reflect.TypeFor[T]() }

// Len returns the number of items.
func (l List[T]) Len() int { return l.node.Len() }

// All yields the items in order.
func (l List[T]) All() iter.Seq2[ID, T] { return l.all() }

// At returns the item at an index. The ID is "" if the index is out of range.
func (l List[T]) At(index int) (id ID, v T) {
	for id := range l.node.From(index) {
		return ID(id), l.decode(l.node.Peek(id))
	}
	return "", v
}

// Get returns a copy of an item.
func (l List[T]) Get(id ID) (v T, ok bool) { return l.get(string(id)) }

// Index returns an item's index, or -1.
func (l List[T]) Index(id ID) int { return l.node.Index(string(id)) }

// Insert inserts an item at an index.
func (l *List[T]) Insert(index int, v T) (ID, error) {
	return l.insert(docvalue.List, v, func(n *docvalue.Node, id string, value *docvalue.Node) (*docvalue.Node, error) {
		return n.PutAt(id, index, value, l.tag())
	})
}

// Append inserts an item at the end.
func (l *List[T]) Append(v T) ID {
	id, _ := l.Insert(l.Len(), v) // the index is valid
	return id
}

// Update edits an item. Only the fields that f changes are written.
func (l *List[T]) Update(id ID, f func(*T)) error { return l.update(string(id), f) }

// Move moves an item so that it has this index afterwards.
func (l *List[T]) Move(id ID, index int) error {
	return l.moved(l.node.PutAt(string(id), index, nil, l.tag()))
}

// Delete deletes an item.
func (l *List[T]) Delete(id ID) error {
	l.node = l.node.Childless(string(id), l.tag()) // another version of the app may have given it children
	return l.delete(string(id))
}

// MarshalJSON returns an array of [Item].
func (l List[T]) MarshalJSON() ([]byte, error) { return l.marshal(docvalue.List) }

// Tree is like [List] for items that each have a parent, which is another item or [Root].
//
// If concurrent moves would form a cycle, the latest of them has no effect. Deleting an item deletes the descendants
// that its version has. An item that is concurrently moved below a deleted one returns to its previous parent. If that
// is deleted too, or the item is new, it appears at the top level.
type Tree[T any] struct{ items[T] }

func (Tree[T]) describe() (docvalue.Type, reflect.Type) { return docvalue.Tree, reflect.TypeFor[T]() }

// Len returns the number of items at all levels.
func (t Tree[T]) Len() int { return t.node.Len() }

// All yields all items, depth first.
func (t Tree[T]) All() iter.Seq2[ID, T] { return t.all() }

// Children yields a parent's children in order.
func (t Tree[T]) Children(parent ID) iter.Seq2[ID, T] { return t.children(parent) }

// Count returns the number of a parent's children.
func (t Tree[T]) Count(parent ID) int { return t.node.Count(string(parent)) }

// Get returns a copy of an item.
func (t Tree[T]) Get(id ID) (v T, ok bool) { return t.get(string(id)) }

// Place returns an item's parent, and its index among its siblings.
func (t Tree[T]) Place(id ID) (parent ID, index int, ok bool) {
	p, index, ok := t.node.Place(string(id))
	return ID(p), index, ok
}

// Insert inserts an item at an index among a parent's children.
func (t *Tree[T]) Insert(parent ID, index int, v T) (ID, error) {
	return t.insert(docvalue.Tree, v, func(n *docvalue.Node, id string, value *docvalue.Node) (*docvalue.Node, error) {
		return n.Insert(id, string(parent), index, value, t.tag())
	})
}

// Append inserts an item as a parent's last child.
func (t *Tree[T]) Append(parent ID, v T) (ID, error) { return t.Insert(parent, t.Count(parent), v) }

// Update edits an item. Only the fields that f changes are written.
func (t *Tree[T]) Update(id ID, f func(*T)) error { return t.update(string(id), f) }

// Move moves an item with its descendants, so that it has this index among a parent's children afterwards. The error
// is [ErrCycle] if the parent is among them.
func (t *Tree[T]) Move(id, parent ID, index int) error {
	return t.moved(t.node.Move(string(id), string(parent), index, t.tag()))
}

// Delete deletes an item with its descendants.
func (t *Tree[T]) Delete(id ID) error { return t.delete(string(id)) }

// MarshalJSON returns a flat array of [Item], depth first.
func (t Tree[T]) MarshalJSON() ([]byte, error) { return t.marshal(docvalue.Tree) }

// Map is like [List] for items with keys that the app chooses. It replaces a Go map that is too large to be copied
// by every read and edit. Items that members create concurrently under one key are merged.
type Map[T any] struct{ items[T] }

func (Map[T]) describe() (docvalue.Type, reflect.Type) { return docvalue.Map, reflect.TypeFor[T]() }

// Len returns the number of items.
func (m Map[T]) Len() (n int) {
	if m.node.Type() != docvalue.Object {
		return m.node.Len()
	}
	for range m.node.All() { // it was written as a Go map of scalars
		n++
	}
	return n
}

// All yields the items, sorted by key.
func (m Map[T]) All() iter.Seq2[string, T] {
	return func(yield func(string, T) bool) { m.all()(func(id ID, v T) bool { return yield(string(id), v) }) }
}

// Get returns a copy of an item.
func (m Map[T]) Get(key string) (v T, ok bool) { return m.get(key) }

// Set creates or replaces an item. Only the fields that differ are written.
func (m *Map[T]) Set(key string, v T) {
	if m.node == nil {
		m.node = docvalue.New(docvalue.Map)
	}
	m.node = m.node.With(key, m.encode(m.node.Get(key), v))
}

// Update edits an item. Only the fields that f changes are written.
func (m *Map[T]) Update(key string, f func(*T)) error { return m.update(key, f) }

// Delete deletes an item.
func (m *Map[T]) Delete(key string) error { return m.delete(key) }

// MarshalJSON returns an object.
func (m Map[T]) MarshalJSON() ([]byte, error) {
	all := make(map[string]T)
	for key, v := range m.All() {
		all[key] = v
	}
	return json.Marshal(all)
}
