package docvalue

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// An array can only insert and delete, so concurrent replacements or moves of one element both stay. Go's slices and
// arrays of scalars are therefore stored as lists, which JSON and operations show as arrays.
const (
	// arrayKey identifies such a list. Its register holds the value of the items that have none.
	arrayKey = "$array"
	// copyPrefix begins the ID of an item that was an array's element.
	copyPrefix = "copy-"
	// sharedTag is the tag of positions that several writers make, which must be equal.
	sharedTag Tag = 0
)

// NewScalarList returns an empty list that is shown as an array. Its items without a value read as zero.
func NewScalarList(zero any) *Node { return New(List).put(arrayKey, NewScalar(zero)) }

// arrayZero returns the zero value of a list from [NewScalarList], and nil for any other value.
func (n *Node) arrayZero() *Node { return n.child(name{arrayKey, commit.Register}) }

// Flat returns a list from [NewScalarList] as an array, and any other value unchanged.
func (n *Node) Flat() *Node {
	if n.arrayZero() != nil && n.Type() == List {
		if values, ok := Scalars(n.Elements()); ok {
			return &Node{kind: commit.List, value: values, lineage: new(lineage)}
		}
	}
	return n
}

// Scalars returns the values of items, if all are scalars.
func Scalars(items []Item) (values []any, ok bool) {
	values = make([]any, len(items))
	for i, it := range items {
		if it.Value.Type() != Scalar {
			return nil, false
		}
		values[i] = it.Value.value
	}
	return values, true
}

// Elements returns the members of a value in order, without parents. Those of an array have no IDs.
func (n *Node) Elements() []Item {
	items := make([]Item, 0, n.Len())
	for _, v := range n.Values() {
		items = append(items, Item{Value: &Node{kind: commit.Register, value: v}})
	}
	for id, v := range n.All() {
		items = append(items, Item{ID: id, Value: v})
	}
	return items
}

// FromArray reports whether the item is or was an array's element.
func (it Item) FromArray() bool { return it.ID == "" || strings.HasPrefix(it.ID, copyPrefix) }

// AsItems returns an array as a list, a list from [NewScalarList] as an ordinary one, and any other value unchanged.
func (n *Node) AsItems() *Node {
	switch {
	case n.Type() == Array:
		return New(List).Concat(n)
	case n.HasOrder() && n.arrayZero() != nil:
		return n.put(arrayKey, nil)
	}
	return n
}

// Concat returns a list or tree with the elements of another value at its end. An array's elements get IDs from their
// content, so members who convert it concurrently make the same items.
func (n *Node) Concat(other *Node) *Node {
	repeats := make(map[string]int)
	for _, it := range other.Elements() {
		// An item keeps its ID. An element gets the hash of its value, and the first number that makes the ID free.
		for fresh := it.ID != ""; !fresh; fresh = n.Get(it.ID) == nil {
			content := encodeScalar(it.Value.value)
			it.ID = fmt.Sprintf("%s%.8x-%d", copyPrefix, sha256.Sum256([]byte(content)), repeats[content])
			repeats[content]++
		}
		n, _ = n.Insert(it.ID, "", n.Count(""), it.Value, sharedTag) // fails only for an item that n has already
	}
	return n
}

// shown returns the first child under a key as readers see it. A list does not hide an array that a member has written
// concurrently: it ends with those elements.
func (n *Node) shown(key string, first *Node) *Node {
	if !first.HasOrder() {
		return first
	}
	return first.Concat(n.child(name{key, commit.List}))
}

// WithElements returns a list or tree with exactly these items, in this order. It gives an ID to those that have none.
func (n *Node) WithElements(items []Item, tag Tag) (*Node, error) {
	for i := range items {
		if items[i].ID == "" {
			items[i].ID = NewID()
		}
	}
	if n.isNested() {
		return n.arrangeNested(items, tag)
	}
	return n.Arrange(items, tag)
}

// WithSlots returns a list whose first items have the values of these, and moves none. A missing item gets its index
// as its ID, so members who add it concurrently add the same one. A nil value is not written, and so overwrites nothing.
func (n *Node) WithSlots(items []Item) *Node {
	ids := slices.Collect(n.ids())
	for i, it := range items {
		if i < len(ids) {
			n = n.With(ids[i], it.Value)
			continue
		}

		id := strconv.Itoa(i)
		for n.Get(id) != nil {
			id += "+"
		}
		n, _ = n.Insert(id, "", n.Count(""), it.Value, sharedTag) // the ID is free, and the index is the end
		if it.Value == nil {
			n = n.withItem(id, n.item(id).put(valueKey, nil))
		}
	}
	return n
}

// Overwrite is WithValues for valid scalars that are as many as the array's elements. It replaces each element at its
// own index, whereas a diff might shift some, and concurrent replacements of an element would both stay.
func (n *Node) Overwrite(values []any) *Node {
	if n.kind != commit.List {
		return n.WithValues(values)
	}
	if slices.EqualFunc(n.Values(), values, equalScalars) {
		return n
	}
	return &Node{kind: commit.List, value: values, lineage: n.lineage.overwritten(n.Values(), values)}
}

// withScalars returns a list that has the values of an array, and keeps as many of its items as it can.
func (n *Node) withScalars(array *Node, tag Tag) (*Node, error) {
	old, items := n.Elements(), array.Elements()

	// An array that keeps its length is paired by index instead of by content. So are the items of WithSlots.
	if len(old) == len(items) && (n.arrayZero() != nil || n.Get("0") != nil) {
		return n.WithSlots(items), nil
	}
	for i, j := range Match(old, items, "") {
		if j >= 0 {
			items[i].ID = old[j].ID
		}
	}
	return n.WithElements(items, tag)
}
