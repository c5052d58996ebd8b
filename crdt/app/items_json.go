package app

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// UnmarshalJSON replaces the items by an array of [Item], or of bare values, which get new IDs. In an edit, an item that
// keeps its ID merges as after [List.Update].
func (l *List[T]) UnmarshalJSON(data []byte) error { return l.unmarshal(docvalue.List, data) }

// UnmarshalJSON is like [List.UnmarshalJSON]. Parents precede their children.
func (t *Tree[T]) UnmarshalJSON(data []byte) error { return t.unmarshal(docvalue.Tree, data) }

// UnmarshalJSON sets the items of an object. Other items stay, as in a Go map.
func (m *Map[T]) UnmarshalJSON(data []byte) error {
	var all map[string]T
	if err := json.Unmarshal(data, &all); err != nil {
		return err
	}
	for key, v := range all {
		m.Set(key, v)
	}
	return nil
}

func (c *items[T]) unmarshal(of docvalue.Type, data []byte) error {
	var elements []json.RawMessage
	if err := json.Unmarshal(data, &elements); err != nil || elements == nil {
		return err
	}

	// The array holds either items with their IDs, or plain values. It counts as the former only if every element has
	// that form. An element without an ID gets a new one.
	areItems := !slices.ContainsFunc(elements, func(e json.RawMessage) bool { return !isItem(e) })
	list := make([]docvalue.Item, len(elements))
	for i, e := range elements {
		var it struct {
			ID, Parent string
			Value      T
		}
		var target any = &it.Value
		if areItems {
			target = &it
		}
		if err := json.Unmarshal(e, target); err != nil {
			return fmt.Errorf("item %d: %w", i, err)
		}
		list[i] = docvalue.Item{ID: cmp.Or(it.ID, docvalue.NewID()), Value: c.encode(nil, it.Value)}
		if of == docvalue.Tree {
			list[i].Parent = it.Parent
		}
	}

	n, err := docvalue.New(of).Arrange(list, c.tag())
	if err != nil {
		return fmt.Errorf("read items: %w", err)
	}
	c.node, c.isRead = n, false
	return nil
}

// isItem reports whether a JSON value has the form of an [Item].
func isItem(data json.RawMessage) bool {
	var it map[string]json.RawMessage
	if json.Unmarshal(data, &it) != nil || it["value"] == nil || json.Unmarshal(it["id"], new(string)) != nil {
		return false
	}
	delete(it, "parent")
	return len(it) == 2
}

// adopt returns a stored collection with the items of one that the app has built or unmarshaled. Those with a stored ID
// are edits of the stored items, and so keep the fields that the type lacks.
func (e *encoder) adopt(c *codec, base, built *docvalue.Node) *docvalue.Node {
	defer func(adopting bool) { e.adopting = adopting }(e.adopting)
	e.adopting = true

	items := built.Elements()
	for i, it := range items {
		items[i].Parent, _, _ = built.Place(it.ID)
		if old := base.Get(it.ID); old != nil && isValid(it.Value) {
			items[i].Value = e.encode(c.elem, old, c.elem.value(it.Value), writeZero)
		}
	}

	// The stored collection takes the membership and the order of the built one.
	n, err := base, error(nil)
	switch c.of {
	case docvalue.List:
		n, err = base.WithElements(items, c.tag)
	case docvalue.Tree:
		n, err = base.Arrange(items, c.tag)
	default:
		for key := range base.All() {
			if built.Get(key) == nil {
				n = n.With(key, nil)
			}
		}
		for _, it := range items {
			n = n.With(it.ID, it.Value)
		}
	}
	if err != nil {
		return docvalue.NewInvalid(err)
	}
	return n
}

// isValid reports whether a value has no invalid part, which decoding would drop.
func isValid(n *docvalue.Node) bool {
	for _, member := range n.All() {
		if !isValid(member) {
			return false
		}
	}
	return n.Err() == nil
}
