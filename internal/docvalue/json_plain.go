package docvalue

import (
	"encoding/json"
	"math"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// PlainJSON returns the value for [json.Marshal] without tags, as package crdt/app marshals it: a text is a string, a
// counter a number, a map an object, and a list or tree an array of items. Only an infinity keeps its tag.
func (n *Node) PlainJSON() any {
	switch n = n.Flat(); n.Type() {
	case Text:
		return n.String()
	case Array:
		return eachScalar(n.Values(), PlainScalar)
	case Object, Map:
		return n.eachMember((*Node).PlainJSON)
	case List, Tree:
		return n.eachItem((*Node).PlainJSON)
	}
	return PlainScalar(n.Scalar())
}

// PlainScalar returns a scalar in the plain form.
func PlainScalar(v any) any {
	if f, ok := v.(float64); ok && math.IsInf(f, 0) {
		return floatJSON(f)
	}
	return v
}

// retype turns parsed JSON in the plain form into the JSON form, with the types of the value that it is assigned to.
// So a value can be read, changed and written back. Unchanged scalars become the nodes that they were.
func retype(old *Node, v any) any {
	if old.Type() == Scalar && printed(PlainScalar(old.value)) == printed(v) {
		return old
	}
	switch v := v.(type) {
	case string:
		if old.Type() == Text || len(v) > ScalarSizeMax {
			return members{tagText: v}
		}
	case json.Number:
		if _, ok := integerOf(v); ok && old.Type() == Counter {
			return members{tagCounter: v}
		}
	case members:
		return retypeMembers(old, v)
	case []any:
		if t := old.Flat().Type(); t == List || t == Tree {
			return members{"$" + string(t): retypeItems(old, v)}
		}
		return retypeScalars(old, v)
	}
	return v
}

func retypeMembers(old *Node, v members) any {
	m := make(members, len(v))
	for key, member := range v {
		if old.Type() == Map {
			m[key] = retype(old.Get(key), member)
		} else {
			m[escapeKey(key)] = retype(old.Get(key), member)
		}
	}
	if old.Type() == Map {
		return members{tagMap: m}
	}
	return m
}

// retypeItems leaves a malformed item to the decoder.
func retypeItems(old *Node, items []any) []any {
	list := make([]any, len(items))
	for i, item := range items {
		given, _ := item.(members)
		id, _ := given["id"].(string)
		m := make(members)
		for name, v := range given {
			if m[name] = v; name == "value" {
				m[name] = retype(old.Get(id), v)
			}
		}
		list[i] = m
	}
	return list
}

func retypeScalars(old *Node, values []any) []any {
	known := make(map[string]*Node)
	for _, v := range old.Flat().Values() {
		known[printed(PlainScalar(v))] = &Node{kind: commit.Register, value: v}
	}
	return eachScalar(values, func(v any) any {
		if n, ok := known[printed(v)]; ok {
			return n
		}
		return v
	})
}

func printed(v any) string {
	data, _ := json.Marshal(v) // both forms are valid JSON
	return string(data)
}
