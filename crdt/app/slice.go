package app

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

const (
	// scalarItemsMax is how many scalars one value adds to lists. Slices and arrays beyond that are packed: stored as a
	// document's array, which merges only insertions and deletions.
	scalarItemsMax = docvalue.ScalarItemsMax
	// shapeCellsMax is the size of the largest array whose items are made with its struct. Otherwise its first edit
	// makes them, and undoing that edit removes them all.
	shapeCellsMax = 256
)

// encodeElements encodes a slice or array.
func (e *encoder) encodeElements(c *codec, base *docvalue.Node, v reflect.Value) *docvalue.Node {
	if base != nil && reflect.DeepEqual(c.value(base).Interface(), v.Interface()) {
		return base
	}
	old, items := c.elements(base), make([]docvalue.Item, v.Len())
	matches := e.match(c, old, v)
	for i, j := range matches {
		z := writeZero
		if j >= 0 {
			items[i] = old[j]
		} else if c.isArray() && !c.holdsScalars() {
			z = writeShape
		}
		items[i].Value = e.encode(c.elem, items[i].Value, v.Index(i), z)
		if err := items[i].Value.Err(); err != nil {
			return docvalue.NewInvalid(fmt.Errorf("element %d: %w", i, err))
		}
	}
	if c.isArray() {
		return e.storeArray(c, base, items, v)
	}
	return e.storeSlice(c, base, items, matches)
}

// match returns, for each element of v, the index of the stored one that it continues, or -1.
func (e *encoder) match(c *codec, old []docvalue.Item, v reflect.Value) []int {
	if c.isArray() || len(old) == 0 {
		matches := slices.Repeat([]int{-1}, v.Len())
		for i := range min(len(old), v.Len()) {
			matches[i] = i
		}
		return matches
	}
	defer func(items int, matching bool) { e.items, e.matching = items, matching }(e.items, e.matching)
	e.items = scalarItemsMax // these nodes are only compared, and packed ones cost less
	e.matching = true
	read, items := make([]docvalue.Item, len(old)), make([]docvalue.Item, v.Len())
	for i, it := range old {
		read[i].Value = e.encode(c.elem, nil, c.elem.value(it.Value), writeZero) // as the app has seen it
	}
	for i := range items {
		items[i].Value = e.encode(c.elem, nil, v.Index(i), writeZero)
	}
	return docvalue.Match(read, items, c.elem.idKey())
}

// reserve reports whether n more scalars may become items, and counts them if so.
func (e *encoder) reserve(n int) bool {
	if e.items+n > scalarItemsMax {
		return false
	}
	e.items += n
	return true
}

// storeSlice returns the node of a slice. A packed one stays packed until it is reordered: a conversion copies all
// elements, and so can revert concurrent edits.
func (e *encoder) storeSlice(c *codec, base *docvalue.Node, items []docvalue.Item, matches []int) *docvalue.Node {
	values, scalars := docvalue.Scalars(items)
	scalars = scalars && c.holdsScalars()
	if scalars && len(items)-base.Len() > scalarItemsMax {
		return base.WithValues(values)
	}
	if !base.HasOrder() {
		list := docvalue.New(docvalue.List)
		if scalars {
			inOrder := slices.IsSorted(slices.DeleteFunc(slices.Clone(matches), func(j int) bool { return j < 0 }))
			staysPacked := base != nil && inOrder
			if staysPacked || !e.reserve(len(items)) {
				return base.WithValues(values)
			}
			list = docvalue.NewScalarList(nil)
		}
		base = list.Concat(base)
		copies := base.Elements()
		for i, j := range matches {
			if j >= 0 {
				items[i].ID = copies[j].ID
			}
		}
	}
	list, err := base.WithElements(items, c.tag)
	if err != nil {
		return docvalue.NewInvalid(err)
	}
	return list
}

// storeArray returns the node of an array. For the same reason as in storeSlice, a packed one stays packed until an edit
// replaces all its elements, or finds the wrong number of them.
func (e *encoder) storeArray(c *codec, base *docvalue.Node, items []docvalue.Item, v reflect.Value) *docvalue.Node {
	old := base.Elements()
	if base.HasOrder() {
		for _, surplus := range old[len(c.elements(base)):] {
			base = base.With(surplus.ID, nil)
		}
		return base.WithSlots(c.withoutZeros(items, v, base.Len()))
	}
	list := docvalue.New(docvalue.List)
	if values, scalars := docvalue.Scalars(items); scalars && c.holdsScalars() {
		differ := func(a, b docvalue.Item) bool { return !docvalue.Equal(a.Value, b.Value) }
		if len(old) == len(items) && !slices.EqualFunc(old, items, differ) {
			return base.Overwrite(values)
		}
		if !e.reserve(len(items)) {
			return base.WithValues(values)
		}
		var zero any
		if c.elem.form == formScalar {
			zero, _ = c.elem.scalar(reflect.Zero(c.elem.t)) // no zero is out of range
		}
		list = docvalue.NewScalarList(zero)
	}
	return list.WithSlots(c.withoutZeros(items, v, 0))
}

// withoutZeros drops an array's zero scalars from an index on, which would compete with concurrent edits.
func (c *codec) withoutZeros(items []docvalue.Item, v reflect.Value, from int) []docvalue.Item {
	for i := from; i < len(items); i++ {
		if c.holdsScalars() && v.Index(i).IsZero() && (isNull(items[i].Value) || c.elem.fits(items[i].Value)) {
			items[i].Value = nil
		}
	}
	return items
}

// elements returns the stored elements of a slice or array. Merges can make a packed array too long. It is then cut
// to its length, and the whole copies that concurrent first edits leave fill each other's zeros.
func (c *codec) elements(n *docvalue.Node) []docvalue.Item {
	items := n.Elements()
	if !c.isArray() || len(items) <= c.t.Len() || !items[c.t.Len()].FromArray() {
		return items
	}
	size := c.t.Len()
	if size > 0 && len(items)%size == 0 {
		for i, it := range items[size:] {
			if first := &items[i%size]; c.elem.isZero(c.elem.value(first.Value)) {
				first.Value = it.Value
			}
		}
	}
	return items[:size]
}

func (c *codec) isArray() bool { return c.form == formSlice && c.t.Kind() == reflect.Array }

// holdsScalars reports whether the elements of a slice, array or map may all be scalars.
func (c *codec) holdsScalars() bool { return c.elem.isScalar() || c.elem.form == formAny }

// cells returns the number of values in an array of any dimension, or 1 for other types.
func (c *codec) cells() int {
	if !c.isArray() {
		return 1
	}
	return c.t.Len() * c.elem.cells()
}

// idKey returns the key of the field that identifies a struct in a slice, or "".
func (c *codec) idKey() string {
	if c.form == formPointer {
		c = c.elem
	}
	for _, f := range c.fields {
		if f.id {
			return f.key
		}
		if f.embedding == inline && f.codec.idKey() != "" {
			return f.codec.idKey()
		}
	}
	return ""
}
