package app

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/p2pnode/p2pnode/internal/docvalue"
)

// encodeSlice encodes a slice of scalars as an array, and any other as a list. A slice has no IDs, so each element is
// matched with the stored one that it most likely was.
func (e *encoder) encodeSlice(c *codec, base *docvalue.Node, v reflect.Value) *docvalue.Node {
	if base != nil && reflect.DeepEqual(c.value(base).Interface(), v.Interface()) {
		return base
	}
	items := make([]docvalue.Item, v.Len())
	isArray := base.Type() != docvalue.List && (c.elem.isScalar() || c.elem.form == formAny)
	for i := range items {
		items[i].Value = e.encode(c.elem, nil, v.Index(i), writeZero)
	}
	old := elementsOf(base)
	read := make([]docvalue.Item, len(old)) // as the app has seen them
	for i, it := range old {
		read[i].Value = e.encode(c.elem, nil, c.elem.value(it.Value), writeZero)
	}
	for i, j := range c.elem.match(read, items) {
		if j >= 0 {
			items[i] = docvalue.Item{ID: old[j].ID, Value: e.encode(c.elem, old[j].Value, v.Index(i), writeZero)}
		}
	}
	for i, it := range items {
		if err := it.Value.Err(); err != nil {
			return docvalue.NewInvalid(fmt.Errorf("element %d: %w", i, err))
		}
		isArray = isArray && it.Value.Type() == docvalue.Scalar
	}
	if isArray {
		values := make([]any, len(items))
		for i, it := range items {
			values[i] = it.Value.Scalar()
		}
		return base.WithValues(values)
	}
	for i := range items {
		if items[i].ID == "" {
			items[i].ID = docvalue.NewID()
		}
	}
	if base.Type() != docvalue.List {
		base = docvalue.New(docvalue.List)
	}
	list, err := base.Arrange(items, c.tag)
	if err != nil {
		return docvalue.NewInvalid(err)
	}
	return list
}

// pairsMax bounds the comparisons between changed elements. Beyond it, they are matched by their place alone.
const pairsMax = 10_000

// match returns, for each new element, the index of the old one that it continues, or -1.
func (c *codec) match(old, new []docvalue.Item) []int {
	if c.form == formPointer {
		c = c.elem
	}
	id := slices.IndexFunc(c.fields, func(f field) bool { return f.id })
	identity := func(it docvalue.Item) string {
		if id >= 0 {
			it.Value = it.Value.Get(c.fields[id].key)
		}
		return fmt.Sprintf("%#v", it.Value.Plain())
	}
	equal := make(map[string][]int)
	for j, it := range old {
		key := identity(it)
		equal[key] = append(equal[key], j)
	}
	matches, taken := make([]int, len(new)), make([]bool, len(old))
	for i, it := range new {
		matches[i] = -1
		if len(old) == 0 {
			continue
		}
		if key := identity(it); len(equal[key]) > 0 {
			matches[i], taken[equal[key][0]] = equal[key][0], true
			equal[key] = equal[key][1:]
		}
	}
	if id < 0 && !c.isScalar() {
		matchChanged(old, new, matches, taken)
	}
	return matches
}

// matchChanged pairs the remaining elements: those that share most members, and then those that are in the same place.
func matchChanged(old, new []docvalue.Item, matches []int, taken []bool) {
	var lost, found []int
	for j := range old {
		if !taken[j] {
			lost = append(lost, j)
		}
	}
	for i, j := range matches {
		if j < 0 {
			found = append(found, i)
		}
	}
	if len(lost)*len(found) <= pairsMax {
		for _, j := range lost {
			best, score := -1, 0.5
			for _, i := range found {
				if s := similarity(old[j].Value, new[i].Value); matches[i] < 0 && s > score {
					best, score = i, s
				}
			}
			if best >= 0 {
				matches[best], taken[j] = j, true
			}
		}
	}
	next := 0 // the old element behind the last match
	for i := range matches {
		if matches[i] < 0 && next < len(old) && !taken[next] {
			matches[i], taken[next] = next, true
		}
		if matches[i] >= 0 {
			next = matches[i] + 1
		}
	}
}

// similarity returns the share of an old element's members that a new one has too.
func similarity(old, new *docvalue.Node) float64 {
	same, all := 0, 0
	for key, v := range old.All() {
		if all++; reflect.DeepEqual(v.Plain(), new.Get(key).Plain()) {
			same++
		}
	}
	return float64(same) / float64(max(all, 1))
}
